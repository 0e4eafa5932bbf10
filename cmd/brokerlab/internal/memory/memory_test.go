package memory

import (
	"runtime"
	"testing"
	"time"
)

func TestSmallObjectsAreReleasedAfterAQuietTickAndLargeBuffersLater(t *testing.T) {
	for size, atOnce := range map[int]bool{1 << 10: true, 8 << 20: false} {
		runtime.GC() // so that the live heap has nothing of the other size
		returned := sampleAllocation()
		for range 2 * int(Server) / size {
			runtime.KeepAlive(make([]byte, size))
		}
		busy := sampleAllocation()
		if busy.endsBurst(returned, returned, Server) {
			t.Errorf("objects of %d bytes are given back in the middle of their burst", size)
		}
		quiet := busy
		quiet.takenAt = returned.takenAt.Add(2 * tickInterval)
		if got := quiet.endsBurst(busy, returned, Server); got != atOnce {
			t.Errorf("objects of %d bytes are given back after a quiet tick: %t, want %t", size, got, atOnce)
		}
		if quiet.takenAt = returned.takenAt.Add(largeBufferInterval); !quiet.endsBurst(busy, returned, Server) {
			t.Errorf("objects of %d bytes are kept for more than %s", size, largeBufferInterval)
		}
	}
}

func TestALargeHeapIsReleasedOnlyAfterABurstOfItsSize(t *testing.T) {
	released := allocationSample{takenAt: time.Now(), liveBytes: 80 << 20}
	for allocated, want := range map[uint64]bool{20 << 20: false, 90 << 20: true} {
		quiet := allocationSample{takenAt: time.Now(), totalBytes: allocated, smallObjectBytes: allocated}
		quiet.liveBytes = released.liveBytes
		if got := quiet.endsBurst(quiet, released, Server); got != want {
			t.Errorf("endsBurst after %d bytes = %t, want %t", allocated, got, want)
		}
	}
}
