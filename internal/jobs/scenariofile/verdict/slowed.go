package verdict

import (
	"math"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// This file is the mirror image of late.go. It decides whether a condition may hold only because a lack of CPU time
// slowed the lab. The runner says which groups a rate, a cut or a crash has harmed.

// maxNormalWait is the longest wait of a client that is merely under way. Some client always is, in a ramp or a churn.
const maxNormalWait = time.Second

// clientsDelayedByCPU returns how many clients of the group a faster machine could have served by now.
func (g *Group) clientsDelayedByCPU(w CPUWait) int {
	waitsLong := g.isDelayedByCPU(w) && g.longestWait() >= maxNormalWait
	ranOutOfTime := !w.EndedByUntil && w.Elapsed >= maxNormalWait
	startsSlowly := g.awaitingTurn() > 0 && w.IsSevere() && ranOutOfTime
	if (waitsLong || startsSlowly) && !g.wasRejected(w) {
		return g.unserved()
	}
	return 0
}

// MayHoldBySlowness reports whether a passed condition could have been false without the wait for CPUs. The groups
// named in faulted would be unserved on any machine.
//
// Example: connected: <= 150 for 200 TLS clients, of which 130 are still in their handshake under a CPU quota.
func (all Groups) MayHoldBySlowness(
	c *topology.Check, passed *CheckResult, w CPUWait, full []FullLimit, faulted []string,
) bool {
	if passed.Value == nil || c.Metric.Prefix == condition.ProgramPrefix {
		return false
	}
	covered := all.coveredBy(c)
	unharmed := covered.Where(func(g *Group) bool { return !slices.Contains(faulted, g.Spec.Name) })
	if len(unharmed) == 0 && len(covered) > 0 {
		return false
	}
	b := all.backlogOf(unharmed, func(g *Group) int { return g.clientsDelayedByCPU(w) }, full)
	b.groups = covered
	b.keptOut += len(covered) - len(unharmed) // at least one client of each
	return c.Check(b.withoutCPUWait(&c.Metric, *passed.Value, w)).Outcome != outcome.Passed
}

// IsOfOtherGroups reports whether a condition is on clients, and covers none of the named groups. c may be nil.
func (all Groups) IsOfOtherGroups(c *topology.Check, names []string) bool {
	if c == nil || c.Metric.Prefix != condition.GroupPrefix {
		return false
	}
	return !slices.ContainsFunc(all.coveredBy(c), func(g *Group) bool { return slices.Contains(names, g.Spec.Name) })
}

// withoutCPUWait returns the values that the metric of a passed condition could have had on a faster machine.
func (b backlog) withoutCPUWait(m *condition.Metric, observed float64, w CPUWait) condition.Observation {
	if value, isGauge := b.onceAdmitted(m, observed); isGauge {
		return condition.Between(min(observed, value), max(observed, value), "")
	}
	low := observed
	high := observed
	isPending := b.admitted > 0
	// A busy machine is no reason to doubt clients that have all been served. A quota that ran out is.
	isMostlyThrottled := w.isMostlyThrottled() && !slices.ContainsFunc(b.groups, func(g *Group) bool { return g.wasRejected(w) })
	waitsForCPU := (isPending || isMostlyThrottled) && b.keptOut == 0
	switch {
	case m.IsLatency():
		if waitsForCPU {
			low = b.groups.latencyWithoutCPUWait(observed, w)
		}
	case m.Is(condition.Timeouts, condition.KernelOverflows):
		if waitsForCPU {
			low = 0
		}
	case m.Has(condition.CountsTraffic):
		sends := slices.ContainsFunc(b.groups, func(g *Group) bool { return g.Requests && g.Connected > 0 })
		if isPending || isMostlyThrottled && sends {
			high = math.Inf(1)
		}
	case isPending && (m.Counter || m.Unit == condition.Bytes):
		high = math.Inf(1)
		if waitsForCPU && b.groups.countsOnlyWaits(m) {
			low = 0
		}
	}
	if m.Unit == condition.Share {
		high = min(high, condition.Whole)
	}
	return condition.Between(low, high, "")
}
