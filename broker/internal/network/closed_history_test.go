package network

import (
	"testing"
	"unsafe"
)

func TestClosedRingKeepsTheLatestRecordsInOrder(t *testing.T) {
	t.Parallel()
	var r closedRing
	if all, latest, complete := r.after(0); len(all) != 0 || latest != 0 || !complete.IsZero() {
		t.Errorf("after(0) of nothing = %d entries, %d", len(all), latest)
	}
	const more = 10
	for i := range ClosedHistorySize + more {
		r.add(&Closed{index: int32(i)}, func() {})
	}
	for _, test := range []struct{ after, first uint64 }{
		{0, more + 1}, {more, more + 1}, {more + 5, more + 6}, {ClosedHistorySize + more, 0}, {1 << 40, 0},
	} {
		all, latest, complete := r.after(test.after)
		if complete.IsZero() {
			t.Errorf("after(%d) has forgotten nothing, want the time of the oldest", test.after)
		}
		if latest != ClosedHistorySize+more {
			t.Errorf("after(%d) counts %d, want %d", test.after, latest, ClosedHistorySize+more)
		}
		want := 0
		if test.first > 0 {
			want = int(latest - test.first + 1)
		}
		if len(all) != want {
			t.Errorf("after(%d) = %d entries, want %d", test.after, len(all), want)
			continue
		}
		for i := range all {
			if s := test.first + uint64(i); all[i].Sequence != s || all[i].index != int32(s-1) || all[i].At.IsZero() {
				t.Fatalf("after(%d)[%d] = %+v, want sequence %d", test.after, i, all[i], s)
			}
		}
	}
	if len(r.entries) != ClosedHistorySize {
		t.Errorf("the ring has grown to %d", len(r.entries))
	}
}

// A full history of closed connections takes at most 1.5 MiB, not counting its strings.
func TestClosedRingUsesLittleMemory(t *testing.T) {
	t.Parallel()
	if size := unsafe.Sizeof(Closed{}) * ClosedHistorySize; size > 1<<20+1<<19 {
		t.Errorf("the ring takes %d bytes", size)
	}
}
