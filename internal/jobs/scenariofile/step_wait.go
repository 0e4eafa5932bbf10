package scenariofile

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/base/wait"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// This file has the waits of a step: for its time or its "until", for the evidence of its "assert", and for the clients
// in flight that it is about to disconnect.

// await waits for the step's time or conditions, and returns the conditions as they were last.
func (r *run) await(ctx context.Context, s *plan.Step) ([]verdict.CheckResult, error) {
	limit, began := s.For, time.Now()
	if len(s.Until) > 0 {
		limit = s.Timeout
	}
	waiting := waitProgress{limit: limit}
	var checks []verdict.CheckResult
	held := make(earlyHolds, len(s.Until))
	defer func() { r.step.note(held.advice(s.Until, checks)...) }()
	isDecided := func() (bool, error) {
		if err := r.refresh(ctx); err != nil {
			return false, err
		}
		checks = r.evaluate(ctx, "until", s.Until)
		held.add(checks)
		r.ledger.NoteUntil(verdict.HoldForNow(checks))
		r.step.progress(waiting.describe(s.Until, checks, time.Since(began)))
		return len(checks) > 0 && verdict.WorstOf(checks) == outcome.Passed || isUndecidable(checks), nil
	}
	decided, err := wait.PollAt(ctx, r.pollPause(), limit, isDecided)
	if decided || err != nil {
		return checks, err
	}
	r.stopWaiting(ctx, s.Until, checks)
	isOpen := func() bool { return verdict.HoldForNow(checks) && verdict.WorstOf(checks) != outcome.Passed }
	if isOpen() { // the conditions have held in time, but the clients in flight may need longer than a short timeout
		_, err = wait.PollAt(ctx, r.pollPause(), r.ledger.FlightTimeout(), func() (bool, error) {
			_, refreshErr := isDecided()
			return !isOpen(), refreshErr
		})
	}
	return checks, err
}

// stopWaiting judges the bounds on errors and denied that still wait without the clients that are not due.
func (r *run) stopWaiting(ctx context.Context, conditions []topology.Check, checks []verdict.CheckResult) {
	for i := range checks {
		if c := &checks[i]; c.Awaits != "" && c.Outcome != outcome.Failed && verdict.CountsErrors(&conditions[i]) {
			r.ledger.StopWaiting(&conditions[i])
			*c = r.check(ctx, c.Kind, &conditions[i], r.groups())
		}
	}
}

// pollPause returns the pause between two readings of the clients. A reading visits every client, so the pause grows
// with their number, as that between two samples does.
func (r *run) pollPause() time.Duration { return r.timeline.every / 2 }

// evidenceTimeout returns how long a step may wait for evidence after its "until" or "for".
func (r *run) evidenceTimeout(s *plan.Step) time.Duration {
	limit := max(s.Timeout, settleTime, r.ledger.FlightTimeout())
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
		mayChange := !c.Final && !c.NoEvidence && c.Outcome != outcome.Passed
		if mayChange {
			return false
		}
		hasFinal = hasFinal || c.Final
	}
	return hasFinal
}

// assert checks the step's "assert" conditions against the step as it has ended. One whose evidence is on its way waits
// for it, but only briefly unless the step's "until" holds.
func (r *run) assert(ctx context.Context, s *plan.Step, untilHolds bool) ([]verdict.CheckResult, error) {
	checks, began := r.evaluate(ctx, "assert", s.Assert), time.Now()
	isOpen := func(c verdict.CheckResult) bool { return c.Wait > 0 || c.Awaits != "" }
	if !slices.ContainsFunc(checks, isOpen) {
		return checks, nil
	}
	limit := settleTime
	if untilHolds {
		limit = r.evidenceTimeout(s)
	}
	awaited := ""
	held := make(earlyHolds, len(checks))
	staysZero := mustStayZero(s.Assert, checks)
	_, err := wait.PollAt(ctx, r.pollPause(), limit, func() (bool, error) {
		if err := r.refresh(ctx); err != nil {
			return false, err
		}
		held.add(checks)
		done := true
		clients := r.groups()
		for i := range checks {
			c := &checks[i]
			if !isOpen(*c) && !staysZero[i] {
				continue
			}
			*c = r.check(ctx, "assert", &s.Assert[i], clients)
			switch {
			case c.Awaits != "":
				done = false
				awaited = cmp.Or(awaited, c.Awaits)
				r.step.progress(c.Metric + " waits for " + c.Awaits)
			case c.Wait > time.Since(began):
				done = false
				r.step.progress(c.Metric + " is undecided: " + c.Note)
			}
		}
		return done, nil
	})
	r.stopWaiting(ctx, s.Assert, checks)
	for i := range checks {
		if c := &checks[i]; c.Awaits != "" && untilHolds {
			c.LeaveOpen()
		}
	}
	r.step.note(held.advice(s.Assert, checks)...)
	r.step.noteWaitFor(awaited, time.Since(began))
	return checks, err
}

// mustStayZero returns, for each condition, whether it is on a counter that is 0 and must stay so while other conditions
// wait, because no other step covers that time. A short wait is exempt, and so is that of a bound on errors or denied,
// which can last for as long as clients are idle.
func mustStayZero(conditions []topology.Check, checks []verdict.CheckResult) []bool {
	extendsStep := false
	for i := range checks {
		awaitsClients := checks[i].Awaits != "" && !verdict.CountsErrors(&conditions[i])
		extendsStep = extendsStep || awaitsClients || checks[i].Wait > settleTime
	}
	must := make([]bool, len(checks))
	for i := range checks {
		isZero := checks[i].Value != nil && *checks[i].Value == 0
		holdsAtZero := conditions[i].Metric.Counter && checks[i].Outcome != outcome.Failed && isZero
		must[i] = holdsAtZero && extendsStep
	}
	return must
}

// earlyHolds has, for each condition of a wait, the clients in flight when it first held, or "".
type earlyHolds []string

func (h earlyHolds) add(checks []verdict.CheckResult) {
	for i := range checks {
		if checks[i].HoldsForNow {
			h[i] = cmp.Or(h[i], checks[i].Awaits)
		}
	}
}

// advice says what to write in place of the conditions that have failed, and held only while clients were in flight.
func (h earlyHolds) advice(conditions []topology.Check, last []verdict.CheckResult) []string {
	var lines []string
	for i := range last {
		c := &last[i]
		hasOwnHint := verdict.Unmet{Condition: &conditions[i], Result: c}.Overshot()
		if h[i] != "" && c.Outcome == outcome.Failed && !hasOwnHint {
			lines = append(lines, fmt.Sprintf("%s %s held only while waiting for %s: if the lab is right, write the value "+
				"that holds once they have connected", c.Metric, c.Expected, h[i]))
		}
	}
	return lines
}

// awaitBeforeDisconnect waits for the clients in flight that a step is about to disconnect. The ledger is still at the
// previous step.
func (r *run) awaitBeforeDisconnect(ctx context.Context, s *plan.Step) error {
	if !s.Does.Disconnects {
		return nil
	}
	began := time.Now()
	awaited, err := r.awaitFlight(ctx, s.Names, r.step.progress)
	r.step.noteWaitFor(awaited, time.Since(began))
	return err
}

// awaitFlight waits for the clients in flight of some groups that are about to end, or of all if groups is nil. It
// returns a description of those that were in flight at first.
func (r *run) awaitFlight(ctx context.Context, groups []string, progress func(string)) (awaited string, err error) {
	ending := r.ledger.BeginEnding(groups)
	defer ending.Close()
	if awaited = ending.Awaited(); awaited == "" {
		return "", nil
	}
	_, err = wait.PollAt(ctx, r.pollPause(), r.evidenceTimeout(r.step.planned), func() (bool, error) {
		takeErr := r.take()
		r.holdQueues(ctx)
		left := ending.Awaited()
		if left != "" {
			progress("waiting for " + left)
		}
		return left == "", takeErr
	})
	r.ledger.Recheck()
	r.ledger.CountStarted()
	r.measurePeaks(ctx) // with the connections of these clients
	return awaited, err
}
