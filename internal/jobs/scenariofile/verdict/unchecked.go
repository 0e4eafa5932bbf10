package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
)

// Unchecked describes the harm that no condition has expected, the changes that groups have not tried, and the clients
// that no condition has covered. Each line names what to add. Call it after the last step.
func (l *Ledger) Unchecked() []string {
	type finding struct {
		step    *plan.Step // nil if the group was never checked
		problem string
		remedy  string // with GROUPS in place of the names
	}
	var lines []string
	var findings []finding
	groups := map[finding][]string{}
	hasExclusion := slices.ContainsFunc(l.Groups(), (*Group).isExcluded)
	for _, g := range l.Groups() {
		prefix := ""
		if hasExclusion { // a condition on all groups would fail
			prefix = g.Spec.Name + "."
		}
		var f finding
		change := l.worstUntried(g.Spec.Name)
		harm := l.unexpectedHarm(g)
		harm = append(harm, g.unexpectedlyUnserved()...)
		lines = append(lines, harm...)
		switch {
		case change != nil && change.state() == awaitsRecovery && len(harm) > 0:
			continue // that harm is why the change is untried
		case change != nil:
			f.step = change.step
			f.problem, f.remedy = change.explain(g, prefix)
			if g.isExcluded() && g.History.exclusion.step < change.step.Number {
				f.remedy += fmt.Sprintf("; if the change should let it in, use {%s} instead", g.healthyCondition(prefix))
			}
		case !l.checked[g.Spec.Name]:
			f.problem = "no condition covers it"
			f.remedy = fmt.Sprintf("add %s to a step in which it runs", g.healthyCondition(prefix))
		default:
			continue
		}
		if groups[f] == nil {
			findings = append(findings, f)
		}
		groups[f] = append(groups[f], g.Spec.Name)
	}
	for _, f := range findings {
		subject := "group " + textfmt.Truncate(strings.Join(groups[f], ", "), 200)
		if f.step != nil {
			subject = fmt.Sprintf("the change of step %d (line %d) for %s", f.step.Number, f.step.At.Line, subject)
		}
		remedy := strings.ReplaceAll(f.remedy, "GROUPS", "["+strings.Join(groups[f], ", ")+"]")
		lines = append(lines, fmt.Sprintf("%s: %s; %s", subject, f.problem, remedy))
	}
	return append(lines, l.unansweredClients()...)
}

// worstUntried returns the untried change that a group is furthest from trying, or nil. The earliest change wins a tie.
func (l *Ledger) worstUntried(group string) *untriedChange {
	changes := slices.DeleteFunc(slices.Clone(l.untried[group]), func(c *untriedChange) bool { return !c.applies })
	if len(changes) == 0 {
		return nil
	}
	return slices.MinFunc(changes, func(a, b *untriedChange) int { return cmp.Compare(a.state(), b.state()) })
}

// changeState says what a group has to do next to try a change. The states are in the order in which it passes them.
type changeState int

const (
	awaitsReconnect changeState = iota
	awaitsWindow
	awaitsCondition
	awaitsRecovery
)

func (c *untriedChange) state() changeState {
	switch {
	case c.needs.Reconnects:
		return awaitsReconnect
	case c.needs.Window > 0:
		return awaitsWindow
	case !c.checked:
		return awaitsCondition
	}
	return awaitsRecovery
}

// explain returns why the group has not tried the change, and which steps would make it do so. prefix comes before the
// metrics of their conditions.
func (c *untriedChange) explain(g *Group, prefix string) (problem, remedy string) {
	expected := cmp.Or(g.History.exclusion.condition, g.healthyCondition(prefix))
	connect := fmt.Sprintf("{connect: GROUPS, %s}", expected)
	switch state := c.state(); {
	case g.stopped && state == awaitsRecovery:
		return "it was disconnected before all its clients were seen unharmed", "add the step " + connect
	case g.stopped:
		return "it is disconnected, and has not tried the change", "add the step " + connect
	case state == awaitsReconnect:
		return "its clients have not connected since", "add the steps {disconnect: GROUPS} and " + connect
	case state == awaitsWindow:
		bound := "throttled: 0"
		if g.Spec.App != nil {
			bound = "working: 100%"
		}
		remedy = fmt.Sprintf("add the step {for: %v, assert: {%s%s}}", c.needs.Window, prefix, bound)
		if g.isExcluded() {
			remedy = fmt.Sprintf("add the steps {for: %v} and {%s}", c.needs.Window, expected)
		}
		return "it has not run for a whole quota window", remedy
	case g.isExcluded(): // its clients may have given up
		return "no condition says that it is still kept out", "add the steps {disconnect: GROUPS} and " + connect
	case state == awaitsCondition:
		return "no condition has covered it since", fmt.Sprintf("add the step {%s}", expected)
	}
	return cmp.Or(g.describeHarm(nil), "it had not recovered") + " afterwards, and no condition says so",
		"add a step that asserts what you expect, such as {" + g.fullCondition(prefix) + "}"
}

// healthyCondition returns the key of a step that waits until the group's clients are served.
func (g *Group) healthyCondition(prefix string) string {
	return "until: {" + prefix + g.healthMetric() + ": 100%}"
}

// fullCondition returns the keys of a step that fails on any harm to the group.
func (g *Group) fullCondition(prefix string) string {
	conditions := []string{g.healthMetric() + ": 100%"}
	switch {
	case g.Spec.App != nil:
		conditions = append(conditions, "errors: 0")
	case g.Requests && g.Spec.Acks != "0":
		conditions = append(conditions, "errors: 0", "throttled: 0")
	}
	return "for: 5s, assert: {" + prefix + strings.Join(conditions, ", "+prefix) + "}"
}

// UnreadPartitions describes the partitions that no member of a running consumer group reads.
func (all Groups) UnreadPartitions() []string {
	var lines []string
	for _, g := range all {
		if n := g.Health.Unread; n > 0 {
			lines = append(lines, fmt.Sprintf("%s of topic %s, which no member of the consumer group %s reads at the end; "+
				`add a step such as {until: {%s.rebalances: ">= 1", working: 100%%}, timeout: 1m}`,
				textfmt.Plural(n, "partition"), g.Spec.Topic, g.Spec.App.GroupID, g.Spec.Name))
		}
	}
	return lines
}
