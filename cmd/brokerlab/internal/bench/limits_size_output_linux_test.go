package bench

import (
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/scenarios/connbench"
)

func TestAnAnswerFitsThirtyLinesAndEndsWithALineOfProperties(t *testing.T) {
	twoLines := strings.Repeat("word ", 30)
	for lastLine, configs := range map[string]map[string]string{
		"max.connections=1570": {"max.connections": "1570"},
		"#":                    {},
	} {
		z := namedSize{Size: &connbench.Size{
			Key: "max.connections", Proposal: 1570, Configs: configs, Backlogged: new(78),
			Limits: make([]connbench.SizeLimit, 5), Load: twoLines, Caution: twoLines,
			Warnings: []string{twoLines, twoLines}, Unknown: slices.Repeat([]string{twoLines}, 20),
			Verification: &connbench.Verification{Outcome: connbench.VerifyPassed, Text: twoLines},
		}}
		lines := slices.Collect(strings.Lines(z.text()))
		if len(lines) > 30 || !strings.HasPrefix(lines[len(lines)-1], lastLine) {
			t.Errorf("got %d lines, want at most 30 that end with %s:\n%s", len(lines), lastLine, z.text())
		}
	}
}
