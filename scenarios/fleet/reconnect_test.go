package fleet

import (
	"math/rand/v2"
	"testing"
	"time"
)

func newBackoff(library string) *backoff {
	return &backoff{Reconnect: new(Preset(library)), random: rand.New(rand.NewPCG(1, 2))}
}

func TestJavaDoublesItsWaitsAndResetsThemOnceConnected(t *testing.T) {
	b, now := newBackoff("java"), time.Now()
	expect := func(what string, got, middle, limit time.Duration) {
		t.Helper()
		if got < middle*8/10 || got > min(middle*12/10, limit) {
			t.Errorf("%s = %v, want %v ± 20%%, at most %v", what, got, middle, limit)
		}
	}
	for i := range 2000 {
		expect("setup timeout", b.setupTimeout(), min(10*time.Second<<min(i, 2), 30*time.Second), 30*time.Second)
		expect("wait", b.nextAttempt(&Record{Outcome: TimedOut, Ended: now}, false).Sub(now), min(50*time.Millisecond<<min(i, 5), time.Second), time.Second)
	}
	expect("wait after a connection", b.nextAttempt(&Record{Ended: now}, true).Sub(now), 50*time.Millisecond, time.Second)
	expect("setup timeout after a connection", b.setupTimeout(), 10*time.Second, 30*time.Second)
}

func TestLibrdkafkaCountsItsWaitFromTheAttempt(t *testing.T) {
	b, now := newBackoff("librdkafka"), time.Now()
	for range 3 { // short connections do not reset it
		b.nextAttempt(&Record{Started: now, Ended: now}, true)
	}
	if wait := b.nextAttempt(&Record{Started: now, Ended: now}, true).Sub(now); wait < 600*time.Millisecond || wait > 1200*time.Millisecond {
		t.Errorf("fourth wait = %v, want 800ms, -25%% to +50%%", wait)
	}
	if due := b.nextAttempt(&Record{Started: now.Add(-time.Minute), Ended: now}, true); due.After(now) {
		t.Errorf("wait after a long connection = %v, want none", due.Sub(now))
	}
	if wait := b.nextAttempt(&Record{Started: now, Ended: now}, false).Sub(now); wait > 150*time.Millisecond {
		t.Errorf("next wait = %v, want at most 150ms", wait)
	}
}
