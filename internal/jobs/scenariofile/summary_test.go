package scenariofile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/onsi/ginkgo/v2/types"
	"github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

func TestInterruptedScenariosAreInconclusiveInTheReportsToo(t *testing.T) {
	g, dir := gomega.NewWithT(t), t.TempDir()
	begun := &Scenario{Result: Result{File: "a.yaml", Outcome: outcome.Inconclusive, Message: "a.yaml:9:5: interrupted"}}
	begun.Result.Steps = []StepResult{{Number: 1, Outcome: outcome.Passed, Checks: []verdict.CheckResult{{Kind: "until", Metric: "connected"}}}}
	next := &Scenario{Result: Result{File: "b.yaml", Name: "next", Outcome: outcome.Inconclusive}}
	checks := report.Checks{{Step: "1. connect", Name: "until connected", Expected: "= 5", Observed: "5", Outcome: outcome.Passed}}
	r := report.New("brokerlab", types.Report{SpecialSuiteFailureReasons: []string{"Interrupted by User"}, SpecReports: types.SpecReports{{
		LeafNodeType: types.NodeTypeIt, LeafNodeText: begun.Result.Title(), State: types.SpecStateInterrupted,
		Failure: types.Failure{Message: "Interrupted by User"}, ReportEntries: types.ReportEntries{{Value: types.WrapEntryValue(checks)}},
	}}})
	summary := Summarize([]*Scenario{begun, next}, r, dir)
	g.Expect(summary.Scenarios).To(gomega.HaveEach(gomega.HaveField("Outcome", outcome.Inconclusive)))
	g.Expect(r.Totals).To(gomega.Equal(report.Totals{Specs: 2, Failed: 2}))
	g.Expect(summary.WriteReport(r, dir)).To(gomega.Succeed())
	for name, want := range map[string]string{report.HTMLFile: "2 inconclusive", report.JUnitFile: `errors="2"`, report.JSONFile: `"inconclusive": true`} {
		for _, text := range []string{want, "a.yaml:9:5: interrupted", "it did not run", "until +connected"} {
			g.Expect(os.ReadFile(filepath.Join(dir, name))).To(gomega.MatchRegexp(text), name)
		}
	}
}

func TestALabThatWasNotRemovedIsNeverOnlyUnchecked(t *testing.T) {
	const leftOver = "the lab was not removed"
	for _, ended := range []outcome.Outcome{outcome.Inconclusive, outcome.Failed} {
		for _, isRemoved := range []bool{true, false} {
			g, dir := gomega.NewWithT(t), t.TempDir()
			isUnchecked := ended == outcome.Inconclusive
			s := &Scenario{Result: Result{File: "a.yaml", Outcome: ended, Message: "first", isOnlyUnchecked: isUnchecked}}
			s.Result.Steps = []StepResult{{Number: 1, Outcome: outcome.Failed}}
			if isUnchecked {
				s.Result.Steps[0].Outcome = outcome.Passed
			}
			spec := types.SpecReport{
				LeafNodeType: types.NodeTypeIt, LeafNodeText: s.Result.Title(), State: types.SpecStateFailed, Failure: types.Failure{Message: "first"},
			}
			if !isRemoved {
				spec.AdditionalFailures = []types.AdditionalFailure{{Failure: types.Failure{Message: leftOver}}}
			}
			r := report.New("brokerlab", types.Report{SpecReports: types.SpecReports{spec}})
			summary := Summarize([]*Scenario{s}, r, dir)
			g.Expect(summary.WriteReport(r, dir)).To(gomega.Succeed())
			junit, err := os.ReadFile(filepath.Join(dir, report.JUnitFile))
			g.Expect(err).NotTo(gomega.HaveOccurred())
			g.Expect(summary.Outcome).To(gomega.Equal(ended))
			g.Expect(summary.AllStepsPassed()).To(gomega.Equal(isUnchecked && isRemoved))
			for _, text := range []string{s.Result.Message, string(junit)} {
				g.Expect(strings.Contains(text, leftOver)).To(gomega.Equal(!isRemoved), text)
			}
		}
	}
}
