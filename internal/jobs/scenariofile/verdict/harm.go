package verdict

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// This file has the rule that harm which the run has seen is unchecked, unless the file expects it.
//
// Harm comes in episodes. An episode lasts until the end of a step at which its group has recovered. A passed condition
// that expects the harm covers the whole episode. A fault that the file injects covers the rest of it, except for
// denials, for requests that a broker is known to have refused, and for records that a producer has given up. An upper
// bound covers only the events that it has counted.

// harmKind is a kind of harm. Each kind has its own episodes, because expecting one says nothing about the others.
type harmKind int

const (
	denials  harmKind = iota
	failures          // errors that an application saw or would see, other than denials
	losses            // those of the failures during a fault that are records which a producer has given up
	backlogs          // a group is throttled and behind, which is harm only at the end of the run
	harmKinds
)

// expectedBy returns the trait of the metrics with which a condition can expect the harm to a group.
func (k harmKind) expectedBy(c *topology.Clients) condition.Traits {
	switch {
	case k == backlogs:
		return condition.ShowsBacklog
	case k == denials, failsOnlyByRefusal(c):
		return condition.ShowsDenials
	}
	return condition.ShowsFailures
}

// canBeExpectedBy returns the conditions that can say something about the harm. An outage is no loss yet, so only a
// condition on errors expects one.
func (k harmKind) canBeExpectedBy(passed []topology.Check) []topology.Check {
	if k != losses {
		return passed
	}
	return slices.DeleteFunc(slices.Clone(passed), func(c topology.Check) bool { return !c.Metric.Is(condition.Errors) })
}

// boundedBy returns the metrics that count the harm.
func (k harmKind) boundedBy() []condition.Family {
	return [harmKinds][]condition.Family{
		denials: {condition.Denied, condition.Errors}, failures: {condition.Errors}, losses: {condition.Errors},
		backlogs: {condition.Throttled},
	}[k]
}

// countIn returns the denials, failures or losses in a group's tally.
func (k harmKind) countIn(g *Group) int {
	denied := g.Counts[fleet.CountDenied]
	switch {
	case k == denials:
		return denied
	case k == backlogs, g.stopped: // an application that a step ends may fail what is under way
		return 0
	case k == losses:
		return g.Health.Lost
	case g.Spec.App != nil:
		return g.Counts[fleet.CountErrors] - denied
	case g.Spec.Acks == "0": // a broker closes the connection in place of an error
		return max(g.Counts[fleet.CountDropped], g.Health.Rejected-denied)
	}
	return max(g.Health.Rejected-denied, 0)
}

// harmEpisode is harm of one kind to one group, without a recovery in between.
type harmEpisode struct {
	count        int        // the events that no upper bound has covered
	from         *plan.Step // the step of the first of them
	outlastsFrom bool       // the group had not recovered at the end of that step
	lastError    string
	expected     bool
	inStep       int  // how many of count are from the current step
	hasFault     bool // a step has injected one
	excused      int  // how many further events that fault explains
}

// harmLog is the harm to one group.
type harmLog struct {
	current [harmKinds]harmEpisode
	// ended has the episodes that have ended although nothing expected them.
	ended [harmKinds][]harmEpisode
	// tolerated is set from a passed upper bound that has counted some of the harm, until the next step begins.
	tolerated [harmKinds]bool
	isBehind  bool // the group was throttled and behind at behindAt, and that is recent
	behindAt  time.Time
}

func (l *Ledger) harmOf(group string) *harmLog {
	if l.harms[group] == nil {
		l.harms[group] = &harmLog{}
	}
	return l.harms[group]
}

// beginHarms ends the upper bounds of the previous step, and notes the fault that this one injects.
func (l *Ledger) beginHarms() {
	for i := range l.plan.File.Scenario.Clients {
		c := &l.plan.File.Scenario.Clients[i]
		log := l.harmOf(c.Name)
		log.tolerated = [harmKinds]bool{}
		for kind := range harmKinds {
			log.current[kind].inStep = 0
		}
		if !l.step.After.Group(c.Name).Running || !l.plan.Interrupts(l.step, c) {
			continue
		}
		s := &log.current[failures]
		if s.expected && !s.hasFault { // the group was kept out before the fault, as the file says
			log.current[losses].expected = true
		}
		s.hasFault = true
		switch {
		case failsOnlyByRefusal(c):
		case c.Acks == "0": // its denials are dropped connections too, and a fault drops each connection once
			s.excused += c.Count * dropsPerClient(l.step)
		default:
			s.excused = math.MaxInt
		}
	}
}

// failsOnlyByRefusal reports whether a group's failures are all responses that no library would retry. Neither a fault
// nor a lack of connections explains those.
func failsOnlyByRefusal(c *topology.Clients) bool { return c.App == nil && c.Acks != "0" }

// dropsPerClient returns how many connections a fault can cost a client that has one at a time.
func dropsPerClient(fault *plan.Step) int {
	switch does := fault.Does; {
	case does.Ends, does.Pauses:
		return len(fault.Names)
	case does.Starts, does.Resumes:
		return 0
	}
	return 1
}

// noteHarm adds what a group has seen in a period that ends now.
func (l *Ledger) noteHarm(period *Group, now time.Time) {
	log := l.harmOf(period.Spec.Name)
	for kind := range harmKinds {
		n := kind.countIn(period)
		s := &log.current[kind]
		excused := min(max(n, 0), s.excused)
		s.excused -= excused
		n -= excused
		countsAsFailure := kind == losses && !log.current[failures].hasFault
		if n <= 0 || log.tolerated[kind] || countsAsFailure {
			continue
		}
		if s.count == 0 {
			s.from = l.step
			s.outlastsFrom = l.betweenSteps != nil
		}
		s.count += n
		s.inStep += n
		mayBeOfConnection := failsOnlyByRefusal(period.Spec) && period.Counts[fleet.CountDropped]+period.Counts[fleet.CountRefused] > 0
		if s.lastError == "" || !mayBeOfConnection {
			s.lastError = period.LastError
		}
	}
	isInOutage := log.current[failures].hasFault && !period.hasRecovered()
	needsMore := period.HidesThrottling() && !isInOutage && l.plan.ExceedsQuota(l.step.After, period.Spec)
	if period.isLate() && (period.WasThrottled() || needsMore) {
		log.behindAt = now
	}
	log.isBehind = !period.stopped && now.Sub(log.behindAt) < condition.Overdue // a backlog is sent in bursts
}

// isLate reports whether a client of the group has skipped a request or left records unread, or an application has waited for long.
func (g *Group) isLate() bool {
	const late = condition.Overdue / 4
	isLong := func(wait time.Duration) bool { return wait > late }
	return g.Health.Postponed > 0 || isLong(g.Health.Slowest.Wait) || slices.ContainsFunc(g.Pending[fleet.DelayLatency], isLong)
}

// WasThrottled reports whether a response to the group had a throttle time. A library does not tell.
func (g *Group) WasThrottled() bool { return g.Throttled+g.Counts[fleet.CountThrottled] > 0 }

// HidesThrottling reports whether a quota may hold the group back without a throttle time that it reports. A broker
// may just return fewer records to a consumer.
func (g *Group) HidesThrottling() bool {
	return g.isReal() || g.Health.Postponed > 0 || g.Health.Oldest.Behind
}

// judgeHarms applies the passed conditions of a step to its episodes, and ends those of the groups that have recovered.
func (l *Ledger) judgeHarms(passed []topology.Check, results []CheckResult) {
	all := l.Groups()
	for _, g := range all {
		log := l.harmOf(g.Spec.Name)
		for kind := range harmKinds {
			s := &log.current[kind]
			s.expected = s.expected || all.anyExpects(kind.canBeExpectedBy(passed), kind.expectedBy(g.Spec), g)
			tolerated := 0
			for i := range passed {
				c := &passed[i]
				s.expected = s.expected || g.Spec.Acks == "0" && g.countsDrops(c, &results[i])
				if c.Metric.Is(kind.boundedBy()...) && g.isMeasuredBy(c) {
					tolerated = max(tolerated, all.toleratedEvents(c, &results[i], g))
				}
			}
			log.tolerated[kind] = tolerated > 0
			s.count -= min(tolerated, s.inStep)
			log.endStep(kind, g)
		}
	}
}

// endStep ends the episode of a kind if the group has recovered.
func (log *harmLog) endStep(kind harmKind, g *Group) {
	s := &log.current[kind]
	lasts := kind == backlogs && (log.isBehind || g.WasThrottled())
	if !g.hasRecovered() || lasts {
		// A producer may give up no further record, so the wait in which it lost the first must expect them.
		if isLossInWait := kind == losses && s.count > 0 && s.from.For > 0; !isLossInWait {
			s.outlastsFrom = s.count > 0
		}
		return
	}
	log.ended[kind] = log.unexpected(kind)
	*s = harmEpisode{}
}

// hasRecovered reports whether the group's latest requests have all succeeded.
func (g *Group) hasRecovered() bool {
	if g.Spec.App != nil {
		return g.Working == g.Spec.Count
	}
	return g.Connected > 0 && g.Health.Failing+g.Health.Unanswered+g.Unconfirmed == 0
}

// unexpected returns the episodes of a kind that nothing has covered.
func (log *harmLog) unexpected(kind harmKind) []harmEpisode {
	if s := log.current[kind]; s.count > 0 && !s.expected {
		return append(slices.Clip(log.ended[kind]), s)
	}
	return log.ended[kind]
}

// unexpectedHarm describes the harm to a group that the file does not expect.
func (l *Ledger) unexpectedHarm(g *Group) []string {
	name := g.Spec.Name
	log := l.harmOf(name)
	var lines []string
	describe := func(kind harmKind, noun string, metric condition.Family) {
		episodes := log.unexpected(kind)
		if len(episodes) == 0 {
			return
		}
		count := 0
		var remedies []string
		for _, s := range episodes {
			count += s.count
			remedies = append(remedies, l.expectEpisode(s, name+"."+string(metric)))
		}
		first := episodes[0].from
		lines = append(lines, fmt.Sprintf("group %s had %s, the first in step %d (line %d) and the last with %q, "+
			"and no condition expects that; assert {%[1]s.%[6]s: 0} in step %[3]d to fail on it, or to expect it, %[7]s",
			name, textfmt.Plural(count, noun), first.Number, first.At.Line, report.Clean(episodes[len(episodes)-1].lastError),
			metric, strings.Join(remedies, ", and ")))
	}
	if g.Spec.Acks == "0" {
		describe(denials, "denied request", condition.Dropped)
		describe(failures, "dropped connection", condition.Dropped)
	} else {
		describe(denials, "denied request", condition.Denied)
		describe(failures, "error", condition.Errors)
		describe(losses, "lost record", condition.Errors)
	}
	if log.isBehind && !log.current[backlogs].expected && !log.tolerated[backlogs] {
		lines = append(lines, fmt.Sprintf("group %s is throttled and behind at the end, and no condition expects that; "+
			"to expect it, %s", name, g.expectBacklog()))
	}
	return lines
}
