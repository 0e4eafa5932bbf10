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
// that no condition has covered. Each line ends with what to add. Call it after the last step.
func (l *Ledger) Unchecked() []string {
	type finding struct {
		step    *plan.Step // nil if the group was never checked
		problem string
		remedy  string // without the names of the groups
	}
	var lines []string
	var findings []finding
	groups := map[finding][]string{}
	remedies := map[finding]func(groups string) string{}
	all := l.Groups()
	needsPrefix := l.needsPrefix(all)
	for _, g := range all {
		prefix := ""
		if needsPrefix {
			prefix = g.Spec.Name + "."
		}
		var f finding
		var remedy func(groups string) string
		change := l.worstUntried(g)
		harm := slices.Concat(l.unexpectedHarm(g), l.unexpectedlyUnserved(g))
		lines = append(lines, harm...)
		awaitsOnlyCondition := change == nil || change.isMet()
		getsCount := g.isUnexpectedlyUnserved() || l.hasRacedForSlots(g)
		isHarmedByChange := change != nil && change.state() == awaitsRecovery && len(harm) > 0
		switch {
		case awaitsOnlyCondition && getsCount, isHarmedByChange:
			continue // the remedy for that harm checks the group
		case change != nil:
			f.step = change.step
			f.problem, _ = l.explain(change, g, prefix, "")
			remedy = func(groups string) string {
				_, steps := l.explain(change, g, prefix, groups)
				return steps
			}
		case !l.checked[g.Spec.Name]:
			f.problem = "no condition on a client metric covers it"
			remedy = func(string) string { return l.addWhileRunning(g, l.expectedStep(g, prefix)) }
		default:
			continue
		}
		f.remedy = remedy("")
		if groups[f] == nil {
			remedies[f] = remedy
			findings = append(findings, f)
		}
		groups[f] = append(groups[f], g.Spec.Name)
	}
	for _, f := range findings {
		subject := "group " + textfmt.Truncate(strings.Join(groups[f], ", "), 200)
		if f.step != nil {
			subject = fmt.Sprintf("the change of step %d (line %d) for %s", f.step.Number, f.step.At.Line, subject)
		}
		remedy := remedies[f]("[" + strings.Join(groups[f], ", ") + "]")
		lines = append(lines, fmt.Sprintf("%s: %s; %s", subject, f.problem, remedy))
	}
	return slices.Concat(l.families.Unchecked(), lines, l.unansweredClients())
}

// Unstarted describes the clients that no step has covered, because they never started. Call it after the last step.
func (l *Ledger) Unstarted() []string {
	running := map[string]*Group{}
	for _, g := range l.Groups() {
		running[g.Spec.Name] = g
	}
	var lines []string
	for i := range l.plan.File.Scenario.Clients {
		c := &l.plan.File.Scenario.Clients[i]
		if n := c.Count - l.started[c.Name]; n > 0 {
			remedy := l.startRest(cmp.Or(running[c.Name], &Group{Spec: c}))
			lines = append(lines, fmt.Sprintf("%d of %d clients of group %s, not started by the end; %s", n, c.Count, c.Name, remedy))
		}
	}
	return lines
}

// worstUntried returns the untried change that a group is furthest from trying, or nil. The latest change wins a tie,
// because it may have undone the others, and steps at the end would try only its result.
func (l *Ledger) worstUntried(g *Group) *untriedChange {
	changes := slices.DeleteFunc(slices.Clone(l.untried[g.Spec.Name]), func(c *untriedChange) bool {
		return !c.applies || l.staysLockedOutAfter(c, g)
	})
	if len(changes) == 0 {
		return nil
	}
	slices.Reverse(changes)
	return slices.MinFunc(changes, func(a, b *untriedChange) int { return cmp.Compare(a.state(), b.state()) })
}

// changeState says what a group has to do next to try a change. The states are in the order in which it passes them.
type changeState int

const (
	awaitsCountdown changeState = iota
	awaitsReconnect
	awaitsWindow
	awaitsCondition
	awaitsRecovery
)

func (c *untriedChange) state() changeState {
	switch {
	case c.countdown.isPending():
		return awaitsCountdown
	case c.needs.Reconnects:
		return awaitsReconnect
	case c.needs.Window > 0:
		return awaitsWindow
	case !c.checked:
		return awaitsCondition
	}
	return awaitsRecovery
}

// UnreadPartitions describes the partitions that no member of a running consumer group reads.
func (all Groups) UnreadPartitions() []string {
	var lines []string
	for _, g := range all {
		if n := g.Health.Unread; n > 0 {
			rebalanced := advisedStep{until: g.conditionOn("rebalances", `">= 1"`) + ", working: " + allClients, timeout: "1m"}
			lines = append(lines, fmt.Sprintf("%s of topic %s, which no member of the consumer group %s reads at the end; %s",
				textfmt.Plural(n, "partition"), g.Spec.Topic, g.Spec.App.GroupID, addSteps(rebalanced)))
		}
	}
	return lines
}
