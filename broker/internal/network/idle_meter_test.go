package network

import (
	"testing"
	"time"
)

func TestIdleRatioCoversTheLastMinute(t *testing.T) {
	t.Parallel()
	const second = int64(time.Second)
	now := 1000 * second
	meter := newIdleMeter(now)
	runCycle := func(busy, idle int64) {
		meter.end(now)
		now += busy * second
		meter.begin(now)
		now += idle * second
	}
	want := func(low, high float64) {
		t.Helper()
		if got := meter.ratio(now); got < low || got > high {
			t.Errorf("share = %v, want %v to %v", got, low, high)
		}
	}
	want(1, 1) // no time has passed, which counts as idle
	for range 3 {
		runCycle(1, 3)
	}
	want(0.75, 0.75)
	for range 100 {
		runCycle(1, 0)
	}
	want(0, 0) // the earlier windows have been dropped
	runCycle(0, 3600)
	want(0.99, 1) // a wait that is still in progress counts as idle time
	want(0.99, 1)
	runCycle(45, 0)
	want(0, 0.6)
}
