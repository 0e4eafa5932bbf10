package quota

import (
	"math"
	"time"
)

// window is the internal form of a [Window]. Like sizeMs, all timestamps in this file are in milliseconds.
type window struct {
	samples int
	sizeMs  int64
}

// expireAgeMs returns for how many milliseconds a sample lasts after the sample's last event.
func (w window) expireAgeMs() int64 { return int64(w.samples) * w.sizeMs }

// sample holds the values recorded during one interval of window.size.
type sample struct {
	start, last int64
	value       int64 // sum of the recorded values
	events      int64 // number of recorded values
}

// sampledStat is the equivalent of Kafka's SampledStat: a ring of up to window.samples+1 samples, which are allocated
// as needed. The zero value is empty.
type sampledStat struct {
	ring      []sample
	current   int
	nextPurge int64 // no sample expires before this time
}

// record adds value to the current sample, after starting a new sample if the current one has ended.
func (s *sampledStat) record(w window, value, nowMs int64) {
	if len(s.ring) == 0 {
		s.ring = append(s.ring, sample{start: nowMs, last: nowMs})
	}
	if nowMs-s.ring[s.current].start >= w.sizeMs {
		s.advance(w, nowMs)
	}
	current := &s.ring[s.current]
	current.value += value
	current.events++
	current.last = nowMs
}

// advance starts a new sample, which replaces the oldest one if the ring is full.
func (s *sampledStat) advance(w window, nowMs int64) {
	s.current = (s.current + 1) % (w.samples + 1)
	fresh := sample{start: nowMs, last: nowMs}
	if s.current >= len(s.ring) {
		s.ring = append(s.ring, fresh)
	} else {
		s.ring[s.current] = fresh
	}
}

// purge resets the samples whose last event lies before the window. A sample that began before the window and reaches
// into it is kept.
func (s *sampledStat) purge(w window, nowMs int64) {
	if nowMs < s.nextPurge {
		return
	}
	s.nextPurge = nowMs + w.expireAgeMs()
	for i := range s.ring {
		if nowMs-s.ring[i].last >= w.expireAgeMs() {
			s.ring[i] = sample{start: nowMs, last: nowMs}
		}
		s.nextPurge = min(s.nextPurge, s.ring[i].last+w.expireAgeMs())
	}
}

// measure returns the sum of the values and the number of events of the samples in the window, and the start time of
// the oldest of those samples. It modifies nothing, so reading a metric cannot affect throttling.
func (s *sampledStat) measure(w window, nowMs int64) (value, events, oldestStartMs int64) {
	oldestStartMs = nowMs
	for i := range s.ring {
		if current := &s.ring[i]; nowMs-current.last < w.expireAgeMs() {
			value += current.value
			events += current.events
			oldestStartMs = min(oldestStartMs, current.start)
		}
	}
	return value, events, oldestStartMs
}

// rate measures a value per second, like Kafka's org.apache.kafka.common.metrics.stats.Rate.
type rate struct{ sampledStat }

// measure returns the rate per second, and the period in milliseconds over which it was measured. The period starts
// with the oldest sample. As in Kafka, it is padded to at least w.samples-1 whole samples, so that a few early events
// do not look like a high rate.
func (r *rate) measure(w window, nowMs int64) (perSecond float64, elapsedMs int64) {
	value, _, oldestStartMs := r.sampledStat.measure(w, nowMs)
	elapsedMs = nowMs - oldestStartMs
	if wholeSamples, minSamples := elapsedMs/w.sizeMs, int64(w.samples-1); wholeSamples < minSamples {
		elapsedMs += (minSamples - wholeSamples) * w.sizeMs
	}
	elapsedMs = max(elapsedMs, 1)
	return float64(value) / (float64(elapsedMs) / 1000), elapsedMs
}

// throttle records one event and returns how long to wait for the rate to fall back to limit, at most w.size. It
// returns zero if the limit is not exceeded. The event stays recorded either way.
func (r *rate) throttle(w window, limit int, nowMs int64) time.Duration {
	r.record(w, 1, nowMs)
	r.purge(w, nowMs)
	perSecond, elapsedMs := r.measure(w, nowMs)
	bound := float64(limit)
	if perSecond <= bound {
		return 0
	}
	delayMs := float64(w.sizeMs)
	if bound > 0 {
		delayMs = min(delayMs, excessMillis(perSecond, bound, elapsedMs))
	}
	return time.Duration(delayMs) * time.Millisecond
}

// excessMillis returns Kafka's throttle time, in milliseconds: how much longer the measured period must become, without
// new events, for the rate to fall to the bound. The elapsed parameter is that period, in milliseconds.
func excessMillis(perSecond, bound float64, elapsedMs int64) float64 {
	return math.Floor((perSecond-bound)/bound*float64(elapsedMs) + 0.5) // rounds like Java's Math.round
}

// unrecord undoes one event by recording -1. The event may be in an earlier sample, so a sample's value can become
// negative.
func (r *rate) unrecord(w window, nowMs int64) { r.record(w, -1, nowMs) }

// average is the equivalent of Kafka's Avg, over the default metrics window of two 30-second samples.
type average struct{ sampledStat }

// averageWindow returns Kafka's default metrics window: two samples of 30 seconds.
func averageWindow() window { return window{samples: 2, sizeMs: 30_000} }

func (a *average) record(d time.Duration, nowMs int64) {
	a.sampledStat.record(averageWindow(), d.Milliseconds(), nowMs)
}

// measure returns the average in milliseconds, or NaN if nothing was recorded within the window.
func (a *average) measure(nowMs int64) float64 {
	value, events, _ := a.sampledStat.measure(averageWindow(), nowMs)
	if events == 0 {
		return math.NaN()
	}
	return float64(value) / float64(events)
}
