package scenariofile

import (
	"fmt"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// WriteReport writes the report that [Summarize] has completed. Its junit.xml has a test case for each step and each skipped file.
func (s *Summary) WriteReport(r *report.Report, dir string) error {
	var cases []report.Case
	for _, result := range s.Scenarios {
		cases = append(cases, result.cases(result.SpecIn(r.Specs))...)
	}
	for _, skipped := range s.Skipped {
		r.Notes = append(r.Notes, report.Clean("Skipped "+skipped.String()))
		cases = append(cases, report.Case{Class: skipped.File, Name: "file", Outcome: outcome.Skipped, Message: skipped.Reason})
	}
	r.SetCases(cases)
	return r.Write(dir)
}

// cases returns a test case for each step of the file, and one more if the scenario did not pass for a reason outside its steps.
func (r *Result) cases(spec *report.Spec) []report.Case {
	var all []report.Case
	for i := range r.Steps {
		s := &r.Steps[i]
		c := r.newCase(fmt.Sprintf("%d. %s", s.Number, s.Name), s.Outcome, s.Message)
		c.Seconds = s.Seconds
		c.Output = s.Text()
		all = append(all, c)
	}
	switch {
	case r.isOnlyUnchecked:
		all = append(all, r.newCase("unchecked", r.Outcome, r.Message))
	case len(all) == 0 || r.Steps[len(all)-1].Outcome != r.Outcome:
		all = append(all, r.newCase("lab", r.Outcome, r.Message))
	case len(spec.LaterFailures) > 0:
		all = append(all, r.newCase("lab", outcome.Inconclusive, strings.Join(spec.LaterFailures, "\n")))
	}
	last := &all[len(all)-1]
	if r.AfterLastChange != nil {
		last.Output += "Observed: " + r.AfterLastChange.String() + "\n"
	}
	for _, what := range spec.Unchecked {
		last.Output += "Not checked: " + what + "\n"
	}
	if spec.Rerun != "" {
		last.Output += "Run it again: " + spec.Rerun + "\n"
	}
	for i := len(r.Steps); i < len(r.stepNames); i++ {
		name := fmt.Sprintf("%d. %s", i+1, r.stepNames[i])
		all = append(all, report.Case{Class: r.Title(), Name: name, Outcome: outcome.Skipped, Message: "the step did not run"})
	}
	return all
}

func (r *Result) newCase(name string, o outcome.Outcome, message string) report.Case {
	return report.Case{Class: r.Title(), Name: name, Outcome: o, Message: message, Interrupted: r.interrupted}
}
