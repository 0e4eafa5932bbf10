package verdict

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// SettleTime is how long a step waits for what is under way: a request that decides a latency, or a stopped broker's FIN.
const SettleTime = 2 * time.Second

// FailedError is a fault of what is under test. Any other error of a step makes it inconclusive.
type FailedError struct {
	error

	Late bool // something has not happened in time
}

// Failf returns a [FailedError].
func Failf(format string, args ...any) error { return FailedError{error: fmt.Errorf(format, args...)} }

// Latef returns a [FailedError] for something that has not happened in time.
func Latef(format string, args ...any) error {
	return FailedError{error: fmt.Errorf(format, args...), Late: true}
}

// CheckResult is one condition.
type CheckResult struct {
	Kind     string          `json:"kind"` // until or assert
	Line     int             `json:"line"`
	Column   int             `json:"column"`
	Metric   string          `json:"metric"` // with its prefix
	Expected string          `json:"expected"`
	Observed string          `json:"observed"` // "" if nothing was measured
	Outcome  outcome.Outcome `json:"outcome"`
	Note     string          `json:"note"` // the source of the value, or why there is none
	// Value is in seconds, bytes, percent or a count. Unless Exact is set, it is a lower bound.
	Value *float64 `json:"value,omitempty"`
	Exact bool     `json:"exact"`
	// NoEvidence marks an inconclusive condition that holds only because there was nothing to count. Its step can still pass.
	NoEvidence bool `json:"noEvidence,omitempty"`

	// Wait is how long the evidence that decides the condition may still take.
	Wait time.Duration `json:"-"`
	// Awaits describes the clients in flight that could change the outcome, or is "". HoldsForNow is set if the condition
	// holds without them.
	Awaits      string `json:"-"`
	HoldsForNow bool   `json:"-"`
	// Late is set for a condition on a program that was still running, and so could have met it later.
	Late bool `json:"-"`
	// Final is set if the condition cannot be measured for the rest of its step.
	Final bool `json:"-"`
	// Models are the client groups whose models are the only reason why the condition is inconclusive. Their real
	// libraries could decide the condition.
	Models []string `json:"-"`
}

// Judge evaluates a condition.
func Judge(kind string, c *topology.Check, o condition.Observation) CheckResult {
	checked := c.Check(o)
	metric, expected, _ := strings.Cut(c.String(), " ")
	r := CheckResult{
		Kind: kind, Line: c.At.Line, Column: c.At.Column, Metric: metric, Expected: expected,
		Observed: checked.Observed, Note: checked.Note, Outcome: outcome.Inconclusive,
	}
	if o.Measured {
		r.Value, r.Exact = &o.Low, o.Low == o.High
	}
	switch {
	case checked.Outcome == outcome.Failed:
		r.Outcome = outcome.Failed
	case checked.Outcome == outcome.Passed:
		r.Outcome = outcome.Passed
	case checked.NoEvidence:
		r.NoEvidence, r.Note = true, "no evidence: "+r.Note
	case checked.Gap != nil:
		r.Wait = checked.Gap.Wait
	case o.Measured: // a bound, which may become exact
		r.Wait = SettleTime
	}
	return r
}

// LeaveOpen makes a result inconclusive because of the clients that it awaits.
func (c *CheckResult) LeaveOpen() {
	c.Outcome = outcome.Inconclusive
	c.NoEvidence = false
	c.Note = c.Awaits + " without a connection or a first response yet could change it"
}

// HoldForNow reports whether there are conditions, and all hold unless clients in flight change that.
func HoldForNow(checks []CheckResult) bool {
	assumed := slices.Clone(checks)
	for i := range assumed {
		if assumed[i].HoldsForNow {
			assumed[i].Outcome = outcome.Passed
		}
	}
	return len(checks) > 0 && WorstOf(assumed) == outcome.Passed
}

// Problem describes a condition that did not pass.
func (c *CheckResult) Problem(file string) string {
	text := fmt.Sprintf("%s:%d:%d: %s %s: expected %s", file, c.Line, c.Column, c.Kind, c.Metric, c.Expected)
	if c.Observed != "" {
		text += ", observed " + c.Observed
	}
	if c.Outcome == outcome.Inconclusive {
		return text + "; not measured: " + c.Note
	}
	return text + " (" + c.Note + ")"
}

// WorstOf returns the outcome of conditions. Those without evidence count only if none has evidence.
func WorstOf(checks []CheckResult) outcome.Outcome {
	var outcomes []outcome.Outcome
	for i := range checks {
		if !checks[i].NoEvidence {
			outcomes = append(outcomes, checks[i].Outcome)
		}
	}
	if len(outcomes) == 0 && len(checks) > 0 {
		return outcome.Inconclusive
	}
	return outcome.Worst(outcomes...)
}
