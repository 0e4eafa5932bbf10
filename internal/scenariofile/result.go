package scenariofile

import (
	"fmt"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/condition"
	"github.com/brokerlab/brokerlab/internal/labconfig/configset"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Outcome is how a scenario, a step or a condition ended.
type Outcome string

// The outcomes.
const (
	Passed       Outcome = "passed"
	Failed       Outcome = "failed"
	Inconclusive Outcome = "inconclusive" // it could not run, or could not be measured
)

// Mark is the outcome as one character.
func (o Outcome) Mark() string {
	return map[Outcome]string{Passed: "✓", Failed: "✗", Inconclusive: "?"}[o]
}

// Result is one run of a scenario file.
type Result struct {
	File    string       `json:"file"`
	Name    string       `json:"name"`
	Set     string       `json:"set,omitempty"` // KEY=VALUE of the compared configs or, without a comparison, of all Configs
	Target  string       `json:"target"`
	Outcome Outcome      `json:"outcome"`
	Message string       `json:"message,omitempty"` // why it did not pass
	Seconds float64      `json:"seconds"`
	Steps   []StepResult `json:"steps"` // those that ran
	// Links has the packets that each link delivered, lost as configured, and dropped for lack of CPU time.
	Links []netlab.LinkStatus `json:"links,omitempty"`
	// StepsInFile is more than len(Steps) if a step ended the scenario.
	StepsInFile int    `json:"stepsInFile"`
	Evidence    string `json:"evidence,omitempty"` // the directory with logs and client records
	Lab         string `json:"lab,omitempty"`      // that was kept
	// Configs are those of --set, without the values of secrets.
	Configs map[string]string `json:"configs,omitempty"`

	label configset.Set // the compared configs
}

// Title is the name of the scenario's spec.
func (r *Result) Title() string {
	return strings.TrimSuffix(fmt.Sprintf("%s (%s) with %s", r.Name, r.File, r.Set), " with ")
}

// StepResult is one step that ran.
type StepResult struct {
	Number  int           `json:"number"` // from 1
	Name    string        `json:"name"`
	Line    int           `json:"line"`
	Outcome Outcome       `json:"outcome"`
	Message string        `json:"message,omitempty"` // why it did not pass
	Seconds float64       `json:"seconds"`
	Checks  []CheckResult `json:"checks"`
	Notes   []string      `json:"notes,omitempty"`
	// Causes are the limits that were reached, the stopped nodes and the cuts, if the step did not pass.
	Causes []string `json:"causes,omitempty"`
	// Groups has the gauges and counters of each client group that has been connected.
	Groups map[string]map[string]int `json:"groups"`

	gaveUp map[string][]time.Duration // by group, the admission waits of clients that gave up earlier in an outage that goes on
}

// CheckResult is one condition.
type CheckResult struct {
	Kind     string  `json:"kind"` // until or assert
	Line     int     `json:"line"`
	Column   int     `json:"column"`
	Metric   string  `json:"metric"` // with its prefix
	Expected string  `json:"expected"`
	Observed string  `json:"observed"` // "" if nothing was measured
	Outcome  Outcome `json:"outcome"`
	Note     string  `json:"note"` // the source of the value, or why there is none
	// Value is in seconds, bytes or a count. Unless Exact is set, it is a lower bound.
	Value *float64 `json:"value,omitempty"`
	Exact bool     `json:"exact"`
	// NoEvidence marks an inconclusive condition that holds only because there was nothing to count. Its step can still pass.
	NoEvidence bool `json:"noEvidence,omitempty"`

	wait time.Duration // how long the evidence that decides it may still take
}

// judge evaluates a condition.
func judge(kind string, c *topology.Check, o condition.Observation) CheckResult {
	checked := c.Check(o)
	metric, expected, _ := strings.Cut(c.String(), " ")
	r := CheckResult{
		Kind: kind, Line: c.At.Line, Column: c.At.Column, Metric: metric, Expected: expected,
		Observed: checked.Observed, Note: checked.Note, Outcome: Inconclusive,
	}
	if o.Measured {
		r.Value, r.Exact = &o.Low, o.Low == o.High
	}
	switch {
	case checked.Outcome == condition.Failed:
		r.Outcome = Failed
	case checked.Outcome == condition.Passed:
		r.Outcome = Passed
	case checked.Outcome == condition.NoEvidence:
		r.NoEvidence, r.Note = true, "no evidence: "+r.Note
	case checked.Gap != nil:
		r.wait = checked.Gap.Wait
	case o.Measured: // a bound, which may become exact
		r.wait = settleTime
	}
	return r
}

// problem describes a condition that did not pass.
func (c *CheckResult) problem(file string) string {
	text := fmt.Sprintf("%s:%d:%d: %s %s: expected %s", file, c.Line, c.Column, c.Kind, c.Metric, c.Expected)
	if c.Observed != "" {
		text += ", observed " + c.Observed
	}
	if c.Outcome == Inconclusive {
		return text + "; not measured: " + c.Note
	}
	return text + " (" + c.Note + ")"
}

// worstOf returns the outcome of conditions. Those without evidence count only if none has evidence.
func worstOf(checks []CheckResult) Outcome {
	var outcomes []Outcome
	for i := range checks {
		if !checks[i].NoEvidence {
			outcomes = append(outcomes, checks[i].Outcome)
		}
	}
	if len(outcomes) == 0 && len(checks) > 0 {
		return Inconclusive
	}
	return condition.Worst(outcomes...)
}

// Unchecked describes the conditions without evidence in the steps that passed.
func (r *Result) Unchecked() []string {
	var all []string
	for i := range r.Steps {
		s := &r.Steps[i]
		for k := range s.Checks {
			if c := &s.Checks[k]; c.NoEvidence && s.Outcome == Passed {
				all = append(all, fmt.Sprintf("%s %s in step %d (%s)", c.Metric, c.Expected, s.Number, c.Note))
			}
		}
	}
	return all
}
