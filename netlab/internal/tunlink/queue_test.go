package tunlink

import (
	"slices"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

func newSeededQueue(seed uint64) *delayQueue {
	q := &delayQueue{}
	q.seed(seed, 0)
	return q
}

func TestAPacketIsDueAfterHalfTheRoundTripTime(t *testing.T) {
	q, s := newSeededQueue(1), &topology.Link{RTT: 80 * time.Millisecond}
	q.push([]byte("a"), time.Second, s)
	q.push([]byte("b"), time.Second, s)
	due := time.Second + 40*time.Millisecond
	if got := q.pop(due-1, 0, s); got != nil {
		t.Errorf("pop before it is due = %q, want nil", got)
	}
	if got := string(q.pop(due, 0, s)) + string(q.pop(due+lateAfter+1, 0, s)); got != "ab" {
		t.Errorf("pop = %q, want ab", got)
	}
	if want := (Counters{Delivered: 2, Late: 1}); q.counters != want || q.bytes != 0 {
		t.Errorf("counters = %+v with %d bytes, want %+v with none", q.counters, q.bytes, want)
	}
}

func TestALowerRoundTripTimeAppliesToPacketsInFlight(t *testing.T) {
	q := newSeededQueue(1)
	q.push([]byte("a"), 0, &topology.Link{RTT: time.Minute})
	if got := q.pop(time.Second, time.Second, &topology.Link{}); got == nil || q.counters.Late != 0 {
		t.Errorf("pop = %q, %d late, want the packet, not late", got, q.counters.Late)
	}
}

func TestJitterKeepsTheOrderAndTheMeanAtAnyPacketRate(t *testing.T) {
	s := &topology.Link{RTT: 80 * time.Millisecond, Jitter: 20 * time.Millisecond}
	for _, gap := range []time.Duration{97 * time.Microsecond, 7 * time.Millisecond, time.Second} {
		const packets = 200_000
		q := newSeededQueue(1)
		var before, sum time.Duration
		least, most := time.Hour, time.Duration(0)
		for i := range packets {
			at := time.Duration(i) * gap
			q.push([]byte{0}, at, s)
			due := q.nextDue(s)
			if due < before {
				t.Fatalf("every %v: packet %d is due at %v, before the previous one at %v", gap, i, due, before)
			}
			delay := due - at
			before, sum, least, most = due, sum+delay, min(least, delay), max(most, delay)
			q.pop(due, 0, s)
		}
		if mean := sum / packets; (mean - 40*time.Millisecond).Abs() > time.Millisecond {
			t.Errorf("every %v: mean delay = %v, want 40ms", gap, mean)
		}
		if least < 30*time.Millisecond || least > 32*time.Millisecond || most > 50*time.Millisecond || most < 48*time.Millisecond {
			t.Errorf("every %v: delays from %v to %v, want 30ms to 50ms", gap, least, most)
		}
	}
}

func TestLossFollowsThePercentageAndTheSeed(t *testing.T) {
	lost := func(seed uint64, percent float64) (which []int) {
		q := newSeededQueue(seed)
		for i := range 50_000 {
			q.push([]byte{0}, 0, &topology.Link{LossPercent: percent})
			if int(q.counters.Lost) > len(which) {
				which = append(which, i)
			}
		}
		return which
	}
	first := lost(1, 2)
	if len(first) < 900 || len(first) > 1100 {
		t.Errorf("2%% of 50,000 packets = %d lost, want about 1,000", len(first))
	}
	if !slices.Equal(first, lost(1, 2)) || slices.Equal(first, lost(2, 2)) {
		t.Error("want the same losses with the same seed, and others with another")
	}
	if none, all := len(lost(1, 0)), len(lost(1, 100)); none != 0 || all != 50_000 {
		t.Errorf("0%% and 100%% = %d and %d lost, want 0 and 50,000", none, all)
	}
}

func TestQueueOverflowIsCountedSeparatelyFromLoss(t *testing.T) {
	for size, fits := range map[int]int{1: maxQueuedPackets, 1 << 16: maxQueuedBytes >> 16} {
		q, data := newSeededQueue(1), make([]byte, size)
		for range fits + 3 {
			q.push(data, 0, &topology.Link{RTT: time.Second})
		}
		if want := (Counters{QueueFull: 3}); q.counters != want || len(q.packets) != fits {
			t.Errorf("packets of %d bytes: %d queued, %+v, want %d, %+v", size, len(q.packets), q.counters, fits, want)
		}
	}
}
