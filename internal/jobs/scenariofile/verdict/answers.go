package verdict

import (
	"fmt"
	"maps"
	"slices"

	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// This file has the rule that an upper bound on denied or errors needs a response to each client, because a broker may
// treat each address differently. Responses count from the start, or from the last change of access. flight_range.go
// makes such a bound wait, and this file records the clients without which it has passed.

// answers says whether each client of a group has had a response. The zero value means that some have not.
type answers struct {
	complete bool
	// unchecked describes the clients without which a bound has passed, or is "".
	unchecked string
	isNotDue  bool // a bound has stopped waiting for them, and no later one waits again
	// isLockoutExpected is set once a condition has expected that clients are kept out. They need no response.
	isLockoutExpected bool
}

// CountsErrors reports whether a condition is on errors or denied.
func CountsErrors(c *topology.Check) bool { return c.Metric.Is(denials.boundedBy()...) }

// withoutResponse returns how many of the group's clients have had no response.
func (g *Group) withoutResponse() int { return g.Health.Unanswered + g.Health.Unserved }

// noteAnswers records a group whose clients have all had a response.
func (l *Ledger) noteAnswers(g *Group) {
	if !g.stopped && g.withoutResponse() == 0 {
		l.answers[g.Spec.Name] = answers{complete: true}
	}
}

// judgeAnswers records the clients that the passed bounds of a step have not covered, because they were kept out.
// They may have connected since, while another condition waited.
func (l *Ledger) judgeAnswers(passed []topology.Check) {
	all := l.Groups()
	for _, g := range all {
		a := l.answers[g.Spec.Name]
		a.isLockoutExpected = a.isLockoutExpected || all.anyExpects(passed, condition.ShowsFailures, g)
		bound := slices.IndexFunc(passed, func(c topology.Check) bool {
			return CountsErrors(&c) && g.isMeasuredBy(&c) && c.HoldsAtZero()
		})
		switch {
		case a.complete, a.isNotDue:
		case a.isLockoutExpected:
			a.unchecked = ""
		case bound >= 0 && g.withoutResponse() > 0:
			remedy := fmt.Sprintf("{%s.%s: 100%%} to that step's until", g.Spec.Name, g.healthMetric())
			if l.step.For > 0 { // a step cannot have both for and until
				remedy = fmt.Sprintf("{%s.%s: 100%%} to that step's assert", g.Spec.Name, g.healthMetric())
			}
			a.unchecked = l.describeUncoveredClients(&passed[bound], g, g.withoutResponse()) +
				"they were not served; if they should be, add " + remedy + "; otherwise a later step must expect their lockout"
		}
		l.answers[g.Spec.Name] = a
	}
}

// describeUncoveredClients returns the start of a line on a bound that has passed without some clients of a group.
func (l *Ledger) describeUncoveredClients(c *topology.Check, g *Group, n int) string {
	return fmt.Sprintf("%s in step %d (line %d) for %d of %d clients of group %s: ",
		c.Metric.Name, l.step.Number, c.At.Line, n, g.Spec.Count, g.Spec.Name)
}

// forgetAnswers makes all clients need a new response.
func (l *Ledger) forgetAnswers() {
	l.unanswered = l.unansweredClients()
	clear(l.answers)
}

// StopWaiting records that a condition has waited for the step's timeout. The clients that may not have been due in
// that time are unchecked until they get a response, and no later condition waits for them.
func (l *Ledger) StopWaiting(c *topology.Check) {
	waitKey := "for"
	if len(l.step.Until) > 0 {
		waitKey = "timeout"
	}
	for _, g := range l.Groups().coveredBy(c) {
		mayNotBeDue := g.NotDue > 0 || g.Round+SettleTime > g.timeout
		if n := g.flight.later; mayNotBeDue && n > 0 {
			g.answers.isNotDue = true
			g.answers.unchecked = l.describeUncoveredClients(c, g, n) +
				fmt.Sprintf("their first request was not due within %v; shorten every, or give the step %s: %v",
					g.timeout, waitKey, g.Round+g.startTime()+2*SettleTime)
			l.answers[g.Spec.Name] = g.answers
		}
	}
}

// unansweredClients describes the clients without which a bound has passed, and that have had no response since.
func (l *Ledger) unansweredClients() []string {
	lines := slices.Clone(l.unanswered)
	for _, group := range slices.Sorted(maps.Keys(l.answers)) {
		if line := l.answers[group].unchecked; line != "" {
			lines = append(lines, line)
		}
	}
	return lines
}
