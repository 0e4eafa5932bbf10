package memory

import (
	"os"
	"runtime/debug"
)

// By default, Go collects when the garbage is as large as the live heap. If dozens of processes slowly gain
// connections, up to half of their memory is then garbage. So a process gets room for only a few seconds of its own
// allocations. A busy process keeps the default.
const (
	garbageSeconds = 5
	minGarbage     = 16 << 20 // bytes
	minGCPercent   = 10
	maxGCPercent   = 100 // Go's default
)

// garbageLimit adjusts the garbage collector to the rate of allocation. The zero value is ready to use.
type garbageLimit struct {
	percent int // the last value that it has set
}

// adjust sets the collector's percentage from two consecutive samples, unless the user has set GOGC.
func (g *garbageLimit) adjust(previous, now allocationSample) {
	if os.Getenv("GOGC") != "" {
		return
	}
	bytesPerSecond := float64(now.totalBytes-previous.totalBytes) / now.takenAt.Sub(previous.takenAt).Seconds()
	if percent := gcPercent(now.liveBytes, bytesPerSecond); percent != g.percent {
		debug.SetGCPercent(percent)
		g.percent = percent
	}
}

// restore gives the collector its default again.
func (g *garbageLimit) restore() {
	if g.percent != 0 {
		debug.SetGCPercent(maxGCPercent)
	}
}

// gcPercent returns the value of GOGC for a live heap and a rate of allocation.
func gcPercent(liveBytes uint64, bytesPerSecond float64) int {
	garbage := max(garbageSeconds*bytesPerSecond, minGarbage)
	percent := 100 * garbage / float64(max(liveBytes, 1))
	return int(min(max(percent, minGCPercent), maxGCPercent))
}
