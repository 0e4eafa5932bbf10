package e2e

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// A guideBlock is one piece of a guide that the test runs. CONTRIBUTING.md describes the format.
type guideBlock struct {
	commands string
	hidden   bool   // in an HTML comment
	exit     string // the expected exit status of the last command, if it is not 0
	output   string // what the guide shows as the output
}

func guideBlocks(page string) []guideBlock {
	piece := regexp.MustCompile("(?ms)^```sh(?: exit=(\\d+))?\n(.*?\n)```\n(?:\\s*```text\n(.*?\n)```$)?|^<!-- test\n(.*?\n)-->$")
	var blocks []guideBlock
	for _, m := range piece.FindAllStringSubmatch(page, -1) {
		blocks = append(blocks, guideBlock{commands: m[2] + m[4], hidden: m[4] != "", exit: m[1], output: m[3]})
	}
	return blocks
}

// guideScript joins the blocks into one bash script. The output of shown block i goes to the file dir/i.
func guideScript(blocks []guideBlock, dir string) string {
	negated := regexp.MustCompile(`(?m)^! ((?:.*\\\n)*.*)$`) // bash -e ignores the status of such a command
	timeout := regexp.MustCompile(`timeout \d+ bash -c `)    // a test machine is busier than a reader's
	script := &strings.Builder{}
	script.WriteString("exec 19>&2; BASH_XTRACEFD=19; set -x\n")
	for i, b := range blocks {
		commands := negated.ReplaceAllString(b.commands, "if $1; then exit 1; fi")
		commands = timeout.ReplaceAllString(commands, fmt.Sprintf("timeout %.0f bash -c ", kit.Timeout.Seconds()))
		switch {
		case b.hidden:
			script.WriteString(commands)
		case b.exit != "":
			fmt.Fprintf(script, "OUTPUT='%s/%d'; status=0\n{\n%s} >>\"$OUTPUT\" 2>&1 || status=$?\n[ $status = %s ]\n", dir, i, commands, b.exit)
		default:
			fmt.Fprintf(script, "OUTPUT='%s/%d'\n{\n%s} >>\"$OUTPUT\" 2>&1\n", dir, i, commands)
		}
	}
	return script.String()
}

// unwrapCauses puts each cause on one line. Where a cause wraps depends on how many clients it names.
func unwrapCauses(output string) string {
	wrapped := regexp.MustCompile(`(?m)^ {2}cause: .*(?:\n {9}.*)+`)
	return wrapped.ReplaceAllStringFunc(output, func(cause string) string { return strings.ReplaceAll(cause, "\n", "") })
}

// missingLines returns the shown lines that the real output lacks. Spacing, words with digits and their units may differ,
// and an ellipsis matches anything.
func missingLines(shown, actual string) []string {
	unit := regexp.MustCompile(`^(ns|µs|ms|s|min|h|B|[kKMG]i?B)\W*$`)
	actual = unwrapCauses(actual)
	var missing []string
	for line := range strings.Lines(unwrapCauses(shown)) {
		var words []string
		number := false
		for word := range strings.FieldsSeq(line) {
			afterNumber := number
			number = strings.ContainsAny(word, "0123456789")
			if number || afterNumber && unit.MatchString(word) {
				words = append(words, `\S+`)
			} else {
				words = append(words, regexp.QuoteMeta(word))
			}
		}
		const space, dots = `[ \t]+`, `\.\.\.`
		pattern := strings.NewReplacer(space+dots+space, ".*", space+dots, ".*", dots+space, ".*", dots, ".*").Replace(strings.Join(words, space))
		if len(words) > 0 && !regexp.MustCompile(`(?m)^[ \t]*`+pattern+`[ \t]*$`).MatchString(actual) {
			missing = append(missing, strings.TrimSpace(line))
		}
	}
	return missing
}

func TestAGuideHasShownHiddenAndFailingBlocks(t *testing.T) {
	t.Parallel()
	page := "```sh\necho a\n```\n\n```text\na\n```\n<!-- test\ntrue\n-->\n```sh exit=2\nf\n```\n```text varies\nb\n```\n```yaml\nk: v\n```\n"
	want := []guideBlock{{commands: "echo a\n", output: "a\n"}, {commands: "true\n", hidden: true}, {commands: "f\n", exit: "2"}}
	if got := guideBlocks(page); !slices.Equal(got, want) {
		t.Errorf("guideBlocks = %+v, want %+v", got, want)
	}
}

func TestShownOutputMayDifferOnlyInNumbersAndSpacing(t *testing.T) {
	t.Parallel()
	shown := "LIMIT  USED\n3 specs in 2 s: 3 passed\n...\nreport: ...\n1 spec kept\nLIMIT\n"
	actual := "LIMIT     USED\n3 specs in 950 ms: 3 passed\nreport: /tmp/x y\n1 spec passed\n"
	if got, want := missingLines(shown, actual), []string{"1 spec kept", "LIMIT"}; !slices.Equal(got, want) {
		t.Errorf("missingLines = %q, want %q", got, want)
	}
}

func TestAShownCauseMayWrapAtAnotherWord(t *testing.T) {
	t.Parallel()
	shown := "  cause: ... could not connect: the limit\n         is reached.\n"
	if got := missingLines(shown, "  cause: 3 of 4 clients could not connect:\n         the limit is reached.\n  more\n"); len(got) > 0 {
		t.Errorf("missingLines = %q, want none", got)
	}
	if got := missingLines(shown, "  cause: clients could not connect: the limit\n  is reached.\n"); len(got) != 1 {
		t.Errorf("missingLines = %q, want the cause, because its end is on another line of the output", got)
	}
}
