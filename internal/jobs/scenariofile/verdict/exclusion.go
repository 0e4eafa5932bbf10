package verdict

import (
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// exclusion records that a passed condition has expected a group to be kept out, and that it has not been served since.
type exclusion struct {
	step       int         // of that condition; 0 if the group is not kept out
	check      advisedStep // a step that passes if the group is still kept out after a new connect
	isByLogin  bool        // a login has failed, and all clients of a group have the same credentials
	isByDenial bool        // requests were denied, on connections that may still be open
}

// lockout says whether a whole group was kept out at the latest reading that could tell.
type lockout struct {
	isTotal bool // no client is served
	// isTrying is set if each client without an application would notice that it is let in, because its requests are
	// denied or it waits in an attempt. Of applications, one must wait in an attempt.
	isTrying bool
	// rejectedAt is the latest reading at which applications had an error, or an attempt that did not succeed.
	rejectedAt time.Time
}

func (o *lockout) add(period *Group, now time.Time) {
	if period.Spec.App == nil {
		allFail := period.Health.Failing == period.Spec.Count && period.Health.Unanswered == 0
		o.isTotal = period.Connected == 0 || allFail
		o.isTrying = period.GaveUp+period.NotDue == 0 && period.Waiting <= period.Opening
		return
	}
	staysOut := o.isTotal && period.Working == 0 // an application is undecided at the start of each step
	o.isTotal = period.NotWorking() == period.Spec.Count || staysOut
	o.isTrying = period.Opening > 0
	if period.Counts[fleet.CountErrors]+period.Counts[fleet.CountFailed]+period.Counts[fleet.CountRefused] > 0 {
		o.rejectedAt = now
	}
}

// staysLockedOutAfter reports whether a condition has expected a group's lockout since a change, and all its clients
// are still kept out, so that new connections would show no more.
func (l *Ledger) staysLockedOutAfter(c *untriedChange, g *Group) bool {
	h := &g.History
	if isExpected := h.exclusion.step >= c.step.Number; !isExpected || !h.lockout.isTotal {
		return false
	}
	if !c.needs.Reconnects {
		return true
	}
	hasTried := h.lockout.isTrying || h.lockout.rejectedAt.After(c.since)
	keepsOldPrincipal := h.exclusion.isByDenial && c.step.ChangesLogins()
	return hasTried && !keepsOldPrincipal && !c.needsNewStart() && !l.plan.IsCutOff(l.step.After, g.Spec)
}

// isExpectedLockedOut reports whether a condition has expected that none of the group's clients is served.
func (g *Group) isExpectedLockedOut() bool {
	return g.isExcluded() && (g.History.lockout.isTotal || g.History.exclusion.isByLogin)
}

// noteExclusions applies the passed conditions of a step. An outage that a fault explains is no exclusion.
func (l *Ledger) noteExclusions(passed []topology.Check) {
	all := l.Groups()
	for _, g := range all {
		isRejected := g.Counts[fleet.CountDenied] > 0 || g.Counts[fleet.CountFailed] > 0
		isServed := g.Lacking()+g.Health.Failing == 0
		isHarmed := isRejected || !isServed // asked first, because the conditions sum over all groups
		isExpected := isHarmed && slices.ContainsFunc(passed, func(c topology.Check) bool {
			return g.isMeasuredBy(&c) && (all.expectsHarm(&c, g) || all.expectsUnserved(&c, g))
		})
		h := l.history(g.Spec.Name)
		exclude := func(check advisedStep) { h.exclusion = exclusion{step: l.step.Number, check: check} }
		switch {
		case g.stopped:
		case isExpected && g.Counts[fleet.CountDenied] > 0:
			exclude(advisedStep{until: g.conditionOn("denied", aboveZero)})
			h.exclusion.isByDenial = true
		case isExpected && g.Counts[fleet.CountFailed] > 0:
			exclude(advisedStep{until: g.conditionOn("failed", aboveZero)})
			h.exclusion.isByLogin = true
		case isServed:
			h.exclusion = exclusion{}
		case isExpected && g.Lacking() > 0 && !l.awaitsFaultRecovery(g):
			exclude(advisedStep{duration: 5 * time.Second, assert: g.conditionOn(g.healthMetric(), g.Spec.Count-g.Lacking())})
		case isExpected && g.isExcluded():
			h.exclusion.step = l.step.Number
		}
	}
}

// awaitsFaultRecovery reports whether a fault has hit a group's running clients, and they have not been served since.
func (l *Ledger) awaitsFaultRecovery(g *Group) bool {
	fault := l.plan.Latest(l.step, func(s *plan.Step) bool { return l.plan.Interrupts(s, g.Spec) })
	return fault != nil && fault.Number >= max(g.History.startedIn, g.History.ServedIn)
}

func (g *Group) isExcluded() bool { return g.History.exclusion.step > 0 }
