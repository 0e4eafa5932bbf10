package principal_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/kafka/principal"
)

func readGolden(t *testing.T, name string, into any) {
	t.Helper()
	raw, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(raw, into); err != nil {
		t.Fatal(err)
	}
}

// goldenSubjects are the subjects that internal/kafka/jaas/testdata/Golden.java maps.
var goldenSubjects = []string{
	"CN=kafka.example.com,OU=Eng,O=Acme,L=SF,ST=CA,C=US", "CN=Alice", "CN=alice,CN=bob,DC=x", "", `CN=a/b,O=\,x`, "CN=Ärgerß,O=ΣΣ", "aXbXc",
}

// isUnsupportedPattern reports whether err rejects a Java construct that the package deliberately does not support.
func isUnsupportedPattern(err error) bool {
	for _, e := range []error{principal.ErrLookAround, principal.ErrBackReference, principal.ErrPossessive, principal.ErrClassAlgebra} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

func TestRulesMapSubjectsAsKafkaDoes(t *testing.T) {
	t.Parallel()
	var cases []struct {
		Rules string
		Names [][]*string
		Error *string
	}
	readGolden(t, "rules.json", &cases)
	refused := 0
	for _, c := range cases {
		m, err := principal.ParseRules(c.Rules)
		if isUnsupportedPattern(err) {
			refused++
			continue
		}
		if (err != nil) != (c.Error != nil) {
			t.Errorf("ParseRules(%q) = %v, want error %v", c.Rules, err, c.Error)
			continue
		}
		if err != nil {
			if strings.HasPrefix(*c.Error, "Invalid rule") && err.Error() != *c.Error {
				t.Errorf("ParseRules(%q) = %q, want %q", c.Rules, err, *c.Error)
			}
			continue
		}
		for i, dn := range goldenSubjects {
			got, err := m.Map(dn)
			want := c.Names[i]
			switch {
			case len(want) == 1:
				if err != nil || got != *want[0] {
					t.Errorf("rules %q: Map(%q) = %q, %v, want %q", c.Rules, dn, got, err, *want[0])
				}
			case len(want) == 0:
				if !errors.Is(err, principal.ErrNoRule) {
					t.Errorf("rules %q: Map(%q) = %q, %v, want no rule", c.Rules, dn, got, err)
				}
			default:
				var unmapped *principal.UnmappedError
				if !errors.As(err, &unmapped) || errors.Is(err, principal.ErrNoRule) {
					t.Errorf("rules %q: Map(%q) = %q, %v, want %q", c.Rules, dn, got, err, *want[1])
				}
			}
		}
	}
	if refused*20 > len(cases) {
		t.Errorf("%d of %d rules are refused as unsupported", refused, len(cases))
	}
}

// Parsing and applying rules must not panic, and DEFAULT alone must return the subject unchanged.
func FuzzRules(f *testing.F) {
	f.Add(`RULE:^CN=(.*?),.*$/$1/L,DEFAULT`, "CN=a,O=b")
	f.Add(`RULE:.*/x$12\/${n}/U`, "")
	f.Add(`RULE:[\Qa]\E&&\x41-\p{Lu}]*|\R?/$0/`, "Ä\r\n")
	f.Fuzz(func(t *testing.T, rules, dn string) {
		m, err := principal.ParseRules(rules)
		if err != nil {
			return
		}
		name, err := m.Map(dn)
		if err == nil && strings.TrimSpace(rules) == "DEFAULT" && name != dn {
			t.Fatalf("DEFAULT maps %q to %q", dn, name)
		}
	})
}

func TestPatternsThatNeedBacktrackingAreRefusedByName(t *testing.T) {
	t.Parallel()
	for pattern, want := range map[string]error{
		`CN=(?=a).*`: principal.ErrLookAround, `CN=(?!a).*`: principal.ErrLookAround, `.*(?<=a)`: principal.ErrLookAround, `.*(?<!a)`: principal.ErrLookAround,
		`(.)\1`: principal.ErrBackReference, `(?<x>.)\k<x>`: principal.ErrBackReference, `a*+b`: principal.ErrPossessive, `a++`: principal.ErrPossessive, `a{2}+`: principal.ErrPossessive,
		`(?>a)`: principal.ErrPossessive, `[a-z&&[^b]]*`: principal.ErrClassAlgebra, `[a[b]]`: principal.ErrClassAlgebra,
	} {
		_, err := principal.ParseRules("RULE:" + pattern + "/x/")
		if !strings.Contains(fmt.Sprint(err), want.Error()) || !strings.Contains(err.Error(), pattern) {
			t.Errorf("ParseRules of %q = %v, want %v", pattern, err, want)
		}
	}
}
