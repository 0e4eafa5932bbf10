package verdict

import (
	"math"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// This file decides what a passed condition says about harm to one group.

// progress is how far a group had got when the step's conditions were first judged. An assert that waits for evidence
// extends the step, which must not change what the other conditions say.
type progress struct {
	dueRequests int
	heldByRate  int  // the clients that its rate had not started
	isStarting  bool // its rate still held clients back, and none of the others was kept out
}

// EndWait records the progress of the groups when the step's "until" or "for" has ended.
func (l *Ledger) EndWait() {
	l.waitEnd = time.Now()
	for _, g := range l.Groups() {
		p := progress{dueRequests: g.dueRequests()}
		if g.flight.isRamping {
			p.heldByRate = g.NotDue
			p.isStarting = g.overdue() == 0
		}
		l.progress[g.Spec.Name] = p
	}
}

// extendRamps counts the clients that a rate has started during an assert, if that has waited for the whole group.
func (l *Ledger) extendRamps() {
	for _, g := range l.Groups() {
		hasAllResponses := g.Requests && g.answers.complete
		if g.progress.heldByRate > 0 && (hasAllResponses || g.fillsBrokersInTurn()) {
			g.progress.heldByRate = g.NotDue
			l.progress[g.Spec.Name] = g.progress
		}
	}
}

// expectsHarm reports whether a condition would be false if all of a group's clients were served, whatever happens to
// the other groups. NAME.denied: "> 0" is an example. Dropped connections and timeouts do not count: they pass as soon
// as an action takes effect, whatever follows.
func (all Groups) expectsHarm(c *topology.Check, g *Group) bool {
	if g.reachesWhileStarting(c) {
		return false
	}
	others := 0.0 // the clients of the other groups that the condition covers
	for _, other := range all {
		if other != g && other.isMeasuredBy(c) && !other.stopped {
			others += float64(other.Spec.Count)
		}
	}
	var low, high float64 // the values that the metric can have if g is served
	switch c.Metric.Family {
	case condition.Waiting, condition.Refused, condition.Failed, condition.Errors, condition.Denied, condition.Throttled:
		if others > 0 {
			high = math.Inf(1)
		}
	case condition.Records, condition.Responses:
		low = float64(all.leastIfServed(&c.Metric, g))
		high = math.Inf(1)
	case condition.Connected, condition.Working:
		low = float64(g.Spec.Count)
		high = low + others
		if c.Metric.Unit == condition.Share {
			low = condition.Whole * low / high
			high = condition.Whole
		}
	default:
		return false
	}
	return c.Check(condition.Between(low, high, "")).Outcome == outcome.Failed
}

// reachesWhileStarting reports whether a condition is on a number of served clients that was read while the group
// was starting.
//
// Example: until: {connected: 3} for six clients with rate: 2. It says nothing about the other three.
func (g *Group) reachesWhileStarting(c *topology.Check) bool {
	return c.Metric.Has(condition.CountsServed) && g.progress.isStarting && !c.HoldsAtZero()
}

// endsStepByTraffic reports whether the step waits for a number of records or responses that the group adds to.
//
// Example: until: {records: 100}. A served group would have ended the step sooner, at the same count.
func (g *Group) endsStepByTraffic() bool {
	return slices.ContainsFunc(g.until, func(c topology.Check) bool {
		return c.Metric.Has(condition.CountsTraffic) && g.isMeasuredBy(&c) && !c.HoldsAtZero()
	})
}

// dueRequests returns how many requests of the group have been due in the step.
func (g *Group) dueRequests() int {
	due, _ := g.counterTotal(&condition.Metric{Family: condition.Responses})
	return max(due, g.dueOperations())
}

// leastIfServed returns how many records or responses a group would have had at least in the step, without harm.
func (all Groups) leastIfServed(m *condition.Metric, g *Group) int {
	readsRecords := m.Is(condition.Records) && g.behaves(fleet.Consume)
	if !readsRecords {
		oneIfDue := min(g.dueRequests(), 1)
		if g.endsStepByTraffic() {
			return oneIfDue
		}
		return max(g.progress.dueRequests, oneIfDue)
	}
	if slices.ContainsFunc(all, func(other *Group) bool { return other.feeds(g) }) {
		return 1
	}
	return 0
}

// anyExpects reports whether a condition on a metric with a trait expects harm to a running group.
func (all Groups) anyExpects(passed []topology.Check, trait condition.Traits, g *Group) bool {
	return !g.stopped && slices.ContainsFunc(passed, func(c topology.Check) bool {
		return c.Metric.Has(trait) && g.isMeasuredBy(&c) && all.expectsHarm(&c, g)
	})
}

// countsDrops reports whether a passed condition has counted dropped connections, and covers the group, which has some.
func (g *Group) countsDrops(c *topology.Check, passed *CheckResult) bool {
	isOnDrops := c.Metric.Is(condition.Dropped) && g.isMeasuredBy(c)
	hasCounted := passed.Value != nil && *passed.Value > 0
	return isOnDrops && hasCounted && g.Counts[fleet.CountDropped] > 0
}

// toleratedEvents returns how many events a passed upper bound has counted, if it would be false with all of a group's
// requests among them. errors: "< 1%" is an example. errors: "< 100000" for 75 requests says nothing about them.
func (all Groups) toleratedEvents(c *topology.Check, passed *CheckResult, g *Group) int {
	perEvent := 1.0 // in the condition's unit
	if c.Metric.Unit == condition.Share {
		total := 0
		for _, other := range all.coveredBy(c) {
			n, _ := other.counterTotal(&c.Metric)
			total += n
		}
		perEvent = condition.Whole / float64(max(total, 1))
	}
	requests, _ := g.counterTotal(&c.Metric)
	if passed.Value == nil || c.Check(condition.AtLeast(float64(requests)*perEvent, "")).Outcome != outcome.Failed {
		return 0
	}
	return int(math.Round(*passed.Value / perEvent))
}
