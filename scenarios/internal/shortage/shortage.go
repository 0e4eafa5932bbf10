// Package shortage decides whether a spec failed because the machine is too small. A failure is inconclusive only
// if there is both a measured shortage and a symptom that this shortage can cause. A wrong result on a busy machine is
// still a failure, and this package never makes a spec pass.
package shortage

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/machine"
)

// Patterns that recognize symptoms in Gomega's messages and in the logs of nodes. In the log of brokerlab's broker they
// match attributes, whose names are stable.
var (
	outOfDescriptors = regexp.MustCompile(`(?i)too many open files|\bmax_files=`)
	crashed          = regexp.MustCompile(`(?m)^ *panic: |^ *fatal error: | panic=|OutOfMemoryError`)
	timeoutError     = regexp.MustCompile(`(?i)timed[ _]out|timeout occurred|i/o timeout|deadline exceeded`)
	tookTooLong      = regexp.MustCompile(`<time\.Duration>.*\nto be <`)
	disconnected     = regexp.MustCompile(`\bEOF\b|connection reset|broken pipe|closed the connection|is fenced|unknown broker`)
	fenced           = regexp.MustCompile(` fenced=true\b`)
)

// Patterns for messages that print a map of client outcomes. Clients beyond a connection limit time out on any machine,
// so a "timed out" count in such a map is not a symptom by itself. outcomeCounts matches the map, so that it can be
// ignored. onlyTimeouts matches a failed comparison of client counts in which the only failures are timeouts and
// resets.
var (
	outcomeCounts = regexp.MustCompile(`map\[[^\]]*timed out:\d+[^\]]*\]`)
	onlyTimeouts  = regexp.MustCompile(`map\[(?:reset by broker:\d+ )?timed out:\d+(?: up:\d+)?\]\nExpected\s+<int>: (\d+)\nto equal\s+<int>: (\d+)`)
)

// tooFewConnectedInTime reports whether message says that fewer clients connected than expected, and that the others
// timed out. Some of them may have been reset instead, which a full accept queue can cause.
func tooFewConnectedInTime(message string) bool {
	counts := onlyTimeouts.FindStringSubmatch(message)
	if counts == nil {
		return false
	}
	got, _ := strconv.Atoi(counts[1]) // the pattern matches only digits
	want, _ := strconv.Atoi(counts[2])
	return got < want
}

// Failure holds the facts about a failed spec that [Failure.Explain] needs.
type Failure struct {
	Message  string
	Logs     string // logs of the lab's nodes
	CPU      machine.Load
	Refusals []*machine.Shortage // for which clients were not opened, whether or not that failed the spec
	FewFiles error               // why the file descriptor limit is too low for the suites; nil if it is high enough
}

// Explain returns the message to report, and whether a shortage of CPU time, file descriptors or client capacity makes
// the spec inconclusive. If so, the message begins with the shortage and advice on what to do. If the spec was too slow
// although nothing ran short, the message ends with the CPU load. If the logs show a crash, the spec is never
// inconclusive.
func (f Failure) Explain() (message string, inconclusive bool) {
	if crashed.MatchString(f.Logs) {
		return f.Message, false
	}
	for _, refusal := range f.Refusals {
		switch {
		case !strings.Contains(f.Message, refusal.Evidence): // the spec has expected it
		case f.FewFiles != nil:
			return fmt.Sprintf("%s: lower --scale\n%v", refusal.Evidence, f.FewFiles), true
		default:
			return refusal.Evidence + ": lower --scale", true
		}
	}
	observed, _, _ := strings.Cut(f.Message, "\nto ") // drop Gomega's expected value, which may mention a timeout too
	missedHeartbeats := disconnected.MatchString(observed) && fenced.MatchString(f.Logs)
	timedOut := timeoutError.MatchString(outcomeCounts.ReplaceAllString(observed, "")) ||
		tooFewConnectedInTime(f.Message)
	tooSlow := timedOut || tookTooLong.MatchString(f.Message) || missedHeartbeats
	brokerOutOfDescriptors := tooSlow && outOfDescriptors.MatchString(f.Logs)
	switch {
	case f.FewFiles != nil && (brokerOutOfDescriptors || outOfDescriptors.MatchString(f.Message)):
		return fmt.Sprintf("file descriptors ran out: lower --scale\n%v\n%s", f.FewFiles, f.Message), true
	case tooSlow && !brokerOutOfDescriptors && f.CPU.Saturated():
		return fmt.Sprintf("%v: lower --scale, or %s\n%s", f.CPU, f.CPU.Shortage().Remedy, f.Message), true
	case tooSlow && f.CPU.Busy() > 0:
		return fmt.Sprintf("%s\nMeanwhile, %v.", f.Message, f.CPU), false
	}
	return f.Message, false
}
