package fidelity

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

const pageDifferences = "../../docs/differences.md"

// quoted is how a reason begins: with words of the page of differences.
var quoted = regexp.MustCompile(`^"([^"]+)"`)

func TestEachReasonIsAnEntryOfThePageOfDifferences(t *testing.T) {
	b, err := os.ReadFile(pageDifferences)
	if err != nil {
		t.Fatal(err)
	}
	text := strings.Join(strings.Fields(string(b)), " ")
	for _, problem := range theList.problems {
		t.Error(problem)
	}
	for _, line := range theList.lines {
		words := quoted.FindStringSubmatch(line.why)
		if len(words) == 0 || !strings.Contains(text, words[1]) {
			t.Errorf("differences.txt:%d: the reason %q does not begin with a quotation from %s", line.number, line.why, pageDifferences)
		}
	}
}
