package quota

import (
	"math"
	"time"
)

// window is the internal form of a [Window]. size, like all timestamps in this file, is in milliseconds.
type window struct {
	samples int
	size    int64
}

// expireAge returns how long after its last event a sample expires.
func (w window) expireAge() int64 { return int64(w.samples) * w.size }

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
func (s *sampledStat) record(w window, value, now int64) {
	if len(s.ring) == 0 {
		s.ring = append(s.ring, sample{start: now, last: now})
	}
	if now-s.ring[s.current].start >= w.size {
		s.advance(w, now)
	}
	current := &s.ring[s.current]
	current.value += value
	current.events++
	current.last = now
}

// advance starts a new sample, which replaces the oldest one if the ring is full.
func (s *sampledStat) advance(w window, now int64) {
	s.current = (s.current + 1) % (w.samples + 1)
	fresh := sample{start: now, last: now}
	if s.current >= len(s.ring) {
		s.ring = append(s.ring, fresh)
	} else {
		s.ring[s.current] = fresh
	}
}

// purge resets the samples whose last event lies before the window. A sample that began before the window and reaches
// into it is kept.
func (s *sampledStat) purge(w window, now int64) {
	if now < s.nextPurge {
		return
	}
	s.nextPurge = now + w.expireAge()
	for i := range s.ring {
		if now-s.ring[i].last >= w.expireAge() {
			s.ring[i] = sample{start: now, last: now}
		}
		s.nextPurge = min(s.nextPurge, s.ring[i].last+w.expireAge())
	}
}

// measure returns the sum of the values and the number of events of the samples in the window, and the start time of
// the oldest of those samples. It modifies nothing, so reading a metric cannot affect throttling.
func (s *sampledStat) measure(w window, now int64) (value, events, oldest int64) {
	oldest = now
	for i := range s.ring {
		if c := &s.ring[i]; now-c.last < w.expireAge() {
			value += c.value
			events += c.events
			oldest = min(oldest, c.start)
		}
	}
	return value, events, oldest
}

// rate measures a value per second, like Kafka's org.apache.kafka.common.metrics.stats.Rate.
type rate struct{ sampledStat }

// measure returns the rate per second, and the period in milliseconds over which it was measured. The period starts
// with the oldest sample. As in Kafka, it is padded to at least w.samples-1 whole samples, so that a few early events
// do not look like a high rate.
func (r *rate) measure(w window, now int64) (perSecond float64, elapsed int64) {
	value, _, oldest := r.sampledStat.measure(w, now)
	elapsed = now - oldest
	if wholeSamples, minSamples := elapsed/w.size, int64(w.samples-1); wholeSamples < minSamples {
		elapsed += (minSamples - wholeSamples) * w.size
	}
	elapsed = max(elapsed, 1)
	return float64(value) / (float64(elapsed) / 1000), elapsed
}

// throttle records one event and returns how long to wait for the rate to fall back to limit, at most w.size. It
// returns zero if the limit is not exceeded. The event stays recorded either way.
func (r *rate) throttle(w window, limit int, now int64) time.Duration {
	r.record(w, 1, now)
	r.purge(w, now)
	perSecond, elapsed := r.measure(w, now)
	bound := float64(limit)
	if perSecond <= bound {
		return 0
	}
	delay := float64(w.size)
	if bound > 0 {
		delay = min(delay, excessMillis(perSecond, bound, elapsed))
	}
	return time.Duration(delay) * time.Millisecond
}

// excessMillis returns Kafka's throttle time, in milliseconds: how much longer the measured period must become, without
// new events, for the rate to fall to the bound. The elapsed parameter is that period, in milliseconds.
func excessMillis(perSecond, bound float64, elapsed int64) float64 {
	return math.Floor((perSecond-bound)/bound*float64(elapsed) + 0.5)
}

// unrecord undoes one event by recording -1. The event may be in an earlier sample, so a sample's value can become
// negative.
func (r *rate) unrecord(w window, now int64) { r.record(w, -1, now) }

// average is the equivalent of Kafka's Avg, over the default metrics window of two 30-second samples.
type average struct{ sampledStat }

func averageWindow() window { return window{samples: 2, size: 30_000} }

func (a *average) record(d time.Duration, now int64) {
	a.sampledStat.record(averageWindow(), d.Milliseconds(), now)
}

// measure returns the average in milliseconds, or NaN if nothing was recorded within the window.
func (a *average) measure(now int64) float64 {
	value, events, _ := a.sampledStat.measure(averageWindow(), now)
	if events == 0 {
		return math.NaN()
	}
	return float64(value) / float64(events)
}
