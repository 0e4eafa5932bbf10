package cause

import (
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// pastFaults names the fault that has harmed groups in this step, although it is over.
func pastFaults(e *Evidence) []verdict.Finding {
	type interruption struct {
		since *plan.Step
		what  string
	}
	interruptionOf := func(g *verdict.Group) (interruption, bool) {
		since := e.Plan.Latest(e.Step, func(s *plan.Step) bool {
			isRepair := s.Does.Resumes || s.Does.Starts && !s.Does.Ends
			isFault := !isRepair && !s.Does.KeepsResponses && e.Plan.Interrupts(s, g.Spec)
			return isFault && !onlySlowsLinks(s, g.Spec) && s.Number > g.History.ServedIn
		})
		what := aftermath(g)
		isExplained := since != nil && what != ""
		return interruption{since, what}, isExplained && (e.wasDisturbed(g) || e.waitedForRepair(g))
	}
	return findingsBy(e.Groups, interruptionOf, func(i interruption, groups verdict.Groups) verdict.Finding {
		kind := verdict.CauseNetwork
		if !i.since.Does.Disturbs || i.since.Does.Pauses {
			kind = verdict.CauseNode
		}
		f := newFinding(kind, strings.Join(i.since.Names, ","), groups, i.since,
			groups.Title()+" "+i.what, stepSentence(i.since))
		f.IsWeak = true
		return f
	})
}

// waitedForRepair reports whether the step has brought back a node of a group, and failed a bound on its waits.
func (e *Evidence) waitedForRepair(g *verdict.Group) bool {
	does := e.Step.Does
	return e.Plan.Interrupts(e.Step, g.Spec) && slices.ContainsFunc(e.Unmet, func(u verdict.Unmet) bool {
		if u.Condition == nil || !plan.Covers(u.Condition, g.Spec.Name) {
			return false
		}
		m := u.Condition.Metric
		waitedForResume := does.Resumes && m.IsLatency()
		waitedForStart := does.Starts && m.Is(condition.Admission)
		return waitedForResume || waitedForStart
	})
}

// aftermath says how a group has come through a fault. It returns "" if something else may keep it out now.
func aftermath(g *verdict.Group) string {
	metOnlyTheFault := g.Counts[fleet.CountAttempts] == 0 || g.FoundNoListener()
	switch {
	case g.Lacking()+g.Health.Failing == 0:
		return "lost service for a time"
	case g.Spec.App != nil, !g.History.Served, !metOnlyTheFault:
		return ""
	case g.GaveUp > 0:
		return "lost connections, and has reconnect: never"
	case g.Waiting > 0 && g.Opening+g.Doubted == 0:
		return fmt.Sprintf("lost connections, and waits for its reconnect backoff of up to %v",
			plan.Reconnect(g.Spec).Max)
	}
	return ""
}

// changedMembers names the current step, if it has made a consumer group rebalance by starting or ending members.
func changedMembers(e *Evidence) []verdict.Finding {
	s := e.Step
	harmed := e.Groups.Where(func(g *verdict.Group) bool {
		changesMembers := (s.Does.Connects || s.Does.Disconnects) && e.Plan.Interrupts(s, g.Spec)
		return changesMembers && g.History.Served && g.Counts[fleet.CountRebalances] > 0
	})
	if len(harmed) == 0 {
		return nil
	}
	f := newFinding(verdict.CauseClient, "group", harmed, s,
		harmed.Title()+" rebalanced because members joined or left", stepSentence(s))
	f.Worsens = []condition.Family{condition.Rebalances, condition.Delay}
	f.IsWeak = true
	return []verdict.Finding{f}
}

// onlySlowsLinks reports whether a step changes links, but sets no heavy loss on those of a group.
func onlySlowsLinks(s *plan.Step, c *topology.Clients) bool {
	for subnet, change := range s.Links {
		isHeavy := change.LossPercent != nil && *change.LossPercent >= verdict.HeavyLoss
		if isHeavy && plan.IsFrom(c, subnet) {
			return false
		}
	}
	return len(s.Links) > 0
}
