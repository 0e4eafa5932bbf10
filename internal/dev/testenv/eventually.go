package testenv

import (
	"testing"
	"time"
)

// Timeout bounds a wait in a test. It is long because it only ends a test that has already failed.
const Timeout = time.Minute

// Eventually polls the ok function until it returns true, and fails tb after [Timeout]. The description parameter names
// the awaited state in the failure message.
func Eventually(tb testing.TB, description string, ok func() bool) {
	tb.Helper()
	deadline := time.Now().Add(Timeout)
	for pause := time.Millisecond; !ok(); pause = min(2*pause, 20*time.Millisecond) {
		if time.Now().After(deadline) {
			tb.Fatalf("timed out after %v waiting for: %s", Timeout, description)
		}
		<-time.After(pause)
	}
}
