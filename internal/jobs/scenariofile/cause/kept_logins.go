package cause

import (
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/internal/step/condition"
)

// keptLogins names the open connections that have outlived their password, if a condition expects their end.
func keptLogins(e *Evidence) []verdict.Finding {
	var found []verdict.Finding
	for _, u := range e.Unmet {
		if !expectsLostConnections(u) {
			continue
		}
		for _, g := range e.Groups {
			isServed := g.Connected+g.Working > 0 && plan.Covers(u.Condition, g.Spec.Name)
			if changed := e.Plan.RevokedPassword(e.Step, g.Spec); isServed && changed != nil {
				f := newFinding(verdict.CauseConfig, plan.SessionConfig, verdict.Groups{g}, changed,
					fmt.Sprintf("the open connections of group %s keep their login, although its password is no longer valid",
						g.Spec.Name),
					e.whySessionLasts(g), stepSentence(changed))
				f.Condition = u.Condition
				found = appendOnce(found, &f)
			}
		}
	}
	return found
}

// expectsLostConnections reports whether a condition has failed, and could have held if clients had been thrown out.
func expectsLostConnections(u verdict.Unmet) bool {
	c := u.Condition
	if c == nil || c.Metric.Prefix != condition.GroupPrefix || u.Result.Outcome != outcome.Failed {
		return false
	}
	if slices.Contains([]string{"failed", "dropped", "waiting"}, c.Metric.Name) {
		return !c.HoldsAtZero() && u.Result.Value != nil && *u.Result.Value == 0
	}
	return slices.Contains([]string{"connected", "connections", "working"}, c.Metric.Name) && c.HoldsAtZero()
}

// whySessionLasts says why a broker has not asked a group to log in again.
func (e *Evidence) whySessionLasts(g *verdict.Group) string {
	session := e.Plan.Applied(e.State, g.Spec.Broker, g.Spec, plan.SessionConfig)
	if session.Duration() == plan.Never {
		return "A broker checks it again only if " + plan.SessionConfig + " is set, and a restart closes them"
	}
	return fmt.Sprintf("With %s, a broker checks it again only after %v", session, session.Duration())
}
