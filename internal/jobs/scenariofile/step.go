package scenariofile

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/wait"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

const (
	inspectEvery = time.Second
	settleTime   = verdict.SettleTime
)

func (r *run) runStep(ctx context.Context, s *plan.Step) *StepResult {
	began := time.Now()
	r.planned = s
	r.step = &StepResult{Number: s.Number, Name: s.Name, Line: s.At.Line, Change: s.Change(), Checks: []verdict.CheckResult{}}
	r.markStart(began)
	r.progress(s.Name)
	r.resetCPU(ctx)
	err := r.perform(ctx, s, r.ledger.Begin(s))
	r.step.Seconds = time.Since(began).Seconds()
	cpuWait, cpuShortage := r.measureCPU(ctx)
	r.ledger.NoteCPUWait(cpuWait)
	r.step.Groups = r.groups().Figures()
	r.step.Outcome = verdict.WorstOf(r.step.Checks)
	var lines []string
	if ctx.Err() != nil {
		err = errors.New("interrupted")
	}
	if err != nil {
		r.step.Outcome, lines = verdict.Inconclusive, []string{fmt.Sprintf("%s: %v", s.At, err)}
		if _, failed := errors.AsType[verdict.FailedError](err); failed {
			r.step.Outcome = verdict.Failed
		}
	}
	for name, pid := range r.brokerPIDs(ctx) {
		r.takeCounters(ctx, name, pid)
	}
	if short := r.outOfDescriptors(ctx, s); len(short) > 0 {
		r.step.Outcome = verdict.Inconclusive
		lines = append(short, lines...)
	}
	isFencedByLoad := err == nil && cpuShortage != nil && r.hasUnplannedFencing(s)
	if isFencedByLoad {
		r.step.Outcome = verdict.Inconclusive
		lines = append(lines, fmt.Sprintf("%s: not measured: brokers were too slow to send heartbeats or metrics", s.At))
	}
	full := r.outOfMemory(ctx)
	if len(full) > 0 {
		r.step.Outcome = verdict.Failed
		lines = append(lines, fmt.Sprintf("%s: a broker ran out of memory", s.At))
	}
	if len(lines) == 0 {
		r.step.undecidedModels = verdict.UndecidedModels(r.step.Checks)
	}
	r.step.Notes = append(r.step.Notes, r.restartNote(s)...)
	lookForCauses := sync.OnceValue(func() causes { return r.findCauses(ctx, began) })
	hadPassed := r.step.Outcome == verdict.Passed
	if hadPassed && cpuShortage != nil {
		r.doubtPasses(s, cpuWait, cpuShortage, lookForCauses)
	}
	if r.step.Outcome == verdict.Passed {
		r.ledger.Pass(r.step.Checks)
		r.step.Notes = append(r.step.Notes, r.groups().Absent()...)
		return r.step
	}
	found := lookForCauses()
	r.reportCloseReasons()
	hadFailed := r.step.Outcome == verdict.Failed
	if cpuShortage != nil && hadFailed && !found.isCertain && len(full) == 0 {
		r.excuseLateness(s, err, cpuWait, cpuShortage, found.full)
	}
	others := r.reportCauses(slices.Concat(full, found.findings))
	groups := r.groups()
	r.step.Notes = slices.Concat(groups.LastErrors(), groups.SlowestRequests(r.step.Checks), r.step.Notes, others)
	switch isExcused := (hadFailed || hadPassed) && r.step.Outcome == verdict.Inconclusive; {
	case cpuShortage == nil:
	case isExcused || isFencedByLoad:
		r.step.Notes = slices.Insert(r.step.Notes, 0, shortageNote(cpuShortage))
	case len(r.step.Causes) == 0 && groups.MayLackCPU(cpuWait):
		r.step.Notes = append(r.step.Notes, "meanwhile, "+cpuShortage.Evidence)
	}
	r.describeProblems(lines)
	return r.step
}

// describeProblems writes the message of a step that did not pass. It begins with lines.
func (r *run) describeProblems(lines []string) {
	for k := range r.step.Checks {
		c := &r.step.Checks[k]
		if c.Outcome != verdict.Passed && (!c.NoEvidence || r.step.Outcome == verdict.Inconclusive) {
			lines = append(lines, c.Problem(r.Result.File))
		}
	}
	explanation := slices.Concat(firstLines(r.step.Causes, "causes"), r.withoutCause(), r.overshootHints())
	r.step.Message = strings.Join(slices.Concat(lines, explanation, r.step.Notes), "\n")
}

// perform carries out the action, waits, and checks the conditions. It leaves them in the step's result.
func (r *run) perform(ctx context.Context, s *plan.Step, before verdict.Groups) error {
	r.beginCounters(ctx)
	r.population.ForgetWork()
	if s.FollowsAwaitedEnd {
		r.population.ForgetSuccesses()
	}
	if err := r.resetKernel(ctx); err != nil {
		return err
	}
	if useless := slices.Concat(r.untilWithoutEBPF(ctx, s), r.heldBefore(ctx, s, before)); len(useless) > 0 {
		r.step.Checks = useless
		return nil
	}
	if s.Does.Starts || s.Does.Signals() {
		r.sampler.skipClients()
		r.sampler.arrivals.forget(s.Names)
	}
	if err := r.act(ctx, s); err != nil {
		return err
	}
	r.skipCPUOfAction(ctx, s)
	waitedForProgram := s.Does.Runs || (s.Does.Waits && len(s.Programs) > 0)
	if !waitedForProgram { // applications must work after the action, not during it
		r.population.ForgetWork()
	}
	for node, stopped := range r.stopped {
		r.sampler.SetStopped(node, stopped)
	}
	until, err := r.await(ctx, s)
	if err != nil {
		return err
	}
	r.ledger.EndWait()
	limit := r.evidenceTimeout(s)
	if verdict.WorstOf(until) != verdict.Passed {
		limit = settleTime
		if !isUndecidable(until) {
			r.step.Notes = append(r.step.Notes, fmt.Sprintf("until timed out after %v", s.Timeout))
		}
	}
	asserted, err := r.assert(ctx, s.Assert, limit)
	if err == nil {
		err = r.inspect(ctx)
	}
	if err == nil && r.endedNode != "" && len(asserted) > 0 {
		err = fmt.Errorf("assert is not measured, because node %s has ended: move it to the step that awaits the node", r.endedNode)
	}
	if err == nil { // otherwise the conditions were not measured on the lab that the file describes
		for _, p := range r.named {
			p.EndStep(s, r.plan.Next(s), asserted)
		}
		r.step.Checks = append(append(r.step.Checks, until...), asserted...)
	}
	return err
}

// await waits for the step's time or conditions, and returns the conditions as they were last.
func (r *run) await(ctx context.Context, s *plan.Step) ([]verdict.CheckResult, error) {
	limit, began := s.For, time.Now()
	if len(s.Until) > 0 {
		limit = s.Timeout
	}
	waiting := waitProgress{limit: limit}
	var checks []verdict.CheckResult
	_, err := wait.PollAt(ctx, r.pollPause(), limit, func() (bool, error) {
		if err := r.refresh(ctx); err != nil {
			return false, err
		}
		checks = r.evaluate(ctx, "until", s.Until)
		r.progress(waiting.describe(s.Until, checks, time.Since(began)))
		return len(checks) > 0 && verdict.WorstOf(checks) == verdict.Passed || isUndecidable(checks), nil
	})
	if time.Since(began) >= s.Timeout {
		r.stopWaiting(ctx, s.Until, checks)
	}
	return checks, err
}

// stopWaiting judges the conditions that still wait for the first response to some clients on what has arrived.
func (r *run) stopWaiting(ctx context.Context, conditions []topology.Check, checks []verdict.CheckResult) {
	for i := range checks {
		if c := &checks[i]; c.AwaitsClients {
			r.ledger.StopWaiting(&conditions[i])
			*c = r.check(ctx, c.Kind, &conditions[i], r.groups())
		}
	}
}

// pollPause returns the pause between two readings of the clients. A reading visits every client, so the pause grows
// with their number, as that between two samples does.
func (r *run) pollPause() time.Duration { return r.sampler.every / 2 }

// evidenceTimeout returns how long a step's "assert" conditions may wait for their evidence.
func (r *run) evidenceTimeout(s *plan.Step) time.Duration {
	limit := max(s.Timeout, settleTime)
	for _, g := range r.groups() {
		if g.Spec.App != nil { // working may have to wait for the next record
			limit = max(limit, g.Round+settleTime)
		}
	}
	return limit
}

// isUndecidable reports whether waiting for the conditions is useless: at least one cannot be measured in this step,
// and all others have passed or hold without evidence. Any other condition could still fail the step at its timeout.
func isUndecidable(checks []verdict.CheckResult) bool {
	hasFinal := false
	for i := range checks {
		c := &checks[i]
		mayChange := !c.Final && !c.NoEvidence && c.Outcome != verdict.Passed
		if mayChange {
			return false
		}
		hasFinal = hasFinal || c.Final
	}
	return hasFinal
}

// assert checks conditions against the step as it has ended. One whose evidence is on its way waits for it, up to limit.
func (r *run) assert(ctx context.Context, conditions []topology.Check, limit time.Duration) ([]verdict.CheckResult, error) {
	checks, began := r.evaluate(ctx, "assert", conditions), time.Now()
	again := make([]bool, len(checks))
	long := slices.ContainsFunc(checks, func(c verdict.CheckResult) bool { return c.Wait > settleTime && !c.AwaitsClients })
	for i := range checks { // a counter that is 0 must stay so during a long wait, which no other step covers
		isZero := checks[i].Value != nil && *checks[i].Value == 0
		again[i] = long && conditions[i].Metric.Counter && checks[i].Outcome != verdict.Failed && isZero
	}
	if !slices.ContainsFunc(checks, func(c verdict.CheckResult) bool { return c.Wait > 0 }) {
		return checks, nil
	}
	_, err := wait.PollAt(ctx, r.pollPause(), limit, func() (bool, error) {
		if err := r.refresh(ctx); err != nil {
			return false, err
		}
		done := true
		for i := range checks {
			if c := &checks[i]; c.Wait > 0 || again[i] {
				*c = r.evaluate(ctx, "assert", conditions[i:i+1])[0]
				if c.Wait > time.Since(began) {
					done = false
					r.progress(c.Metric + " is undecided: " + c.Note)
				}
			}
		}
		return done, nil
	})
	r.stopWaiting(ctx, conditions, checks)
	return checks, err
}

// heldBefore returns the until of a connect step if it holds before the new clients have done anything, and otherwise nil. Such a
// step would end at once, and say nothing about them.
func (r *run) heldBefore(ctx context.Context, s *plan.Step, before verdict.Groups) []verdict.CheckResult {
	if !s.Does.Connects {
		return nil
	}
	start := r.ledger.AtStart(before)
	var checks []verdict.CheckResult
	for i := range s.Until {
		c := r.check(ctx, "until", &s.Until[i], start)
		if c.Outcome != verdict.Passed && !c.NoEvidence {
			return nil
		}
		c.Outcome, c.NoEvidence = verdict.Inconclusive, true
		c.Note = fmt.Sprintf("it holds before %s has connected: wait for the new clients", strings.Join(s.Names, ", "))
		checks = append(checks, c)
	}
	return checks
}

// groups returns the clients of the current step.
func (r *run) groups() verdict.Groups { return r.ledger.Groups() }

func (r *run) evaluate(ctx context.Context, kind string, conditions []topology.Check) []verdict.CheckResult {
	results, clients := make([]verdict.CheckResult, len(conditions)), r.groups()
	for i := range conditions {
		results[i] = r.check(ctx, kind, &conditions[i], clients)
	}
	return results
}

func (r *run) check(ctx context.Context, kind string, c *topology.Check, clients verdict.Groups) verdict.CheckResult {
	if c.Metric.Prefix == condition.GroupPrefix {
		return clients.Check(kind, c)
	}
	if c.Metric.Prefix == condition.ProgramPrefix {
		return r.named[c.Prefix].CheckOutput(kind, c)
	}
	observed := r.observeNodes(ctx, c)
	result := clients.CheckNodes(kind, c, observed)
	isStopped := func(n *topology.Node) bool { return r.stopped[n.Name] }
	result.Final = !observed.Measured && slices.ContainsFunc(plan.Selected(r.lab, c), isStopped)
	return result
}

// take adds what the clients have seen since the last call to the step.
func (r *run) take() error {
	later, err := r.population.Take()
	r.ledger.Add(later)
	r.sampleClients(later, false)
	return err
}

// refresh brings the step's tallies up to date, and now and then inspects the lab.
func (r *run) refresh(ctx context.Context) error {
	if time.Since(r.inspected) > inspectEvery {
		if err := r.inspect(ctx); err != nil {
			return err
		}
	}
	return r.take()
}

func (r *run) progress(text string) {
	r.watcher.Progress(fmt.Sprintf("step %d of %d: %s", r.step.Number, r.Result.StepsInFile, text))
}
