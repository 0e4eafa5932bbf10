package scenariofile

import (
	"fmt"
	"strings"

	"github.com/brokerlab/brokerlab/internal/labconfig/configset"
	"github.com/brokerlab/brokerlab/internal/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/netlab"
)

// Result is one run of a scenario file.
type Result struct {
	File    string          `json:"file"`
	Name    string          `json:"name"`
	Set     string          `json:"set,omitempty"` // KEY=VALUE of the compared configs or, without a comparison, of all Configs
	Target  string          `json:"target"`
	Outcome verdict.Outcome `json:"outcome"`
	Message string          `json:"message,omitempty"` // why it did not pass
	Seconds float64         `json:"seconds"`
	Steps   []StepResult    `json:"steps"` // those that ran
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
	Number  int                   `json:"number"` // from 1
	Name    string                `json:"name"`
	Line    int                   `json:"line"`
	Outcome verdict.Outcome       `json:"outcome"`
	Message string                `json:"message,omitempty"` // why it did not pass
	Seconds float64               `json:"seconds"`
	Checks  []verdict.CheckResult `json:"checks"`
	Notes   []string              `json:"notes,omitempty"`
	// Causes are the limits that were reached, the stopped nodes and the cuts, if the step did not pass.
	Causes []string `json:"causes,omitempty"`
	// Groups has the gauges and counters of each client group that has been connected.
	Groups map[string]map[string]int `json:"groups"`
}

// Unchecked describes the conditions without evidence in the steps that passed.
func (r *Result) Unchecked() []string {
	var all []string
	for i := range r.Steps {
		s := &r.Steps[i]
		for k := range s.Checks {
			if c := &s.Checks[k]; c.NoEvidence && s.Outcome == verdict.Passed {
				all = append(all, fmt.Sprintf("%s %s in step %d (%s)", c.Metric, c.Expected, s.Number, c.Note))
			}
		}
	}
	return all
}
