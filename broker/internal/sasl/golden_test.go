package sasl_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/brokerlab/brokerlab/broker/internal/sasl"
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
		Modules []sasl.LoginModule
		Error   *string
	}
	readGolden(t, "jaas.json", &cases)
	for _, c := range cases {
		if c.Error != nil && strings.Contains(*c.Error, "\uffff") {
			continue // Java reads a backslash at the end of the text as the noncharacter U+FFFF
		}
		got, err := sasl.ParseJAAS(c.Text)
		switch {
		case (err != nil) != (c.Error != nil):
			t.Errorf("ParseJAAS(%q) = %v, %v, want %v, error %v", c.Text, got, err, c.Modules, c.Error)
		case err != nil && strings.Contains(*c.Error, "JAAS") && err.Error() != *c.Error:
			t.Errorf("ParseJAAS(%q) = %q, want %q", c.Text, err, *c.Error)
		case err == nil && !cmp.Equal(got, c.Modules):
			t.Errorf("ParseJAAS(%q): %s", c.Text, cmp.Diff(got, c.Modules))
		}
	}
}
