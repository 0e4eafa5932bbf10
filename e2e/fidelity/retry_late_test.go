package fidelity

import (
	"fmt"
	"testing"
	"time"
)

// lateness holds, for each broker, a description of a step that took too long for its observation to be valid. A field
// is empty if its broker was on time.
type lateness struct{ brokerlab, kafka string }

// maxAttempts is the maximum number of attempts at a case whose steps take too long. A case is not repeated for other
// reasons.
const maxAttempts = 4

// reporter is the part of [testing.T] that [retryUntilOnTime] uses.
type reporter interface {
	Helper()
	Logf(format string, args ...any)
	Errorf(format string, args ...any)
	Skipf(format string, args ...any)
}

// retryUntilOnTime calls attempt until neither broker misses a time limit, and reports whether that happened within
// maxAttempts calls. The attempts are numbered from 0. Different results never cause a retry. If brokerlab was late in
// every attempt and Kafka in none, retryUntilOnTime fails t. If all attempts were late and Kafka was late in any, the
// machine is too slow to get a reference result, so t is skipped.
func retryUntilOnTime(t reporter, attempt func(n int) lateness) bool {
	t.Helper()
	var last lateness
	kafkaLate := ""
	for n := range maxAttempts {
		if last = attempt(n); last == (lateness{}) {
			return true
		}
		t.Logf("attempt %d missed its time window: brokerlab %q, Kafka %q", n+1, last.brokerlab, last.kafka)
		if last.kafka != "" {
			kafkaLate = last.kafka
		}
	}
	if kafkaLate == "" {
		t.Errorf("brokerlab was too slow in all %d attempts and Kafka in none: %s", maxAttempts, last.brokerlab)
		return false
	}
	t.Skipf("not compared: this machine is too slow for the reference (Apache Kafka): %s", kafkaLate)
	return false
}

// overdue describes a step that began at start if it took longer than limit, and is empty otherwise.
func overdue(step string, start time.Time, limit time.Duration) string {
	if took := time.Since(start); took > limit {
		return fmt.Sprintf("%s took %v, more than %v", step, took.Round(time.Millisecond), limit)
	}
	return ""
}

// outcome records how a case ended.
type outcome string

func (*outcome) Helper()                 {}
func (*outcome) Logf(string, ...any)     {}
func (o *outcome) Errorf(string, ...any) { *o = "failed" }
func (o *outcome) Skipf(string, ...any)  { *o = "skipped" }

func TestOnlyALateAttemptIsRetried(t *testing.T) {
	brokerlab, kafka, both := lateness{brokerlab: "late"}, lateness{kafka: "late"}, lateness{"late", "late"}
	for name, c := range map[string]struct {
		attempts []lateness
		want     outcome
	}{
		"on time":                {[]lateness{{}}, "compared"},
		"late once":              {[]lateness{brokerlab, {}}, "compared"},
		"only brokerlab is late": {[]lateness{brokerlab, brokerlab, brokerlab, brokerlab}, "failed"},
		"only Kafka is late":     {[]lateness{kafka, kafka, kafka, kafka}, "skipped"},
		"both are late":          {[]lateness{both, brokerlab, both, brokerlab}, "skipped"},
	} {
		var got outcome
		made := 0
		if retryUntilOnTime(&got, func(n int) lateness { made++; return c.attempts[n] }) {
			got = "compared"
		}
		if got != c.want || made != len(c.attempts) {
			t.Errorf("%s: %s after %d attempts, want %s after %d", name, got, made, c.want, len(c.attempts))
		}
	}
}
