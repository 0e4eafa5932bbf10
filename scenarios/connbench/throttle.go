package connbench

import (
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

// markRates names a creation rate as the bottleneck of each step that it held for at least a tenth of its time. It returns the rates
// that held the last such step.
func (r *run) markRates(records []fleet.Record) causes {
	const noticeable = 0.1
	var c causes
	for k := range r.o.Targets {
		e := r.evidence(&r.o.Targets[k], records)
		for i := range r.result.Steps {
			if held := e.rates(span{r.batches[i].begin, r.batches[i].end}, noticeable); len(held) > 0 {
				c.reached = held
				r.result.Steps[i].Bottleneck = "the creation rate " + held[0].Limit.String()
			}
		}
	}
	return c
}

// rates are the creation rates that held connections for at least a share of a period. The broker's and the listener's rate count
// the same connections of a run, so only the lowest can hold them; there are two if both have that value.
func (e *evidence) rates(during span, share float64) []Candidate {
	set := e.set(CreationRate)
	if len(set) == 0 {
		return nil
	}
	lowest := set[0].Value
	for _, l := range set {
		lowest = min(lowest, l.Value)
	}
	held := time.Duration(0)
	for _, delay := range e.delays(lowest) {
		held += delay.overlap(during)
	}
	if held == 0 || held.Seconds() < share*during.length().Seconds() {
		return nil
	}
	var all []Candidate
	for _, l := range set {
		if l.Value == lowest {
			all = append(all, candidate(l, "by Kafka's rule it delayed the listener for an estimated %.1f of %.1f s", held.Seconds(), during.length().Seconds()))
		}
	}
	return all
}

// delays replays the run's connections through Kafka's rule for a rate. A listener takes one connection at a time, so each is counted
// when it has arrived and the previous one was admitted. A delay is returned only as far as the client really waited.
func (e *evidence) delays(rate float64) []span {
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
	rule := &sampledRate{w: e.limits.Windows}
	var delays []span
	for i, w := range waits {
		if i > 0 && w.from.Before(waits[i-1].to) {
			w.from = waits[i-1].to
		}
		measured, over := rule.record(w.from.Sub(waits[0].from), 1)
		if d := min(rule.delay(measured, rate, over), w.length()); d > 0 {
			delays = append(delays, span{w.from, w.from.Add(d)})
		}
	}
	return delays
}
