package verdict

import (
	"math"
	"slices"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// This file has the rule that a client in flight widens each count to a range. A condition is open, and waits, if that
// range could change it.
//
// Example: {connect: [a, z], until: {a.connected: 2}, assert: {broker.connections: "<= 5"}}. With six clients of z in
// flight, the broker's 2 connections are 2 to 8.

// widening is what a group's clients in flight can do to a metric.
type widening struct {
	clients     int     // that can change it
	less, extra float64 // by how much
}

// upBy returns the widening by clients that can each add so much.
func upBy(clients int, each float64) widening {
	if clients == 0 {
		return widening{}
	}
	return widening{clients: clients, extra: float64(clients) * each}
}

// openIfInFlight marks a result as open if clients in flight could change it. A condition that holds becomes
// inconclusive, and one that is false stays so.
func (q *evaluation) openIfInFlight(r CheckResult) CheckResult {
	isFalse := r.Outcome == outcome.Failed
	isTimed := slices.ContainsFunc(q.groups, func(g *Group) bool { return g.isTimed })
	staysFalse := isFalse && (q.isUntil || isTimed)
	if r.Final || staysFalse {
		return r
	}
	var sum widening
	clients := map[*Group]int{}
	for _, g := range q.groups {
		if w := q.wideningBy(g, isFalse); w.clients > 0 {
			clients[g] = w.clients
			sum.clients += w.clients
			sum.less += w.less
			sum.extra += w.extra
		}
	}
	if sum.clients == 0 || !q.Check.Check(q.widened(sum)).IsUnmeasured() {
		return r
	}
	r.Awaits = q.groups.describeFlights(func(g *Group) int { return clients[g] })
	r.HoldsForNow = r.Outcome == outcome.Passed || r.NoEvidence
	if r.HoldsForNow {
		r.LeaveOpen()
	}
	return r
}

// widened returns the values that the metric can have once the clients in flight have an outcome.
func (q *evaluation) widened(w widening) condition.Observation {
	if !q.observed.Measured {
		return *q.observed
	}
	low := max(q.observed.Low-w.less, 0)
	high := q.observed.High + w.extra
	if !q.isShare() {
		return condition.Between(low, high, "")
	}
	total, pending := q.denominator()
	if q.Metric.Counter { // the outcomes of those clients add to the total
		total += max(pending, w.clients)
	}
	percent := func(n float64) float64 { return min(condition.Whole*n/float64(max(total, 1)), condition.Whole) }
	return condition.Between(percent(low), percent(high), "")
}

// awaitedFlight returns the group's clients in flight, as far as a condition may wait for them. hasValue says whether
// the condition holds at a value above 0.
func (g *Group) awaitedFlight(hasValue bool) flight {
	// A rate or a lifetime would go on during the wait, and move the value past the moment that the file is about.
	isChurning := g.Spec.Lifetime > 0 && g.Spec.Lifetime <= g.History.RanFor()+SettleTime
	movesOn := g.flight.isRamping || isChurning && g.isTimed
	if g.isHeldUp || hasValue && movesOn {
		return flight{later: g.flight.later + g.awaitingResponse(g.flight)}
	}
	return g.flight
}

// wideningBy returns how a group widens the metric. isFalse says whether the condition is false without that.
func (q *evaluation) wideningBy(g *Group, isFalse bool) widening {
	hasValue := q.observed.Low > 0 && !isFalse
	f := g.awaitedFlight(hasValue)
	opening := f.arriving() // the clients that may still open connections
	perClient := 1.0
	if g.Spec.App != nil {
		opening = f.total()
		perClient = float64(len(g.brokers) + 2) // and a bootstrap server and a coordinator
	}
	// Waiting lets the other clients add to a counter, so a bound that holds waits only for first outcomes.
	hasBegunToCount := q.Metric.Counter && hasValue
	if hasBegunToCount && g.Spec.App == nil {
		opening = f.queued + min(f.connecting, g.pendingAttempts())
	}

	switch m := &q.Metric; {
	case m.Is(condition.Connected, condition.Waiting):
		return q.wideningOfGauge(g, f, opening)
	case m.Is(condition.Working):
		return upBy(f.connecting, 1)
	case m.Is(condition.KernelServedMax, condition.KernelOverflows, condition.Refused, condition.Failed):
		return upBy(opening, perClient)
	case m.Has(condition.CountsConnections):
		w := upBy(opening, perClient)
		w.less = float64(opening-f.queued) * perClient // a connection counts before its login has failed
		return w
	case m.Has(condition.CountsAttempts):
		if hasBegunToCount && g.Spec.App == nil { // the attempts that are under way have been counted
			opening = max(opening-g.Opening, f.queued)
		}
		return upBy(opening, perClient)
	case m.Is(condition.Dropped, condition.Timeouts):
		if g.Round > SettleTime { // a first request can cause those, but so can a long wait for it
			return upBy(min(opening, f.arriving()), perClient)
		}
		return upBy(min(opening+f.unanswered, f.total()), perClient)
	case m.Is(condition.Connect, condition.Handshake, condition.Admission):
		return upBy(opening, math.Inf(1))
	case m.Is(condition.Request, condition.Delay):
		return upBy(g.awaitingResponse(f), math.Inf(1))
	case m.Is(condition.Errors, condition.Denied):
		if isFalse {
			return upBy(g.awaitingResponse(f), math.Inf(1))
		}
		return upBy(g.awaitingResponse(f)+f.later, math.Inf(1))
	case m.Is(condition.Throttled):
		return upBy(g.awaitingResponse(f), 1)
	case m.Has(condition.CountsTraffic) && !hasBegunToCount: // otherwise it measures the step's length
		return q.wideningOfTraffic(g, f)
	}
	return widening{}
}

// wideningOfGauge returns how a group widens connected or waiting, if so many of its clients may still connect.
func (q *evaluation) wideningOfGauge(g *Group, f flight, opening int) widening {
	admitted := min(opening-f.queued, g.Waiting)
	switch {
	case q.Metric.Is(condition.Waiting) && g.stalls():
		return upBy(f.queued, 1)
	case q.Metric.Is(condition.Waiting):
		return widening{clients: admitted + f.queued, less: float64(admitted), extra: float64(f.queued)}
	case g.stalls():
		return widening{}
	}
	return upBy(admitted+f.queued, 1)
}

// wideningOfTraffic returns how the first responses to a group widen responses or records.
func (q *evaluation) wideningOfTraffic(g *Group, f flight) widening {
	clients := g.awaitingResponse(f)
	switch {
	case !q.Metric.Is(condition.Records), g.behaves(fleet.Produce):
		return upBy(clients, 1)
	case !g.behaves(fleet.Consume):
		return widening{}
	case !g.isHeldUp && q.all.awaitsFirstRecords(g):
		clients = max(clients, g.Connected)
	}
	return upBy(clients, math.Inf(1))
}

// awaitingResponse returns how many of the clients in flight are going to get their first response.
func (g *Group) awaitingResponse(f flight) int {
	switch {
	case len(g.Spec.Push) > 0:
		return f.total()
	case !g.Requests || g.Spec.Acks == "0":
		return 0
	}
	return min(f.connecting, g.Health.Unserved) + f.queued + f.unanswered
}

// awaitsFirstRecords reports whether a consumer group is served, and may not have fetched since the first records of a
// producer in flight.
func (all Groups) awaitsFirstRecords(consumers *Group) bool {
	isServed := func(g *Group) bool {
		return g.Connected > 0 && g.Health.Failing+g.NotWorking() == 0 && g.isAnsweredInTime()
	}
	return isServed(consumers) && slices.ContainsFunc(all, func(g *Group) bool {
		if !g.feeds(consumers) || g.isHeldUp {
			return false
		}
		isRecent := isServed(g) && consumers.readAt.Before(g.flight.responsesDue.Add(consumers.Round))
		return isRecent || g.flight.total() > 0
	})
}

// isCountedBy reports whether the group's connections count in a metric of brokers or of subnets.
func (g *Group) isCountedBy(c *topology.Check) bool {
	if c.Metric.Prefix == condition.SubnetPrefix {
		return slices.ContainsFunc(c.Subnets, func(subnet string) bool { return plan.IsFrom(g.Spec, subnet) })
	}
	if c.Metric.Is(condition.KernelTLS) && !fleet.Protocol(g.Spec.Protocol).TLS() {
		return false
	}
	return c.Prefix == "" || slices.Contains(g.brokers, c.Prefix)
}
