// Package kit has the helpers that the black-box tests share: certificates, free ports, process logs and polling. Like
// those tests, it imports no product code.
package kit

import (
	"bytes"
	"os"
	"strings"
	"sync"
	"testing"
	"time"
)

// Timeout limits the wait for something that is immediate on an idle machine. It is long because the machine may be
// busy, and because a test normally waits this long only when it is about to fail.
const Timeout = 5 * time.Minute

// LogTailLines is the number of lines of a process's output that a failed test prints. More lines would bury the test's
// own message.
const LogTailLines = 25

// RunsLong reports whether this run includes the long tests.
func RunsLong() bool { return os.Getenv("BROKERLAB_LONG") == "1" }

// Long skips tb unless BROKERLAB_LONG=1, which make test-long sets. The reason says what makes the test slow.
func Long(tb testing.TB, reason string) {
	tb.Helper()
	if !RunsLong() {
		tb.Skipf("long test (%s): run make test-long, or set BROKERLAB_LONG=1", reason)
	}
}

// RunsSoak reports whether this run includes the repeats and full counts of make soak.
func RunsSoak() bool { return os.Getenv("BROKERLAB_SOAK") == "1" }

// Soak skips tb unless BROKERLAB_SOAK=1. It is for a long case that is much like another one. scripts/soak.sh must
// name its test.
func Soak(tb testing.TB) {
	tb.Helper()
	if !RunsSoak() {
		tb.Skip("the long tier has a similar case: run make soak, or set BROKERLAB_SOAK=1")
	}
}

// Eventually polls until condition returns true. After [Timeout] it fails tb with the description.
func Eventually(tb testing.TB, description string, condition func() bool) {
	tb.Helper()
	if !WaitFor(Timeout, condition) {
		tb.Fatalf("%s: not within %v", description, Timeout)
	}
}

// WaitFor polls until condition returns true or the timeout expires, and reports whether the condition was met.
func WaitFor(timeout time.Duration, condition func() bool) bool {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	deadline := time.Now().Add(timeout)
	for !condition() {
		if time.Now().After(deadline) {
			return false
		}
		<-tick.C
	}
	return true
}

// Log collects the output of running processes for a test to read. The zero value is ready for use, and Log is safe for
// concurrent use.
type Log struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

// Write appends p to the log.
func (l *Log) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(p)
}

// String returns everything that has been written so far.
func (l *Log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}

// LastLines returns the last n lines of text.
func LastLines(text string, n int) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}
