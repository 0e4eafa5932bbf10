package cause

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// This file says whose connections or attempts they are, if there are too many.

// excessConnections names the group that has most of a count of connections that is too high.
func excessConnections(e *Evidence) []verdict.Finding {
	var found []verdict.Finding
	for _, u := range e.tooHigh(condition.CountsConnections) {
		if u.Condition.Metric.Is(condition.KernelTLS) { // it counts only some of the groups' connections
			continue
		}
		counted := e.countedBy(u.Condition)
		g, total := largest(counted, openConnections)
		hasMost := g != nil && float64(2*g.Open) > *u.Result.Value // programs and vanished clients have some too
		if !hasMost || len(counted) == 1 {                         // then it says nothing new
			continue
		}
		f := newFinding(verdict.CauseClient, "count", verdict.Groups{g}, nil, fmt.Sprintf(
			"group %s has %d of the clients' %d connections, with %s",
			g.Spec.Name, g.Open, total, textfmt.Plural(g.Spec.Count, "client")))
		f.Condition = u.Condition
		found = appendOnce(found, &f)
	}
	return found
}

// excessAttempts names the group that has made most of a count of attempts that is too high, with its backoff.
func excessAttempts(e *Evidence) []verdict.Finding {
	var found []verdict.Finding
	for _, u := range e.tooHigh(condition.CountsAttempts) {
		counted := e.countedBy(u.Condition)
		g, total := largest(counted, attempts)
		if g == nil || float64(2*attempts(g)) <= *u.Result.Value {
			continue
		}
		by, pace := paceOf(g)
		startsInStep := e.Step.Does.Connects && e.Step.IsAbout(g.Spec.Name)
		// Without retries, the size of a group says something only if it starts now, beside others.
		if by == "count" && (!startsInStep || len(counted) == 1) {
			continue
		}
		f := newFinding(verdict.CauseClient, by, verdict.Groups{g}, nil, fmt.Sprintf(
			"group %s made %d of the clients' %d attempts, with %s and %s",
			g.Spec.Name, attempts(g), total, textfmt.Plural(g.Spec.Count, "client"), pace))
		f.Condition = u.Condition
		// Whatever makes clients retry is the better cause, unless the scenario has brought that about and expects
		// retries.
		f.IsWeak = !e.hasOutage(g) || !allowsRetries(u.Condition, counted)
		found = appendOnce(found, &f)
	}
	return found
}

func openConnections(g *verdict.Group) int { return g.Open }

func attempts(g *verdict.Group) int { return g.Counts[fleet.CountAttempts] }

// tooHigh returns the conditions on metrics with a trait that have failed, and would hold for a lower value.
func (e *Evidence) tooHigh(trait condition.Traits) []verdict.Unmet {
	return slices.DeleteFunc(slices.Clone(e.Unmet), func(u verdict.Unmet) bool {
		hasFailed := u.Condition != nil && u.Result.Outcome == outcome.Failed && u.Result.Value != nil
		if !hasFailed || !u.Condition.Metric.Has(trait) {
			return true
		}
		return u.Condition.Check(condition.Between(0, *u.Result.Value, "")).Outcome == outcome.Failed
	})
}

// countedBy returns the groups that a condition on groups, nodes or subnets counts. It returns nil if the condition
// counts only a part of a group, because a tally does not say which.
func (e *Evidence) countedBy(c *topology.Check) verdict.Groups {
	if c.Metric.Prefix == condition.SubnetPrefix {
		isCounted := func(o topology.Origin) bool { return slices.Contains(c.Subnets, o.Subnet) }
		isOutside := func(o topology.Origin) bool { return !isCounted(o) }
		counted := e.Groups.Where(func(g *verdict.Group) bool { return slices.ContainsFunc(g.Spec.Origins(), isCounted) })
		isPartlyOutside := func(g *verdict.Group) bool { return slices.ContainsFunc(g.Spec.Origins(), isOutside) }
		if slices.ContainsFunc(counted, isPartlyOutside) {
			return nil
		}
		return counted
	}
	if c.Metric.Prefix == condition.NodePrefix && c.Prefix != "" {
		counted := e.Groups.Where(func(g *verdict.Group) bool { return e.Plan.DependsOn(g.Spec, c.Prefix) })
		if e.useOtherBrokers(counted, c.Prefix) {
			return nil
		}
		return counted
	}
	return e.Groups.Where(func(g *verdict.Group) bool { return plan.Covers(c, g.Spec.Name) })
}

// largest returns the total of a count over the groups, and the group with more than half of it, or nil.
func largest(groups verdict.Groups, count func(*verdict.Group) int) (_ *verdict.Group, total int) {
	for _, g := range groups {
		total += count(g)
	}
	for _, g := range groups {
		if 2*count(g) > total {
			return g, total
		}
	}
	return nil, total
}

// appendOnce adds a finding, unless an earlier one has the same text.
func appendOnce(found []verdict.Finding, f *verdict.Finding) []verdict.Finding {
	if slices.ContainsFunc(found, func(other verdict.Finding) bool { return other.Text == f.Text }) {
		return found
	}
	return append(found, *f)
}

// hasOutage reports whether a step has taken a node or a network away from a group.
func (e *Evidence) hasOutage(g *verdict.Group) bool {
	harms := func(f verdict.Finding) bool { return slices.Contains(f.Groups, g.Spec.Name) }
	outages := slices.Concat(e.allNodeFindings(), cutNetworks(e))
	return e.Plan.Interrupts(e.Step, g.Spec) || slices.ContainsFunc(outages, harms)
}

// allowsRetries reports whether a bound on attempts has room for every client to connect again.
func allowsRetries(c *topology.Check, groups verdict.Groups) bool {
	clients := 0
	for _, g := range groups {
		clients += g.Spec.Count
	}
	return c.Value >= float64(clients)
}

// paceOf returns the key that sets how often a group's clients connect, and a description of its value.
func paceOf(g *verdict.Group) (key, description string) {
	c := g.Spec
	if c.Lifetime > 0 && 2*g.Counts[fleet.CountOpened] > attempts(g) {
		return "lifetime", fmt.Sprint("a lifetime of ", c.Lifetime)
	}
	connectedOnce := !lostConnections(g) && g.Counts[fleet.CountFailed] == 0
	if plan.IsReal(c) {
		connectedOnce = attempts(g) <= max(g.Open, connectionsAtStart*c.Count)
	}
	neverRetries := c.App == nil && c.Reconnect.Preset == "never"
	if connectedOnce || neverRetries {
		return "count", "no retries"
	}
	if c.App == nil {
		policy := plan.Reconnect(c)
		return "reconnect", fmt.Sprintf("a reconnect backoff of %v to %v", policy.Backoff, policy.Max)
	}
	keys := []string{"reconnect.backoff.ms", "reconnect.backoff.max.ms"}
	var set []string
	for _, key := range keys {
		if value := c.App.Properties[key]; value != "" {
			set = append(set, key+"="+value)
		}
	}
	if len(set) == 0 {
		return keys[0], "the default " + keys[0] + " of " + c.App.Name
	}
	return keys[0], strings.Join(set, ", ")
}

// holderSentence names the group that holds most slots of a full limit while others lack them, or returns "".
func (e *Evidence) holderSentence(l *reachedLimit, users, harmed verdict.Groups) string {
	if l.kind != verdict.CauseLimit || len(harmed) == 0 || e.useOtherBrokers(users, l.broker) {
		return ""
	}
	for _, g := range users {
		isCountedWhole := !l.isPerAddress || onlyFrom(g, []netip.Addr{l.address})
		held := heldSlots(g, l)
		holdsMost := 2*held > l.slots() && held <= l.slots()
		harmsOthers := slices.ContainsFunc(harmed, func(other *verdict.Group) bool { return other != g })
		if isCountedWhole && holdsMost && harmsOthers {
			return fmt.Sprintf("Group %s holds %d of the %d", g.Spec.Name, held, l.slots())
		}
	}
	return ""
}

// heldSlots returns how many slots of a limit a group is known to hold. The open connections of clients that wait may be
// in an accept queue, or about to be refused.
func heldSlots(g *verdict.Group, l *reachedLimit) int {
	switch {
	case g.Lacking() == 0:
		return g.Open
	case g.Spec.App == nil:
		return g.Connected
	case l.isPerAddress: // it queues nothing
		return min(g.Open, l.slots())
	}
	return g.Working
}
