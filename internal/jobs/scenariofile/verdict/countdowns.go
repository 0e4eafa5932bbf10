package verdict

import (
	"fmt"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// This file has the rule that a group meets a change with a [plan.Countdown] only when that has run out. Each countdown
// is an [untriedChange] of its own, beside that of its step.

// countdown is the progress of a [plan.Countdown].
type countdown struct {
	plan.Countdown
	startedAt time.Time // zero while it stands still
	// earliest is when the broker's own timer, which starts during the step's action, may run out.
	earliest  time.Time
	hasRunOut bool
}

func (c *countdown) isPending() bool { return c.Kind != plan.NoCountdown && !c.hasRunOut }

// noteCountdowns adds the countdowns that a change starts for a group.
func (l *Ledger) noteCountdowns(change *untriedChange, spec *topology.Clients) {
	for _, planned := range l.plan.Countdowns(change.step, spec) {
		c := &untriedChange{step: change.step, since: change.since, applies: change.applies}
		c.countdown = countdown{Countdown: planned, earliest: l.stepBegan.Add(planned.After)}
		switch planned.Kind {
		case plan.SessionEnd: // an older connection keeps its session
			c.needs = change.needs
			c.needs.Brokers = slices.Clone(c.needs.Brokers)
		case plan.CertificateExpiry: // only a handshake checks it
			c.countdown.startedAt = c.since
			c.since = c.since.Add(planned.After)
			c.needs = plan.Needs{Reconnects: true, Brokers: slices.Clone(change.needs.Brokers)}
		default:
		}
		l.untried[spec.Name] = append(l.untried[spec.Name], c)
	}
}

// forgetUndoneCountdowns forgets the countdowns of the changes that a later step has undone or replaced for a group.
func (l *Ledger) forgetUndoneCountdowns(later *plan.Step, spec *topology.Clients) {
	isUndone := func(c *untriedChange) bool {
		return c.countdown.Kind != plan.NoCountdown && l.plan.Undoes(later, c.step, spec, c.countdown.Countdown)
	}
	if changes := l.untried[spec.Name]; len(changes) > 0 {
		l.untried[spec.Name] = slices.DeleteFunc(changes, isUndone)
	}
}

// restartCountdowns starts over the countdowns that the step's latest change has interrupted: a broker's new process has
// new sessions and empty windows.
func (l *Ledger) restartCountdowns() {
	for group, changes := range l.untried {
		for _, c := range changes {
			runsInBroker := c.countdown.Kind == plan.RateWindow || c.countdown.Kind == plan.SessionEnd
			isOpen := c.countdown.isPending() || c.step == l.step // a rolling restart changes one broker after another
			if runsInBroker && isOpen && l.plan.Interrupts(l.step, l.plan.Group(group)) {
				c.countdown.startedAt = time.Time{}
				c.countdown.hasRunOut = false
			}
		}
	}
}

// advanceCountdowns applies a period that ends now to the countdowns of its group.
func (l *Ledger) advanceCountdowns(period *Group, now time.Time) {
	for _, c := range l.untried[period.Spec.Name] {
		t := &c.countdown
		switch {
		case !t.isPending():
		case period.stopped && t.Kind != plan.CertificateExpiry:
			t.startedAt = time.Time{}
		case t.Kind == plan.RateWindow && l.isCutOff(period): // it uses up no window
			t.startedAt = time.Time{}
		case t.startedAt.IsZero():
			if l.startsCountdown(c, period, now) {
				t.startedAt = now
			}
		case now.After(t.earliest) && t.isShownBy(period):
			t.hasRunOut = true
			c.needs.Reconnects = false
		default:
			t.hasRunOut = now.Sub(t.startedAt) >= t.After+t.Unnoticed
		}
	}
}

// startsCountdown reports whether a running group has begun to use up a window or its sessions.
func (l *Ledger) startsCountdown(c *untriedChange, period *Group, now time.Time) bool {
	isAnyServed := period.Lacking() < period.Spec.Count
	if period.NotDue > 0 || l.isCutOff(period) {
		return false
	}
	if c.countdown.Kind == plan.RateWindow {
		return true
	}
	areOthersOverdue := isAnyServed && now.Sub(l.lastChange) > l.allowance(period.Spec)
	return !c.needs.Reconnects && (period.Lacking() == 0 || areOthersOverdue)
}

// isCutOff reports whether an outage keeps all clients of a group from being served.
func (l *Ledger) isCutOff(period *Group) bool {
	return period.Lacking() >= period.Spec.Count && l.plan.HasOutage(l.step.After, period.Spec)
}

// isShownBy reports whether a period has the harm that follows when the countdown runs out.
func (c *countdown) isShownBy(period *Group) bool {
	endsSession := c.Kind == plan.SessionEnd && period.Spec.NoReauth && period.Counts[fleet.CountDropped] > 0
	return endsSession || c.Kind == plan.CertificateExpiry && period.Counts[fleet.CountFailed] > 0
}

// awaitsExpiry reports whether a new connection does not meet the change yet, because its certificate is still valid.
func (c *untriedChange) awaitsExpiry(now time.Time) bool {
	return c.countdown.Kind == plan.CertificateExpiry && c.countdown.isPending() && now.Before(c.since)
}

// explainCountdown is [Ledger.explain] for a countdown that has not run out.
func (l *Ledger) explainCountdown(c *untriedChange, g *Group, prefix, groups string) (problem, remedy string) {
	expected := l.expectedStep(g, prefix)
	connect := expected.connecting(groups)
	wait := (c.countdown.After + c.countdown.Unnoticed + time.Second - 1).Truncate(time.Second)
	if c.countdown.Kind == plan.CertificateExpiry {
		first := disconnecting(groups)
		if g.stopped {
			first = advisedStep{}
		}
		first.duration = wait
		return fmt.Sprintf("it has not connected after the certificate's %v have run out", c.countdown.After), addSteps(first, connect)
	}

	mustReconnect := slices.ContainsFunc(l.untried[g.Spec.Name], func(c *untriedChange) bool { return c.needs.Reconnects })
	reconnectsInTime := g.Spec.Lifetime > 0 && g.Spec.Lifetime <= wait
	var steps []advisedStep
	switch {
	case g.stopped:
		steps = []advisedStep{connect}
	case mustReconnect && !reconnectsInTime:
		steps = []advisedStep{disconnecting(groups), connect}
	case c.countdown.startedAt.IsZero():
		steps = []advisedStep{expected}
	}
	wait += time.Second
	if g.isExcluded() || g.stalls() {
		steps = append(steps, advisedStep{duration: wait}, expected)
	} else {
		conditions := l.countdownConditions(c.countdown.Kind, g)
		steps = append(steps, advisedStep{duration: wait, assert: prefixed(prefix, conditions...)})
	}
	if c.countdown.Kind == plan.RateWindow {
		return fmt.Sprintf("it has not run for a whole window of the connection rate, %v", c.countdown.After), addSteps(steps...)
	}
	return fmt.Sprintf("its connections have not outlasted %s, %v", plan.SessionConfig, c.countdown.After), addSteps(steps...)
}

// countdownConditions returns the conditions that are false if a group is harmed when a window or a session runs out.
func (l *Ledger) countdownConditions(kind plan.CountdownKind, g *Group) []string {
	switch {
	case kind == plan.RateWindow: // a broker's rate delays a connection, and that of an address closes it
		bound := l.allowance(g.Spec) - condition.Overdue/2
		return []string{fmt.Sprintf(`admission.max: "< %v"`, bound), "refused: 0"}
	case g.Spec.App != nil:
		return []string{"working: 100%", "errors: 0"}
	}
	return []string{"dropped: 0"}
}
