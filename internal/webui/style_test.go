package webui

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/scenarios/report"
)

// A colour of its own would not follow the browser's dark mode.
func TestAllColoursAreVariablesOfTheSharedStyleSheet(t *testing.T) {
	literal := regexp.MustCompile(`[:, ]#[[:xdigit:]]{3,8}\b|\b(rgb|hsl)a?\(|[: ](white|black|gr[ae]y|red|green|blue) *[;,)}"]`)
	variable := regexp.MustCompile(`var\((--[\w-]+)`)
	own, _ := filepath.Glob("*.*") // the patterns are valid
	below, _ := filepath.Glob("*/*.*")
	for _, path := range slices.Concat(own, below) {
		if filepath.Ext(path) == ".go" {
			continue
		}
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if found := literal.FindAll(text, -1); found != nil {
			t.Errorf("%s has the colours %q, want only variables", path, found)
		}
		for _, use := range variable.FindAllStringSubmatch(string(text), -1) {
			if !strings.Contains(string(report.Style()), use[1]+":") {
				t.Errorf("%s uses %s, which the shared style sheet does not define", path, use[1])
			}
		}
	}
}
