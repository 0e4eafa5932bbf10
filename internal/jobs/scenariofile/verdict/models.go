package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// This file finds the conditions that a model cannot decide, although its library could.

// unmodelled returns the groups whose models cannot predict a metric, and the reason for the first such group in all.
func (all Groups) unmodelled(m *condition.Metric) (groups []string, why string) {
	for _, g := range slices.Backward(all) {
		if reason := g.unmodelled(m); reason != "" {
			groups = append(groups, g.Spec.Name)
			why = fmt.Sprintf("group %s: %s", g.Spec.Name, reason)
		}
	}
	return groups, why
}

// unmodelled returns why a metric of the group's models says nothing about their library, or "".
func (g *Group) unmodelled(m *condition.Metric) string {
	runsModels := g.Spec.App != nil && !g.isReal() && !g.stopped
	isHeldBack := g.exceedsRate && g.Counts[fleet.CountAttempts] > 0
	switch {
	case runsModels && g.movedBroker != "":
		return g.movedBroker + " has moved, and a model does not cache names as its library does"
	case runsModels && isHeldBack && m.Is(condition.Delay):
		return "a connection rate may hold the model back, and its library retries at other times"
	case g.mayHaveDrawnBadly() && m.Is(condition.Delay):
		return reasonDraw
	case m.Is(plan.AppMetrics()...):
		return g.Health.Unmodelled
	}
	return ""
}

// retriesFasterThanLibrary reports whether a Java model has been refused with a short reconnect backoff. After a
// rebootstrap, the library connects only to refresh its metadata, and the backoff of that grows to 1 s.
func (g *Group) retriesFasterThanLibrary() bool {
	const longestRetryBackoff = 1000 // the default of retry.backoff.max.ms
	if g.Spec.App == nil || g.isReal() {
		return false
	}
	properties := g.Spec.App.Properties
	rebootstraps := !strings.EqualFold(strings.TrimSpace(properties["metadata.recovery.strategy"]), "none")
	// Without a maximum, the backoff does not grow.
	longest := cmp.Or(properties["reconnect.backoff.max.ms"], properties["reconnect.backoff.ms"])
	millis, err := strconv.Atoi(strings.TrimSpace(longest))
	isShort := err == nil && millis < longestRetryBackoff
	hasRetried := g.Counts[fleet.CountRefused]+g.Counts[fleet.CountFailed] > 0
	isPacedByMetadata := g.Spec.App.Java() && rebootstraps
	return isPacedByMetadata && isShort && hasRetried
}

// unmodelledAttempts is like [Groups.unmodelled], for a condition on the attempts of groups or subnets. A model that
// retries too fast still decides a condition that holds for any count up to its own.
func (all Groups) unmodelledAttempts(c *topology.Check, o *condition.Observation) (groups []string, why string) {
	if !c.Metric.Has(condition.CountsAttempts) || c.Check(condition.Between(0, o.High, "")).Outcome == outcome.Passed {
		return nil, ""
	}
	isCounted := func(g *Group) bool {
		isInSubnet := slices.ContainsFunc(c.Subnets, func(subnet string) bool { return plan.IsFrom(g.Spec, subnet) })
		return isInSubnet || c.Metric.Prefix == condition.GroupPrefix
	}
	retrying := all.Where(isCounted).Where((*Group).retriesFasterThanLibrary)
	if len(retrying) == 0 {
		return nil, ""
	}
	const reason = "with a reconnect backoff below 1 s, retry.backoff.ms paces the Java client, and not its model"
	return retrying.Names(), fmt.Sprintf("group %s: %s", retrying[0].Spec.Name, reason)
}

// undecidedModels returns the groups whose models cause the gaps that keep the condition from being decided, or nil if
// such a gap has another cause. final reports whether one of those gaps stays for the rest of the step.
func (q *evaluation) undecidedModels(o condition.Observation) (groups []string, final bool) {
	for _, gap := range o.Gaps {
		alone := o
		alone.Gaps = []condition.Gap{gap}
		if q.Check.Check(alone).Gap == nil {
			continue // the condition holds despite this gap
		}
		if gap.Model == "" {
			return nil, false
		}
		groups = append(groups, gap.Model)
		final = final || gap.Final
	}
	return groups, final
}

// UndecidedModels returns the sorted names of the groups whose libraries could decide the conditions. It returns nil
// unless models are the only reason why the conditions have not all passed.
func UndecidedModels(checks []CheckResult) []string {
	var groups []string
	for i := range checks {
		c := &checks[i]
		if c.Outcome != outcome.Passed && !c.NoEvidence && len(c.Models) == 0 {
			return nil
		}
		groups = append(groups, c.Models...)
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}
