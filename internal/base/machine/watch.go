package machine

import (
	"slices"
	"sync"
	"time"
)

// Watch takes a [Sample] every second in a background goroutine. It is safe for concurrent use, and can be asked both
// while it runs and afterwards.
type Watch struct {
	stop chan struct{}

	mu      sync.Mutex // guards the following fields
	samples []Sample
	stopped bool
}

// StartWatch starts sampling. Call [Watch.Stop] to end it.
func StartWatch() *Watch {
	w := &Watch{samples: []Sample{ReadSample()}, stop: make(chan struct{})}
	go func() {
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				w.mu.Lock()
				w.sampleLocked()
				w.mu.Unlock()
			case <-w.stop:
				return
			}
		}
	}()
	return w
}

func (w *Watch) sampleLocked() {
	if !w.stopped {
		w.samples = append(w.samples, ReadSample())
	}
}

// Stop takes a last sample and ends the sampling. Further calls do nothing.
func (w *Watch) Stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopped {
		return
	}
	w.sampleLocked()
	w.stopped = true
	close(w.stop)
}

// Between returns the load between the two samples that enclose an interval most closely, as far as the watch ran.
func (w *Watch) Between(from, until time.Time) Load {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.samples[len(w.samples)-1].at.Before(until) {
		w.sampleLocked()
	}
	compare := func(s Sample, t time.Time) int { return s.at.Compare(t) }
	first, exact := slices.BinarySearchFunc(w.samples, from, compare)
	if !exact {
		first = max(first-1, 0)
	}
	last, _ := slices.BinarySearchFunc(w.samples, until, compare)
	last = min(last, len(w.samples)-1)
	return w.samples[last].Since(w.samples[first])
}

// Shortage returns the shortage of CPU time over the whole watch, or else that of its first saturated second, or nil.
// Any burst of work fills the CPUs for a moment, so only a quota counts in a watch of less than a second. Call Shortage
// after [Watch.Stop].
func (w *Watch) Shortage() *Shortage {
	w.mu.Lock()
	defer w.mu.Unlock()
	first := w.samples[0]
	last := w.samples[len(w.samples)-1]
	whole := last.Since(first)
	if last.at.Sub(first.at) < time.Second {
		whole.BusyCores = 0
	}
	shortage := whole.Shortage()
	for i := 1; shortage == nil && i < len(w.samples); i++ {
		if w.samples[i].at.Sub(w.samples[i-1].at) > fullSecond {
			shortage = w.samples[i].Since(w.samples[i-1]).Shortage()
		}
	}
	return shortage
}

// fullSecond is the shortest interval between two ticks, one of which may be late.
const fullSecond = 900 * time.Millisecond

// Before returns the load that preceded a moment, such as a failure. That is the load of the last ten seconds if the
// CPUs were saturated in them, and otherwise the load since the start of the watch.
func (w *Watch) Before(moment time.Time) Load {
	if recent := w.Between(moment.Add(-10*time.Second), moment); recent.Saturated() {
		return recent
	}
	return w.Between(time.Time{}, moment)
}
