// Package failure restates the failure of a spec for a reader who does not have its source. Gomega prints Go types and
// spreads a comparison over several lines. The result has one line with the assertion's description, what was seen,
// what was expected and the step:
//
//	clients that are connected: saw 3, expected 1, after 30 s (in the step: lowering the limit to 1)
//
// So a description is a noun phrase that names the value. A test of this package requires one for each assertion of the
// built-in suites.
package failure

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/onsi/ginkgo/v2/types"
	"github.com/onsi/gomega/format"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// maxValueWidth is the most columns of a value in the first line. A longer one is repeated below it.
const maxValueWidth = 240

// Parts of Gomega's messages.
var (
	waited       = regexp.MustCompile(`^(?:Timed out|Failed|Context was cancelled.*) after ([\d.]+)s\.\n`)
	polledHeader = regexp.MustCompile(`(?m)^The function passed to \w+ failed at .* with:\n`)
	comparison   = regexp.MustCompile(`(?ms)^Expected\n(.*?)\n((?:not )?to .*)`)
	errorHeader  = regexp.MustCompile(`(?m)^(?:Unexpected error|Expected success, but got an error):\n +<.*>: *\n`)
	// errorDump is the error's Go value, which follows its text.
	errorDump = regexp.MustCompile(`(?s)\n {4}(?:[{\[]|0x).*|\noccurred$`)
	goType    = regexp.MustCompile(`(?m)^ *<[^\s=>][^\n>]*>: |<[\w*\[][^\n>]*\.[^\n>]*>`)
	length    = regexp.MustCompile(`^ *<[^\n>]* \| len:(\d+)`)
)

// PrintAsText makes Gomega print values such as addresses and durations as text. Without their types, their fields
// would mean nothing.
func PrintAsText() { format.UseStringerRepresentation = true }

// Describe returns the restated message of a failed spec, with its last step.
func Describe(spec *types.SpecReport) string {
	headline, details, hasDetails := strings.Cut(Restate(spec.Failure.Message), "\n")
	if cause := spec.Failure.ForwardedPanic; cause != "" {
		headline += ": " + cause
	}
	if step := lastStep(spec); step != "" {
		headline += " (in the step: " + step + ")"
	}
	if !hasDetails {
		return headline
	}
	return headline + "\n" + details
}

// lastStep returns the text of the last By before the failure, or "" if there is none or if a clean-up failed.
func lastStep(spec *types.SpecReport) string {
	if spec.Failure.FailureNodeContext != types.FailureNodeIsLeafNode {
		return ""
	}
	step := ""
	for i := range spec.SpecEvents {
		event := &spec.SpecEvents[i]
		switch {
		case event.TimelineLocation.Order > spec.Failure.TimelineLocation.Order:
		case event.SpecEventType == types.SpecEventByStart:
			step = event.Message
		case event.SpecEventType == types.SpecEventSpecRepeat:
			step = ""
		}
	}
	return step
}

// Restate rewrites a message of Gomega. It returns any other message unchanged.
func Restate(message string) string {
	text, duration := cutDuration(message)
	text = polledHeader.ReplaceAllString(text, "")
	if at := errorHeader.FindStringIndex(text); at != nil {
		cause := errorDump.ReplaceAllString(text[at[1]:], "")
		cause = strings.ReplaceAll(strings.TrimSpace(cause), "\n    ", "\n")
		return subject(text[:at[0]]) + "error" + duration + ": " + cause
	}
	if before, _, found := strings.Cut(text, "Expected an error to have occurred."); found {
		return subject(before) + "saw no error, expected one" + duration
	}
	at := comparison.FindStringSubmatchIndex(text)
	if at == nil {
		return message
	}
	seen, expected := compare(text[at[2]:at[3]], text[at[4]:at[5]])
	headline := fmt.Sprintf("%ssaw %s, expected %s%s", subject(text[:at[0]]),
		textfmt.Truncate(seen, maxValueWidth), textfmt.Truncate(expected, maxValueWidth), duration)
	if max(textfmt.Width(seen), textfmt.Width(expected)) > maxValueWidth {
		return headline + "\n" + text[at[0]:]
	}
	return headline
}

// cutDuration removes the line in which Eventually or Consistently says how long it polled, and returns that time as a
// clause.
func cutDuration(message string) (rest, clause string) {
	match := waited.FindStringSubmatch(message)
	if match == nil {
		return message, ""
	}
	seconds, _ := strconv.ParseFloat(match[1], 64) // Gomega prints a valid number
	return message[len(match[0]):], fmt.Sprintf(", after %.3g s", seconds)
}

// subject joins the descriptions before a comparison, one per line, to the start of a sentence.
func subject(descriptions string) string {
	return strings.ReplaceAll(descriptions, "\n", ": ")
}

// compare returns the value that was seen, and the expectation in a few words. The arguments are the two halves of
// Gomega's message.
func compare(actual, matcher string) (seen, expected string) {
	seen = plain(actual)
	expected = plain(matcher)
	if want, ok := strings.CutPrefix(expected, "to have length "); ok {
		if count := length.FindStringSubmatch(actual); count != nil {
			return count[1], want
		}
	}
	if _, err := strconv.ParseFloat(seen, 64); err == nil {
		expected = strings.Replace(expected, "to be zero-valued", "to be 0", 1)
	}
	for _, verb := range []string{"to equal ", "to be equivalent to ", "to be == ", "to be "} {
		if value, ok := strings.CutPrefix(expected, verb); ok {
			return seen, value
		}
	}
	return seen, "it " + expected
}

// plain returns Gomega's print of a value on one line, without Go's types.
func plain(value string) string {
	lines := strings.Split(goType.ReplaceAllString(value, ""), "\n")
	for i := range lines {
		lines[i] = strings.TrimSpace(lines[i])
	}
	text := strings.Join(lines, " ")
	if text == "" || text == "to equal " {
		return text + `""`
	}
	return strings.NewReplacer(", ]", "]", "[ ", "[", ", }", "}", "{ ", "{").Replace(text)
}
