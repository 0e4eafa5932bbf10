// Package memory returns unused memory to the operating system after a burst of connections. Thousands of handshakes
// leave garbage that Go would keep for minutes if nothing more is allocated, and that would look like the cost of idle
// connections. It also limits the garbage of a process that allocates slowly. Only commands may use it, not libraries,
// because it controls the garbage collector of the whole process.
package memory

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// A burst is over when a period of heavy allocation is followed by a quiet tick, in which little is allocated.
const (
	tickInterval = time.Second
	// A tick is quiet if it allocates less than the burst size divided by quietDivisor. The threshold cannot be near
	// zero, because a scenario's sampling alone allocates megabytes per second.
	quietDivisor = 16
	// largeBufferInterval is the minimum time between two releases that are caused by large buffers alone. Bulk record
	// traffic passes through a few large buffers and allocates nothing else, so its ticks look quiet, and released
	// memory would be needed again immediately.
	largeBufferInterval = 30 * time.Second
)

// Burst is how many bytes must have been allocated before memory is returned again.
type Burst uint64

const (
	// Server is the burst of a broker or an engine.
	Server Burst = 16 << 20
	// Clients is the burst of a load generator, about 2,500 TLS handshakes. It is larger so that steady requests, whose latency
	// the generator measures, rarely cause a collection.
	Clients Burst = 128 << 20
)

// Watch returns memory after the start of the process and after each burst, until ctx ends or stop is called.
func Watch(ctx context.Context, burst Burst) (stop func()) {
	ctx, stop = context.WithCancel(ctx)
	go watch(ctx, burst)
	return stop
}

// watch samples the heap allocation once per [tickInterval] until ctx ends, and releases unused memory to the operating
// system whenever a burst has ended. burst is the number of allocated bytes that counts as a burst.
func watch(ctx context.Context, burst Burst) {
	previous := sampleAllocation()
	var lastRelease allocationSample
	var garbage garbageLimit
	defer garbage.restore()
	for {
		select {
		case <-ctx.Done():
			return
		// not a time.Ticker: after a late tick its next interval is short, and would look quiet
		case <-time.After(tickInterval):
		}
		now := sampleAllocation()
		garbage.adjust(previous, now)
		if now.endsBurst(previous, lastRelease, burst) {
			// Collect twice. The first collection only moves the contents of each sync.Pool to its victim cache, and
			// the second frees them.
			debug.FreeOSMemory()
			debug.FreeOSMemory()
			now = sampleAllocation()
			lastRelease = now
		}
		previous = now
	}
}

// allocationSample holds the cumulative bytes allocated on the heap at one time: in total, and for objects of up to 32
// KB.
type allocationSample struct {
	takenAt                      time.Time
	totalBytes, smallObjectBytes uint64
	liveBytes                    uint64 // the live heap at the last collection
}

// endsBurst reports whether memory should be released now: little was allocated since the previous sample, and more
// than minBurst since lastRelease. Large objects count towards the burst only once [largeBufferInterval] has passed. If
// lastRelease is the zero value, there was no release yet, and a quiet tick is enough.
func (a allocationSample) endsBurst(previous, lastRelease allocationSample, minBurst Burst) bool {
	sinceRelease := a.smallObjectBytes - lastRelease.smallObjectBytes
	if a.takenAt.Sub(lastRelease.takenAt) >= largeBufferInterval {
		sinceRelease = a.totalBytes - lastRelease.totalBytes
	}
	isQuiet := Burst(a.totalBytes-previous.totalBytes) < minBurst/quietDivisor
	// A release costs two passes over the live heap, so a large heap needs a large burst.
	isWorthIt := sinceRelease > max(uint64(minBurst), min(lastRelease.liveBytes, a.liveBytes))
	return isQuiet && (lastRelease.takenAt.IsZero() || isWorthIt)
}

// sampleAllocation reads the runtime's cumulative allocation counters. It computes the bytes of small objects from the
// histogram of allocation sizes.
func sampleAllocation() allocationSample {
	samples := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/allocs-by-size:bytes"}, {Name: "/gc/heap/live:bytes"},
	}
	metrics.Read(samples)
	a := allocationSample{takenAt: time.Now(), totalBytes: samples[0].Value.Uint64()}
	a.liveBytes = samples[2].Value.Uint64()
	sizes := samples[1].Value.Float64Histogram()
	for i, n := range sizes.Counts[:len(sizes.Counts)-1] { // skip the last bucket, which counts the objects above 32 KB
		objectSize := uint64(sizes.Buckets[i+1] - 1) // a bucket's upper bound is exclusive
		a.smallObjectBytes += n * objectSize
	}
	return a
}
