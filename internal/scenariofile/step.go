package scenariofile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

const (
	pollEvery    = 100 * time.Millisecond
	inspectEvery = time.Second
	// settleTime is how long the runner waits for what is under way: a request that decides a latency, or a stopped broker's FIN.
	settleTime = 2 * time.Second
)

// failedError is a fault of what is under test. Any other error of a step makes it inconclusive.
type failedError struct{ error }

func (r *run) runStep(ctx context.Context, i int) *StepResult {
	s, began := &r.lab.Scenario.Steps[i], time.Now()
	r.step = &StepResult{Number: i + 1, Name: s.Name, Line: s.At.Line, Checks: []CheckResult{}}
	r.tallies = tallies{}
	r.progress(s.Name)
	err := r.perform(ctx, s)
	r.step.Seconds, r.step.Groups, r.step.Outcome = time.Since(began).Seconds(), r.tallies.figures(), worstOf(r.step.Checks)
	var lines []string
	if ctx.Err() != nil {
		err = errors.New("interrupted")
	}
	if err != nil {
		r.step.Outcome, lines = Inconclusive, []string{fmt.Sprintf("%s: %v", s.At, err)}
		if _, failed := errors.AsType[failedError](err); failed {
			r.step.Outcome = Failed
		}
	}
	if r.step.Outcome != Passed && ctx.Err() == nil {
		if short := r.outOfDescriptors(ctx, s); len(short) > 0 {
			r.step.Outcome, lines = Inconclusive, append(short, lines...)
		}
	}
	for k := range r.step.Checks {
		if c := &r.step.Checks[k]; c.Outcome != Passed {
			lines = append(lines, c.problem(r.Result.File))
		}
	}
	if len(lines) > 0 {
		r.step.Notes = append(r.step.Notes, r.lastErrors()...)
		r.step.Message = strings.Join(append(lines, r.step.Notes...), "\n")
	} else {
		r.step.Notes = append(r.step.Notes, r.absent()...)
	}
	return r.step
}

// perform carries out the action, waits, and checks the conditions. It leaves them in the step's result.
func (r *run) perform(ctx context.Context, s *topology.Step) error {
	r.resetDescriptors(ctx)
	r.population.ForgetWork()
	if err := r.resetKernel(ctx); err != nil {
		return err
	}
	if slices.Contains([]topology.Action{topology.ActionStop, topology.ActionKill, topology.ActionStart, topology.ActionRestart}, s.Action) {
		r.sampler.skipClients()
	}
	if err := r.act(ctx, s); err != nil {
		return err
	}
	if s.Action != topology.ActionExec { // applications must work after the action, not during it
		r.population.ForgetWork()
	}
	for node, stopped := range r.stopped {
		r.sampler.SetStopped(node, stopped)
	}
	until, err := r.wait(ctx, s)
	if err != nil {
		return err
	}
	if worstOf(until) != Passed {
		r.step.Notes = append(r.step.Notes, fmt.Sprintf("until timed out after %v", s.Timeout))
	}
	asserted, err := r.assert(ctx, s.Assert)
	if err == nil {
		err = r.inspect(ctx)
	}
	if err == nil { // otherwise the conditions were not measured on the lab that the file describes
		r.step.Checks = append(append(r.step.Checks, until...), asserted...)
	}
	return err
}

// wait waits for the step's time or conditions, and returns the conditions as they were last.
func (r *run) wait(ctx context.Context, s *topology.Step) ([]CheckResult, error) {
	limit, began := s.For, time.Now()
	if len(s.Until) > 0 {
		limit = s.Timeout
	}
	var checks []CheckResult
	_, err := poll(ctx, limit, func() (bool, error) {
		if err := r.refresh(ctx); err != nil {
			return false, err
		}
		checks = r.evaluate(ctx, "until", s.Until)
		text := fmt.Sprintf("%.0fs of %v", time.Since(began).Seconds(), limit)
		for i := range checks {
			if c := &checks[i]; c.Outcome != Passed {
				text = fmt.Sprintf("%s is %s, waiting for %s, %s", c.Metric, cmp.Or(c.Observed, "unknown"), c.Expected, text)
				break
			}
		}
		r.progress(text)
		return len(checks) > 0 && worstOf(checks) == Passed, nil
	})
	return checks, err
}

// assert checks conditions against the step as it has ended. One that is undecided because something is still under way gets
// a moment more.
func (r *run) assert(ctx context.Context, conditions []topology.Check) ([]CheckResult, error) {
	checks := r.evaluate(ctx, "assert", conditions)
	undecided := func(c *CheckResult) bool {
		return c.awaitsResponse || c.Outcome == Inconclusive && c.Value != nil && !c.Exact
	}
	_, err := poll(ctx, settleTime, func() (bool, error) {
		done := true
		for i := range checks {
			if !undecided(&checks[i]) {
				continue
			}
			if err := r.take(); err != nil {
				return false, err
			}
			checks[i] = r.evaluate(ctx, "assert", conditions[i:i+1])[0]
			done = done && !undecided(&checks[i])
		}
		return done, nil
	})
	return checks, err
}

// poll calls done until it reports true, and a last time when the limit has passed.
func poll(ctx context.Context, limit time.Duration, done func() (bool, error)) (bool, error) {
	deadline := time.Now().Add(limit)
	for {
		last := !time.Now().Before(deadline)
		if ok, err := done(); ok || err != nil || last {
			return ok, err
		}
		select {
		case <-time.After(min(pollEvery, time.Until(deadline))):
		case <-ctx.Done():
			return false, context.Cause(ctx)
		}
	}
}

func (r *run) evaluate(ctx context.Context, kind string, conditions []topology.Check) []CheckResult {
	results := make([]CheckResult, len(conditions))
	for i := range conditions {
		c := &conditions[i]
		if c.Metric.Prefix == condition.GroupPrefix {
			results[i] = r.tallies.check(kind, c)
		} else {
			results[i] = judge(kind, c, r.observeNodes(ctx, c), "")
		}
	}
	return results
}

// take adds what the clients have seen since the last call to the step.
func (r *run) take() error {
	later, err := r.population.Take()
	r.tallies.extend(later)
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
