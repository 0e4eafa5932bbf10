package jaas_test

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/brokerlab/brokerlab/internal/kafka/jaas"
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

func TestJAASMatchesKafkasParser(t *testing.T) {
	t.Parallel()
	var cases []struct {
		Text    string
		Modules []jaas.LoginModule
		Error   *string
	}
	readGolden(t, "jaas.json", &cases)
	for _, c := range cases {
		if c.Error != nil && strings.Contains(*c.Error, "\uffff") {
			continue // Java reads a backslash at the end of the text as the noncharacter U+FFFF
		}
		got, err := jaas.Parse(c.Text)
		switch {
		case (err != nil) != (c.Error != nil):
			t.Errorf("Parse(%q) = %v, %v, want %v, error %v", c.Text, got, err, c.Modules, c.Error)
		case err != nil && strings.Contains(*c.Error, "JAAS") && err.Error() != *c.Error:
			t.Errorf("Parse(%q) = %q, want %q", c.Text, err, *c.Error)
		case err == nil && !cmp.Equal(got, c.Modules):
			t.Errorf("Parse(%q): %s", c.Text, cmp.Diff(got, c.Modules))
		}
	}
}

func TestUsersOfAPlainLoginModule(t *testing.T) {
	t.Parallel()
	modules, err := jaas.Parse(`org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="x" user_admin="x" "user_with space"="y";
		com.example.Other required user_eve="z";`)
	if err != nil {
		t.Fatal(err)
	}
	users := jaas.PlainUsers(modules)
	if len(users) != 2 || users["admin"] != "x" || users["with space"] != "y" {
		t.Errorf("PlainUsers = %v, want admin and with space", users)
	}
}

// Parse never panics, and any text that it accepts has modules with a class and a known flag.
func FuzzJAAS(f *testing.F) {
	f.Add(`org.apache.kafka.common.security.plain.PlainLoginModule required user_a="b\"\101" /* c */ x='y';`)
	f.Add("a required b=c;//\nd optional;")
	f.Fuzz(func(t *testing.T, text string) {
		modules, err := jaas.Parse(text)
		if err != nil {
			return
		}
		if len(modules) == 0 {
			t.Fatalf("Parse(%q) has no modules and no error", text)
		}
		for _, m := range modules {
			if m.Class == "" || !slices.Contains([]string{"required", "requisite", "sufficient", "optional"}, m.Flag) {
				t.Fatalf("Parse(%q) = %+v", text, m)
			}
		}
	})
}
