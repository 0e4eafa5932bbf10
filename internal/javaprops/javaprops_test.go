package javaprops_test

import (
	"encoding/json"
	"maps"
	"os"
	"testing"

	"github.com/brokerlab/brokerlab/internal/javaprops"
)

func TestFilesAreReadAsJavaReadsThem(t *testing.T) {
	t.Parallel()
	raw, err := os.ReadFile("testdata/properties.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases []struct {
		Text       string
		Properties map[string]string // nil where Java refuses the text
	}
	if err := json.Unmarshal(raw, &cases); err != nil || len(cases) < 1000 {
		t.Fatalf("%d cases, %v", len(cases), err)
	}
	for _, c := range cases {
		var latin1 []byte
		for _, r := range c.Text {
			latin1 = append(latin1, byte(r))
		}
		f, err := javaprops.Parse("f", latin1)
		switch {
		case (err != nil) != (c.Properties == nil):
			t.Errorf("%q: error %v, Java reads %q", c.Text, err, c.Properties)
		case err == nil && !maps.Equal(f.Map(), c.Properties):
			t.Errorf("%q: read %q, Java reads %q", c.Text, f.Map(), c.Properties)
		}
	}
}
