// Package shortage decides whether a spec failed because the machine is too small. A [Watch] samples the CPUs while the spec runs, and
// [Failure.Explain] judges afterwards. That needs both a measured shortage and a symptom that it can cause: a wrong answer on a busy
// machine stays a failure. Nothing here makes a spec pass.
package shortage

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// Symptoms. Gomega, workers and nodes hand over only text.
var (
	clientsShort = regexp.MustCompile(fleet.ShortageText + `\d+ [^\n"]+? are available`)
	outOfFiles   = regexp.MustCompile(`(?i)too many open files|too few file descriptors are left`)
	crashed      = regexp.MustCompile(`(?m)^ *panic: |^ *fatal error: |recovered from a panic|OutOfMemoryError`)
	late         = regexp.MustCompile(`(?i)timed[ _]out|timeout occurred|i/o timeout|deadline exceeded`)
	tookTooLong  = regexp.MustCompile(`<time\.Duration>.*\nto be <`)
	disconnected = regexp.MustCompile(`\bEOF\b|connection reset|broken pipe|closed the connection|is fenced|unknown broker`)
	fenced       = regexp.MustCompile(`this broker is fenced`)
)

// Clients beyond a limit time out on any machine, so a tally of their outcomes is no symptom by itself.
var (
	tally        = regexp.MustCompile(`map\[[^\]]*timed out:\d+[^\]]*\]`)
	onlyTimeouts = regexp.MustCompile(`map\[(?:reset by broker:\d+ )?timed out:\d+(?: up:\d+)?\]\nExpected\s+<int>: (\d+)\nto equal\s+<int>: (\d+)`)
)

// tooFewInTime reports whether fewer clients connected than expected, and all others timed out. A full accept queue may reset some.
func tooFewInTime(message string) bool {
	counts := onlyTimeouts.FindStringSubmatch(message)
	if counts == nil {
		return false
	}
	got, _ := strconv.Atoi(counts[1]) // both are digits
	want, _ := strconv.Atoi(counts[2])
	return got < want
}

// Failure is what is known about a spec that did not pass.
type Failure struct {
	Message  string
	Logs     string // of the lab's nodes
	CPU      CPU
	FewFiles error // why the limit of file descriptors is too low for the suites; nil if it is not
}

// Explain returns the message to report, and whether a shortage makes the spec inconclusive. If so, the message begins with the
// shortage and the next step.
func (f Failure) Explain() (message string, inconclusive bool) {
	if crashed.MatchString(f.Logs) {
		return f.Message, false
	}
	if need := clientsShort.FindString(f.Message); need != "" {
		if f.FewFiles != nil {
			return fmt.Sprintf("%s: lower --scale\n%v", need, f.FewFiles), true
		}
		return need + ": lower --scale", true
	}
	observed, _, _ := strings.Cut(f.Message, "\nto ") // the rest is what the spec expected, which may be a timeout
	missedHeartbeats := disconnected.MatchString(observed) && fenced.MatchString(f.Logs)
	timedOut := late.MatchString(tally.ReplaceAllString(observed, "")) || tooFewInTime(f.Message)
	tooSlow := timedOut || tookTooLong.MatchString(f.Message) || missedHeartbeats
	brokerFull := tooSlow && outOfFiles.MatchString(f.Logs)
	switch {
	case f.FewFiles != nil && (brokerFull || outOfFiles.MatchString(f.Message)):
		return fmt.Sprintf("file descriptors ran out: lower --scale\n%v\n%s", f.FewFiles, f.Message), true
	case tooSlow && !brokerFull && f.CPU.short():
		return fmt.Sprintf("%v: lower --scale, or use more CPUs\n%s", f.CPU, f.Message), true
	case tooSlow && f.CPU.Busy > 0:
		return fmt.Sprintf("%s\nMeanwhile, %v.", f.Message, f.CPU), false
	}
	return f.Message, false
}
