package memory

import (
	"runtime"
	"testing"
)

func TestSmallObjectsAreReleasedAfterAQuietTickAndLargeBuffersLater(t *testing.T) {
	for size, atOnce := range map[int]bool{1 << 10: true, 8 << 20: false} {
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
