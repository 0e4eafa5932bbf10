package verdict

import (
	"fmt"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// This file has the rule that clients and applications that are not served at the end are unchecked, unless a condition
// expects that. For a group that stays disconnected, the end is the last step in which it ran.

// service compares the clients of a group that lack service with what the file expects. A connect resets it.
type service struct {
	unserved int // at the latest reading
	// withoutOutcome is how many clients were still in flight when a disconnect or the end stopped waiting for them.
	withoutOutcome int
	// expected is how many lacked service when a condition last expected that. It falls as they recover,
	// and at an action that may have ended their outage.
	expected int
	// isCovered is set if a condition of the group's latest step expects or allows the clients that lack service.
	isCovered bool
	// isLockedOut is set if that step had all attempts of the group rejected, as a condition expected.
	isLockedOut bool
}

// overdue returns how many applications do not work, or how many clients have given up or are overdue for a connection.
func (g *Group) overdue() int {
	switch {
	case g.Spec.App != nil:
		return g.NotWorking()
	case g.stalls():
		return 0
	}
	return g.GaveUp + g.flight.overdue
}

// healthMetric returns the metric that counts the group's served clients.
func (g *Group) healthMetric() condition.Family {
	if g.Spec.App != nil {
		return condition.Working
	}
	return condition.Connected
}

// judgeService applies the passed conditions of a step to the running groups.
func (l *Ledger) judgeService(passed []topology.Check) {
	all := l.Groups()
	for _, g := range all {
		if g.stopped {
			continue
		}
		var isExpected, isAllowed bool
		for i := range passed {
			if c := &passed[i]; g.isMeasuredBy(c) {
				isExpected = isExpected || all.expectsUnserved(c, g)
				isAllowed = isAllowed || all.allowsUnserved(c, g)
			}
		}
		s := &l.history(g.Spec.Name).service
		s.isCovered = isExpected || isAllowed
		s.isLockedOut = isExpected && g.isLockedOut()
		staysRejected := l.step.Does.Disconnects && l.isRejected(g) // other groups leave only slots and quota behind
		mayRepair := l.step.Action != topology.ActionNone && !l.step.Does.Connects && !staysRejected
		othersAreOnTheirWay := g.hasUntil() || g.progress.isStarting
		switch {
		case isExpected, isAllowed && !othersAreOnTheirWay:
			s.expected = g.Lacking()
		case mayRepair:
			s.expected = min(s.expected, g.GaveUp)
		default:
			s.expected = min(s.expected, g.Lacking())
		}
	}
}

// isRejected reports whether a group has had denials or failed logins since it was last served.
func (l *Ledger) isRejected(g *Group) bool { return g.History.LoginError != "" || l.isDenied(g) }

// isLockedOut reports whether the group has no connection, and no attempt that could succeed without a change.
func (g *Group) isLockedOut() bool {
	isRefused := g.Counts[fleet.CountRefused] > 0 && g.Open == 0
	isRejected := isRefused || g.Counts[fleet.CountFailed] > 0
	return isRejected && g.established()+g.Counts[fleet.CountOpened] == 0
}

// wasLockedOut reports whether the previous step had all attempts of a group rejected, as a condition expected.
func (l *Ledger) wasLockedOut(group string) bool {
	h := l.histories[group]
	return h != nil && h.service.isLockedOut
}

// expectsUnserved reports whether a condition would be false with a group served, and the others as they are.
func (all Groups) expectsUnserved(c *topology.Check, g *Group) bool {
	switch c.Metric.Family {
	case condition.Connected, condition.Working, condition.Waiting:
		if g.reachesWhileStarting(c) {
			return false
		}
		others := 0
		for _, other := range all {
			if other != g && other.isMeasuredBy(c) {
				others += other.Lacking()
			}
		}
		return isFalseAt(c, all.gaugeIfUnserved(c, 0)) && isFalseAt(c, all.gaugeIfUnserved(c, others))
	case condition.Dropped, condition.Timeouts: // clients that reconnect should be served again
		return g.GaveUp > 0 && all.expectsEventsOf(c, g)
	case condition.Refused, condition.Failed:
		return all.expectsEventsOf(c, g)
	case condition.Denied, condition.Errors, condition.Throttled: // these leave other clients connected
		return g.Spec.App != nil && all.expectsHarm(c, g)
	default:
		return all.expectsHarm(c, g)
	}
}

// expectsEventsOf reports whether a condition on a counter would be false without the events of a group.
func (all Groups) expectsEventsOf(c *topology.Check, g *Group) bool {
	counter := fleet.Counter(c.Metric.Family)
	others := all.coveredBy(c).sum(false).Counts[counter] - g.Counts[counter]
	isComparable := others == 0 || c.Metric.Unit != condition.Share
	return isComparable && g.Counts[counter] > 0 && isFalseAt(c, float64(others))
}

// allowsUnserved reports whether a condition is a lower bound on a group's served clients, and still holds.
//
// Example: connected: ">= 90%".
func (all Groups) allowsUnserved(c *topology.Check, g *Group) bool {
	isLowerBound := c.Metric.Is(g.healthMetric()) && isFalseAt(c, 0)
	allowsSome := c.Value < all.gaugeIfUnserved(c, 0)
	return isLowerBound && allowsSome && all.Check("assert", c).Outcome != outcome.Failed
}

// gaugeIfUnserved returns the value of connected, working or waiting if so many of a condition's clients lack service.
func (all Groups) gaugeIfUnserved(c *topology.Check, lacking int) float64 {
	clients := 0
	for _, g := range all {
		if g.isMeasuredBy(c) && !g.stopped && !g.stalls() {
			clients += g.Spec.Count
		}
	}
	value := float64(clients - lacking)
	if c.Metric.Is(condition.Waiting) {
		value = float64(lacking)
	}
	if c.Metric.Unit == condition.Share {
		return condition.Whole * value / float64(max(clients, 1))
	}
	return value
}

func isFalseAt(c *topology.Check, value float64) bool {
	return c.Check(condition.Exactly(value, "")).Outcome == outcome.Failed
}

// isUnexpectedlyUnserved reports whether more of the group's clients lack service at the end than the file expects.
func (g *Group) isUnexpectedlyUnserved() bool {
	s := g.History.service
	return !s.isCovered && s.unserved > s.expected
}

// unexpectedlyUnserved describes the group's clients that are not served at the end, unless the file expects that.
func (l *Ledger) unexpectedlyUnserved(g *Group) []string {
	if !g.isUnexpectedlyUnserved() {
		return l.withoutOutcome(g)
	}
	all := advisedStep{until: g.conditionOn(g.healthMetric(), allClients), timeout: "2m"}
	remedy := "to wait for them, " + l.addWhileRunning(g, all)
	if !l.mayStillBeServed(g) {
		remedy = fmt.Sprintf("require {%s.%s: 100%%} to fail with the cause, or to expect it, %s",
			g.Spec.Name, g.healthMetric(), l.addWhileRunning(g, l.expectUnserved(g)))
	}
	return []string{fmt.Sprintf("%d of %d clients of group %s, not %s at the end; %s",
		g.History.service.unserved, g.Spec.Count, g.Spec.Name, g.healthMetric(), remedy)}
}
