package reproduce

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

func allowRead(principal, host, name string) acl.Binding {
	return acl.Binding{
		Pattern:   acl.Pattern{Type: acl.Topic, Name: name, Kind: acl.Literal},
		Principal: principal, Host: host, Operation: acl.Read, Permission: acl.Allow,
	}
}

// planAndReopen plans a lab for the ACLs and properties, formats the plan as a lab file, and opens that file.
func planAndReopen(rules []acl.Binding, properties map[string]string) (*Book, error) {
	setup, err := planSource(Source{Name: "x", Rules: rules, Properties: properties})
	if err != nil {
		return nil, err
	}
	lab, err := topology.Parse("lab.yaml", setup.YAML())
	if err != nil {
		return nil, err
	}
	return Open(lab)
}

func TestAnyTextInAnACLSurvivesTheLabFile(t *testing.T) {
	texts := []string{
		"a: b", `"x"`, "'", "#c", "{x}", "[y]", "- z", "~", "null", "true", "*a", "&a", "!a", "%", "@", "`", "a\tb", "line\nbreak", "\x1b[31m", "\u202eolleh",
		"é", "日本", "😀", " lead", "trail ", `back\slash`, "\u0085", "\u2028", "\x7f", "0x10", "1e3", "012", "a,b", "a#b", "a #b", "a:", "<<", "=", "|", ">", "?", "\ufeff",
	}
	var rules []acl.Binding
	for _, text := range texts {
		rules = append(rules, allowRead("User:"+text, "*", "orders"), allowRead("User:a", text, "orders"), allowRead("User:a", "*", text))
	}
	book, err := planAndReopen(rules, map[string]string{"super.users": "User:" + texts[0], "listeners": "SASL_SSL://:9092,SSL://:9093", "sasl.enabled.mechanisms": "PLAIN"})
	if err != nil {
		t.Fatal(err)
	}
	for i := range rules {
		if book.Rules[i] != rules[i] {
			t.Errorf("rule %d = %q, want %q", i+1, book.Rules[i], rules[i])
		}
	}
}

func TestPlanReportsAllProblemsOfASource(t *testing.T) {
	_, err := planSource(Source{Name: "x", Properties: map[string]string{
		"listeners": "nonsense,CLIENTS://:9092,SSL://:70000,PLAINTEXT://:1,PLAINTEXT://:2", "super.users": "alice", "ssl.principal.mapping.rules": `RULE:^(?=x)$/$1/`,
	}})
	if err == nil {
		t.Fatal("Plan = nil, want an error")
	}
	for _, want := range []string{
		"there are no ACLs", `unable to parse "nonsense"`, "no security protocol defined for listener CLIENTS", "70000 is out of range", "two of PLAINTEXT",
		"super.users: expected a string in format principalType:principalName but got alice", "ssl.principal.mapping.rules: ",
	} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("Plan = %v, want also %q", err, want)
		}
	}
}

func TestAHostThatMatchesNoClientIsCheckedFromTheIntendedAddress(t *testing.T) {
	setup := mustPlan(t, Source{Name: "x", Rules: []acl.Binding{allowRead("User:alice", "2001:db8::1", "a"), allowRead("User:alice", "2001:db8::2/128", "a")}, Properties: map[string]string{"listeners": "SASL_SSL://:9092"}})
	got := map[string]bool{}
	for _, r := range setup.Expect {
		if r.Principal == "User:alice" && r.Name == "a" {
			i := slices.IndexFunc(r.Cells, func(c Expected) bool { return c.Operation == acl.Read })
			got[r.From.String()] = r.Cells[i].Allow
		}
	}
	if noMatchReason, asked := got["2001:db8::1"]; !asked || noMatchReason {
		t.Errorf("from 2001:db8::1: asked %v, allowed %v, want asked and denied: %v", asked, noMatchReason, got)
	}
	if !got["2001:db8::2"] {
		t.Errorf("from 2001:db8::2: want allowed: %v", got)
	}
}

// For any ACL and any properties, Plan must not panic. If it returns a lab file that can be opened, that file must have
// the same ACL, and expectations that agree with it.
func FuzzPlan(f *testing.F) {
	f.Add("User:alice", "10.0.0.0/8", "orders", "SASL_SSL://:9092", "User:admin", "DEFAULT", int8(3), int8(2))
	f.Add("User:CN=a,OU=b", "::1/128", "*", "SSL://:9092,PLAINTEXT://:0", "", "RULE:^CN=(.*?),.*$/$1/L,DEFAULT", int8(2), int8(3))
	f.Add("Group:x", "0.0.0.0/0", "", "A://[::]:1", ";", "RULE:^(a|b)+$/$1$2/", int8(9), int8(4))
	f.Fuzz(func(t *testing.T, principal, host, name, listeners, super, mapping string, op, kind int8) {
		r := acl.Binding{
			Pattern:   acl.Pattern{Type: acl.ResourceType(kind), Name: name, Kind: acl.Literal},
			Principal: principal, Host: host, Operation: acl.Operation(op), Permission: acl.Allow,
		}
		book, err := planAndReopen([]acl.Binding{r}, map[string]string{"listeners": listeners, "super.users": super, "ssl.principal.mapping.rules": mapping})
		if err != nil {
			return
		}
		if got := slices.Concat(book.Rules, book.omitted); got[0] != r {
			t.Fatalf("rule = %q, want %q", got, r)
		}
		for i := range book.Rows {
			row := &book.Rows[i]
			for _, c := range row.Cells {
				if allowed := book.reason(row.query(c.Operation)).Allowed; allowed != c.Allow {
					t.Fatalf("%s %s on %s from %s: expected %v, the rules say %v", row.Principal, c.Operation, row.Name, row.From, c.Allow, allowed)
				}
			}
		}
	})
}

func TestASourceBeyondTheLimitsIsRefusedWithTheLimit(t *testing.T) {
	for n, want := range map[int]string{MaxPrincipals + 1: "principals, and a lab takes at most 20000", MaxACLs + 1: "ACLs, and a lab takes at most 200000"} {
		rules := make([]acl.Binding, n)
		for i := range rules {
			rules[i] = allowRead(fmt.Sprint("User:u", i), "*", "orders")
		}
		if _, err := planSource(Source{Name: "x", Rules: rules}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%d ACLs: %v, want %q", n, err, want)
		}
	}
}
