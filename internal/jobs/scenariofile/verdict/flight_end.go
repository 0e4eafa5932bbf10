package verdict

import (
	"fmt"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// This file has the rule that a disconnect and the end of the run wait for their clients in flight.

// Ending is the wait before groups are disconnected. It lies between two steps, so no condition covers it.
type Ending struct {
	ledger *Ledger
	groups []string // nil for all
}

// BeginEnding begins the wait before some groups end, or all if groups is nil.
func (l *Ledger) BeginEnding(groups []string) *Ending {
	l.waitEnd = time.Now()
	l.betweenSteps = Tallies{}
	return &Ending{ledger: l, groups: groups}
}

// ending returns the running groups that are about to end.
func (e *Ending) ending() Groups {
	return e.ledger.Groups().Where(func(g *Group) bool {
		return !g.stopped && (e.groups == nil || slices.Contains(e.groups, g.Spec.Name))
	})
}

// Awaited describes the clients that are in flight at the latest reading, or returns "".
func (e *Ending) Awaited() string {
	return e.ending().describeFlights(func(g *Group) int { return g.flight.total() })
}

// Close records the clients that are still in flight, and those whose first request has had no response. They are
// unchecked, unless their group connects again.
func (e *Ending) Close() {
	l := e.ledger
	for _, g := range e.ending() {
		l.history(g.Spec.Name).service.withoutOutcome = max(g.flight.total(), l.ignoredClients(g))
	}
}

// ignoredClients returns how many clients wait for an overdue first response, if nothing in the file explains that.
func (l *Ledger) ignoredClients(g *Group) int {
	isExplained := g.answers.isLockoutExpected || g.WasThrottled() || l.plan.HasOutage(l.step.After, g.Spec)
	if g.Spec.App != nil || isExplained {
		return 0
	}
	allowance := l.allowance(g.Spec)
	overdue := 0
	for _, wait := range g.Pending[fleet.RequestLatency] {
		if wait >= allowance {
			overdue++
		}
	}
	return min(overdue, g.Health.Unanswered)
}

// dropsSinceLastStep returns the tallies with which a step begins. A connection that was dropped during an [Ending]
// counts in the next step. Refusals and errors do not, because the disconnect may end their cause.
func (l *Ledger) dropsSinceLastStep() Tallies {
	carried := Tallies{}
	for name, t := range l.betweenSteps {
		if dropped := t.Counts[fleet.CountDropped]; dropped > 0 {
			carried[name] = fleet.NewTally()
			carried[name].Counts[fleet.CountDropped] = dropped
			carried[name].Counts[fleet.CountTimeouts] = min(dropped, t.Counts[fleet.CountTimeouts])
			carried[name].LastError, carried[name].LastOutcome = t.LastError, t.LastOutcome
		}
	}
	return carried
}

// withoutOutcome describes the clients that an [Ending] has waited for in vain.
func (l *Ledger) withoutOutcome(g *Group) []string {
	n := g.History.service.withoutOutcome
	if n == 0 {
		return nil
	}
	served := g.healthyStep(g.Spec.Name + ".")
	served.timeout = g.longTimeout()
	if g.Requests && g.Spec.App == nil && g.Spec.Acks != "0" {
		served.assert = g.conditionOn("errors", 0)
	}
	return []string{fmt.Sprintf("%d of %d clients of group %s, still without a connection or a first response at the end; %s",
		n, g.Spec.Count, g.Spec.Name, l.addWhileRunning(g, served))}
}
