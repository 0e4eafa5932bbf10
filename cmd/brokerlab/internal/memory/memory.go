// Package memory returns the garbage of a burst of connections to the system once the burst is over. Thousands of handshakes leave
// garbage that Go would keep for minutes when nothing more is allocated, and that would look like the cost of idle connections.
// It is for commands, never for libraries, because it collects for the whole process.
package memory

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// How a process tells that a burst is over: nothing much was allocated for a while after much was.
const (
	memoryTick = time.Second
	// A tick is quiet if less than this part of a burst is allocated in it. A scenario's sampling alone allocates megabytes a second.
	quietPart = 16
	// memoryKept is how often large buffers alone are given back at most. Records in bulk pass through a few of them and allocate
	// nothing else, so their ticks are quiet, and what is given back is asked for again at once.
	memoryKept = 30 * time.Second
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

func watch(ctx context.Context, burst Burst) {
	last, returned := allocated(), allocation{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(memoryTick): // a ticker would follow a late tick with a short one, which looks quiet
		}
		now := allocated()
		if now.endsBurst(last, returned, burst) {
			// A second collection frees what the first only moved to the victims of sync.Pool.
			debug.FreeOSMemory()
			debug.FreeOSMemory()
			now = allocated()
			returned = now
		}
		last = now
	}
}

// allocation is how many bytes were ever allocated on the heap at some time: in all, and for objects of up to 32 KB.
type allocation struct {
	at         time.Time
	all, small uint64
}

// endsBurst tells whether memory is to be given back, a tick after last. returned is zero if it never was.
func (a allocation) endsBurst(last, returned allocation, least Burst) bool {
	burst := a.small - returned.small
	if a.at.Sub(returned.at) >= memoryKept {
		burst = a.all - returned.all
	}
	return Burst(a.all-last.all) < least/quietPart && (returned.at.IsZero() || Burst(burst) > least)
}

func allocated() allocation {
	samples := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/allocs-by-size:bytes"}}
	metrics.Read(samples)
	a := allocation{at: time.Now(), all: samples[0].Value.Uint64()}
	sizes := samples[1].Value.Float64Histogram()
	for i, n := range sizes.Counts[:len(sizes.Counts)-1] { // the last has all that are larger
		a.small += n * uint64(sizes.Buckets[i+1]-1)
	}
	return a
}
