package connbench

import (
	"fmt"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/jobs/bench/connbench/internal/raterule"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// This file applies Kafka's rule for creation rates to the run's own connections.

// creationRateDelayedClients finds a step whose pace one creation rate set, although no client timed out.
//
// Example: max.connection.creation.rate=50 admits 500 connections at once, and the next 100 only ten seconds later.
func creationRateDelayedClients(a *analysis) *Verdict {
	if len(a.rates.reached) != 1 {
		return nil
	}
	return a.limitVerdict(a.describeSlowRun(), a.rates.reached[0])
}

// creationRateMayHaveDelayedClients finds a run that two equal rates delayed, or that came close to a rate.
//
// Example: max.connection.creation.rate=50, and a broker that manages 49 handshakes per second.
func creationRateMayHaveDelayedClients(a *analysis) *Verdict {
	if len(a.rates.reached) > 1 {
		return a.undetermined(a.describeSlowRun(), a.rates.reached)
	}
	if len(a.rates.possible) == 0 {
		return nil
	}
	slow := Candidate{Name: string(EndSlow), Why: a.bottleneck(len(a.steps) - 1)}
	return a.undetermined(a.describeSlowRun(), append(slices.Clone(a.rates.possible), slow))
}

func (a *analysis) describeSlowRun() string {
	return fmt.Sprintf("All %s connections were opened, but slowly", number(a.connections))
}

// matchCreationRates returns, for each step, the creation rate that explains at least a tenth of its time, or nil. The
// reached rates are those of the last such step. The possible rates are those that the run came close to.
func matchCreationRates(e *evidence) (m limitMatches, rateOfStep []*LimitValue) {
	const noticeable = 0.1
	rateOfStep = make([]*LimitValue, len(e.steps))
	pacePerTarget := e.settings.rate / float64(len(e.targets))
	for _, t := range e.targets {
		if len(t.limitsNamed(CreationRate)) == 0 {
			continue
		}
		replay := e.broker(t.name).replayCreationRate()
		for i := range e.steps {
			if rates := replay.explains(e.steps[i].connecting, noticeable); len(rates) > 0 {
				m.reached = rates
				rateOfStep[i] = rates[0].Limit
			}
		}
		m.possible = append(m.possible, replay.cameClose(pacePerTarget)...)
	}
	return m, rateOfStep
}

// rateReplay is the result of applying Kafka's rule to a target's connections.
type rateReplay struct {
	// limits are the lowest creation rates. The broker's and the listener's rate count the same connections of a run,
	// so only the lower one can delay them. There are two if both have the same value.
	limits []*LimitValue
	// histories has the acceptor's delays for each possible alignment of the broker's quota windows.
	histories [][]span
	peak      float64 // the highest rate that the rule measured after the first burst
}

// replayCreationRate applies Kafka's rule to the target's connections.
//
// The rule measures from the start of its oldest window, and the fraction of a window that has passed changes each
// delay by up to a whole window. That window began with a connection that the run has not seen, such as a lab's
// readiness check or the verification of the certificate. So the rule is applied once for each of several times at
// which that connection may have come.
func (b *brokerEvidence) replayCreationRate() *rateReplay {
	const alignments = 10
	if len(b.limitsNamed(CreationRate)) == 0 {
		return &rateReplay{}
	}
	lowest := lowestLimit(b.limits.Apply, CreationRate).Value
	isHigher := func(l *LimitValue) bool { return l.Value > lowest }
	replay := &rateReplay{limits: slices.DeleteFunc(b.limitsNamed(CreationRate), isHigher)}
	rule := b.limits.Windows.rule(lowest)
	turns := b.acceptorTurns()
	for i := range alignments {
		delays, peak := applyRule(rule, turns, rule.WindowSize*time.Duration(i)/alignments)
		replay.histories = append(replay.histories, delays)
		replay.peak = max(replay.peak, peak)
	}
	return replay
}

// applyRule returns the delays that the rule imposes on the turns, if one more connection came a lead time before the
// first turn. A delay counts only as far as its client really waited, and not at all if the client waited for less than
// half of it. peak is the highest rate after the first burst.
func applyRule(rule raterule.Rule, turns []span, lead time.Duration) (delays []span, peak float64) {
	meter := rule.NewMeter()
	meter.Record(0, 1)
	for i, turn := range turns {
		perSecond, delay := meter.Record(lead+turn.from.Sub(turns[0].from), 1)
		if delay > 0 && turn.length() >= delay/2 {
			delays = append(delays, span{turn.from, turn.from.Add(min(delay, turn.length()))})
		}
		if float64(i) >= rule.Burst() {
			peak = max(peak, perSecond)
		}
	}
	return delays, peak
}

// acceptorTurns returns, for each connection to the target, the span in which it was next in line. An acceptor takes
// one connection at a time, so a turn begins when the connection has arrived and the previous one was admitted. It ends
// with the admission or the client's timeout.
func (b *brokerEvidence) acceptorTurns() []span {
	var turns []span
	for _, at := range b.setupConnections {
		turns = append(turns, span{at, at})
	}
	for _, c := range b.clients {
		switch {
		case c.Group != b.name: // another listener's acceptor took it
		case wasAdmitted(c.Record):
			turns = append(turns, span{c.Started, admittedAt(c.Record)})
		case c.Outcome == fleet.TimedOut:
			turns = append(turns, span{c.Started, c.Ended})
		}
	}
	slices.SortFunc(turns, func(x, y span) int { return x.to.Compare(y.to) })
	for i := 1; i < len(turns); i++ {
		if previousEnd := turns[i-1].to; turns[i].from.Before(previousEnd) {
			turns[i].from = previousEnd
		}
	}
	return turns
}

// explains returns the limits as candidates if their delays can account for at least a share of a period.
func (r *rateReplay) explains(period span, share float64) []Candidate {
	var longest time.Duration
	for _, delays := range r.histories {
		var sum time.Duration
		for _, delay := range delays {
			sum += delay.overlap(period)
		}
		longest = max(longest, sum)
	}
	if longest == 0 || longest.Seconds() < share*period.length().Seconds() {
		return nil
	}
	return r.candidates("by Kafka's rule it delayed the listener for an estimated %.1f of %.1f s",
		longest.Seconds(), period.length().Seconds())
}

// cameClose returns the limits as candidates if the run came close to them, unless its requested pace is lower. A
// broker that is barely faster than its rate spreads many short delays over the run, which look like its own slowness.
func (r *rateReplay) cameClose(pace float64) []Candidate {
	const closeEnough = 0.9
	limit := r.limits[0]
	if r.peak < closeEnough*limit.Value || isPacedBelow(pace, limit) {
		return nil
	}
	return r.candidates("by Kafka's rule the run reached %.0f connections a second", r.peak)
}

// isPacedBelow reports whether a requested pace is set, and is lower than a rate.
func isPacedBelow(pace float64, rate *LimitValue) bool { return pace > 0 && pace < rate.Value }

func (r *rateReplay) candidates(format string, args ...any) []Candidate {
	candidates := make([]Candidate, len(r.limits))
	for i, l := range r.limits {
		candidates[i] = newCandidate(l, format, args...)
	}
	return candidates
}
