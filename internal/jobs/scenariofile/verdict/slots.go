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

// This file decides how many waiting clients a full limit keeps out. An unfinished handshake holds a slot too, so a
// slow machine can fill a limit that all clients fit into.

// FullLimit is a limit on open connections that has no free slot.
type FullLimit struct {
	Slots  int      // that the groups hold, on all brokers
	Groups []string // whose connections count against it
}

// established returns how many connections of the group have completed their setup.
func (g *Group) established() int { return max(g.Connected, g.Open-g.Opening) }

// fillsBrokersInTurn reports whether the clients that have not started may be for brokers that no client has tried.
func (g *Group) fillsBrokersInTurn() bool { return g.Spec.ByBroker && len(g.Spec.To) > 1 }

// awaitingTurn returns how many clients have not started because the group's parallel holds them back.
func (g *Group) awaitingTurn() int {
	followsRate := g.Spec.Rate > 0 && g.Waiting < g.Spec.Parallel
	if g.Spec.Parallel == 0 || followsRate {
		return 0
	}
	return g.NotDue
}

// unserved returns how many clients wait for service or for their turn, or have given up after a timeout.
func (g *Group) unserved() int {
	switch {
	case g.stopped, g.stalls():
		return 0
	case g.Spec.App != nil:
		return max(g.NotWorking(), g.Waiting) + g.awaitingTurn()
	}
	return g.Waiting + g.awaitingTurn() + min(g.GaveUp, g.Counts[fleet.CountTimeouts])
}

// coveredBy returns the groups that can change the metric of a condition.
func (all Groups) coveredBy(c *topology.Check) Groups {
	isOfClients := c.Metric.Prefix == condition.GroupPrefix
	return slices.DeleteFunc(slices.Clone(all), func(g *Group) bool {
		return isOfClients && !plan.Covers(c, g.Spec.Name)
	})
}

// LimitsExplain reports whether a failed condition would also fail if the full limits had only finished connections.
//
// Example: max.connections=250 explains a failure of connected: 300, but not of connected: >= 240.
func (all Groups) LimitsExplain(c *topology.Check, failed *CheckResult, full []FullLimit) bool {
	if len(full) == 0 {
		return false
	}
	if c == nil || failed.Value == nil {
		return true
	}
	b := all.backlogOf(all.coveredBy(c), (*Group).unserved, full)
	observed := *failed.Value
	value, isGauge := b.onceAdmitted(&c.Metric, observed)
	if !isGauge {
		return b.keptOut > 0
	}
	reachable := condition.Between(min(observed, value), max(observed, value), "")
	return c.Check(reachable).Outcome == outcome.Failed
}

// backlog is the clients that have not been served yet, as far as a condition is about them.
type backlog struct {
	groups   Groups
	admitted int // how many of them the full limits have room for
	keptOut  int // the others
}

// backlogOf divides the unserved clients of some groups into those that fit into the full limits, and the others.
func (all Groups) backlogOf(groups Groups, unserved func(*Group) int, full []FullLimit) backlog {
	room := make([]int, len(full))
	for i, limit := range full {
		room[i] = limit.Slots
		for _, g := range all {
			if slices.Contains(limit.Groups, g.Spec.Name) {
				room[i] -= g.established()
			}
		}
	}
	b := backlog{groups: groups}
	for _, g := range groups {
		later := 0 // clients that may be for a broker with room
		if g.fillsBrokersInTurn() {
			later = min(g.awaitingTurn(), unserved(g))
		}
		admitted := unserved(g) - later
		for i, limit := range full {
			if slices.Contains(limit.Groups, g.Spec.Name) {
				admitted = min(admitted, max(room[i], 0))
			}
		}
		for i, limit := range full {
			if slices.Contains(limit.Groups, g.Spec.Name) {
				room[i] -= admitted
			}
		}
		b.admitted += admitted + later
		b.keptOut += unserved(g) - admitted - later
	}
	return b
}

// onceAdmitted returns the value of a gauge of clients or connections after the admission of those that fit. isGauge is
// false for other metrics.
func (b backlog) onceAdmitted(m *condition.Metric, observed float64) (value float64, isGauge bool) {
	var clients, established int
	for _, g := range b.groups {
		established += g.established()
		if !g.stopped {
			clients += g.Spec.Count
		}
	}
	plus := func(n int) float64 {
		if m.Unit != condition.Share || n == 0 {
			return observed + float64(n)
		}
		count := math.Round(observed * float64(clients) / condition.Whole) // so that all clients are exactly 100 %
		return condition.Whole * (count + float64(n)) / float64(clients)
	}
	switch {
	case m.Has(condition.CountsServed):
		return plus(b.admitted), true
	case m.Is(condition.Waiting):
		return max(plus(-b.admitted), 0), true
	case m.Has(condition.CountsConnections):
		hasApps := slices.ContainsFunc(b.groups, func(g *Group) bool { return g.Spec.App != nil })
		if hasApps && b.admitted > 0 && b.keptOut == 0 { // an application opens several connections
			return math.Inf(1), true
		}
		// Some of the admitted are counted already, and the metric may cover only some of the established.
		return min(max(observed, float64(established+b.admitted)), observed+float64(b.admitted)), true
	}
	return 0, false
}
