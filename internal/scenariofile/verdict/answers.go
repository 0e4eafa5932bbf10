package verdict

import (
	"fmt"
	"maps"
	"slices"

	"github.com/brokerlab/brokerlab/internal/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// This file has the rule that an upper bound on denied or errors needs a response to each client, because a broker may
// treat each address differently. Responses count from the start, or from the last change of access.

// answers says whether each client of a group has had a response. The zero value means that some have not.
type answers struct {
	complete bool
	// unchecked is set once a condition has stopped waiting for clients that were not due. It describes them.
	unchecked string
}

// clientsAreUnanswered returns a gap with no upper bound for the metrics errors and denied, if clients of the group
// still expect their first response.
//
// Example: {connect: a, until: {connected: 100%}, assert: {denied: 0}}. Only two of 30 clients have sent a record.
func clientsAreUnanswered(q *evaluation, g *Group) *condition.Gap {
	isAwaited := g.Health.Unanswered > 0 && g.answers == answers{}
	if !q.counts(fleet.CountErrors, fleet.CountDenied) || !isAwaited {
		return nil
	}
	gap := q.mayBeHigher(g.timeout, "%d of %d clients of group %s have had no response yet",
		g.Health.Unanswered, g.Spec.Count, g.Spec.Name)
	gap.OfClients = true
	return gap
}

// noteAnswers records a group whose clients have all had a response. One that is kept out still needs its own.
func (l *Ledger) noteAnswers(g *Group) {
	isKeptOut := g.Connected < g.Spec.Count
	if g.Spec.App != nil {
		isKeptOut = g.Working+g.Undecided < g.Spec.Count
	}
	if !isKeptOut && g.Health.Unanswered == 0 {
		l.answers[g.Spec.Name] = answers{complete: true}
	}
}

// forgetAnswers makes all clients need a new response, if the step changes what they may do.
func (l *Ledger) forgetAnswers() {
	if l.step.ChangesAccess() {
		l.unanswered = l.unansweredClients()
		clear(l.answers)
	}
}

// StopWaiting records that a condition has waited for the step's timeout. The clients that may not have been due in
// that time are unchecked until they get a response, and no later condition waits for them.
func (l *Ledger) StopWaiting(c *topology.Check) {
	for _, g := range l.Groups().coveredBy(c) {
		mayNotBeDue := g.NotDue > 0 || g.Round+SettleTime > g.timeout
		if !mayNotBeDue || g.Health.Unanswered == 0 || g.answers != (answers{}) {
			continue
		}
		l.answers[g.Spec.Name] = answers{unchecked: fmt.Sprintf(
			"%s in step %d (line %d) for %d of %d clients of group %s: their first request was not due within %v; "+
				"shorten every, or give the step a longer for",
			c.Metric.Name, l.step.Number, c.At.Line, g.Health.Unanswered, g.Spec.Count, g.Spec.Name, g.timeout)}
	}
}

// unansweredClients describes the clients that a condition has stopped waiting for, and that have had no response since.
func (l *Ledger) unansweredClients() []string {
	lines := slices.Clone(l.unanswered)
	for _, group := range slices.Sorted(maps.Keys(l.answers)) {
		if line := l.answers[group].unchecked; line != "" {
			lines = append(lines, line)
		}
	}
	return lines
}
