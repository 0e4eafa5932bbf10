package connbench

import (
	"cmp"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// span is a period of time.
type span struct{ from, to time.Time }

func (s span) length() time.Duration { return s.to.Sub(s.from) }

// overlap is how much of s lies within other.
func (s span) overlap(other span) time.Duration {
	return max(0, min(s.length(), other.length(), s.to.Sub(other.from), other.to.Sub(s.from)))
}

// markRates names a creation rate as the bottleneck of each step that it held for at least a tenth of its time. It returns as reached
// the rates that held the last such step, and as possible those that the run came close to.
func (r *run) markRates(records []fleet.Record) causes {
	const noticeable = 0.1
	var c causes
	for k := range r.o.Targets {
		t := r.evidence(&r.o.Targets[k], records).replay()
		for i := range r.result.Steps {
			if held := t.held(span{r.batches[i].begin, r.batches[i].end}, noticeable); len(held) > 0 {
				c.reached = held
				r.result.Steps[i].Bottleneck = "the creation rate " + held[0].Limit.String()
			}
		}
		c.possible = append(c.possible, t.near(r.o.Rate/float64(len(r.o.Targets)))...)
	}
	return c
}

// throttling is what Kafka's rule for creation rates makes of a run's connections.
type throttling struct {
	// limits are the lowest creation rates. The broker's and the listener's rate count the same connections of a run, so only the
	// lower can hold them; there are two if both have that value.
	limits []*LimitValue
	delays []span
	peak   float64 // the highest rate that the rule measured once the run had more connections than a burst
}

// held returns the limits if they delayed connections for at least a share of a period.
func (t *throttling) held(during span, share float64) []Candidate {
	held := time.Duration(0)
	for _, delay := range t.delays {
		held += delay.overlap(during)
	}
	if held == 0 || held.Seconds() < share*during.length().Seconds() {
		return nil
	}
	return t.candidates("by Kafka's rule it delayed the listener for an estimated %.1f of %.1f s", held.Seconds(), during.length().Seconds())
}

// near returns the limits if the run came close to them, unless the pace that it was given is lower. A broker that is barely faster
// than its rate spreads many short delays over the run, and they cannot be told from its own slowness.
func (t *throttling) near(pace float64) []Candidate {
	const closeEnough = 0.9
	if len(t.limits) == 0 || t.peak < closeEnough*t.limits[0].Value || pace > 0 && pace < t.limits[0].Value {
		return nil
	}
	return t.candidates("by Kafka's rule the run reached %.0f connections a second", t.peak)
}

func (t *throttling) candidates(format string, args ...any) []Candidate {
	all := make([]Candidate, len(t.limits))
	for i, l := range t.limits {
		all[i] = candidate(l, format, args...)
	}
	return all
}

// replay puts the run's connections through Kafka's rule. A listener takes one connection at a time, so each is counted when it has
// arrived and the previous one was admitted. A delay counts only as far as the client really waited.
func (e *evidence) replay() *throttling {
	set := e.set(CreationRate)
	if len(set) == 0 {
		return &throttling{}
	}
	rate := slices.MinFunc(set, func(a, b *LimitValue) int { return cmp.Compare(a.Value, b.Value) }).Value
	t := &throttling{limits: slices.DeleteFunc(set, func(l *LimitValue) bool { return l.Value != rate })}
	rule := &sampledRate{w: e.limits.Windows}
	waits := e.waits()
	for i, w := range waits {
		if i > 0 && w.from.Before(waits[i-1].to) {
			w.from = waits[i-1].to
		}
		measured, over := rule.record(w.from.Sub(waits[0].from), 1)
		if d := min(rule.delay(measured, rate, over), w.length()); d > 0 {
			t.delays = append(t.delays, span{w.from, w.from.Add(d)})
		}
		if float64(i) >= rule.w.burst(rate) {
			t.peak = max(t.peak, measured)
		}
	}
	return t
}

// waits are the times from each connection's start to its admission or timeout, in the order of their ends.
func (e *evidence) waits() []span {
	waits := make([]span, 0, len(e.records)+len(e.setup))
	for _, at := range e.setup {
		waits = append(waits, span{at, at})
	}
	for i := range e.records {
		rec := &e.records[i]
		if at := admittedAt(rec); !at.IsZero() {
			waits = append(waits, span{rec.Started, at})
		} else if rec.Outcome == fleet.TimedOut {
			waits = append(waits, span{rec.Started, rec.Ended})
		}
	}
	slices.SortFunc(waits, func(a, b span) int { return a.to.Compare(b.to) })
	return waits
}
