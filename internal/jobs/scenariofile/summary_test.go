package scenariofile

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/onsi/ginkgo/v2/types"
	"github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

func TestInterruptedScenariosAreInconclusiveInTheReportsToo(t *testing.T) {
	g, dir := gomega.NewWithT(t), t.TempDir()
	begun := &Scenario{Result: Result{File: "a.yaml", Outcome: verdict.Inconclusive, Message: "a.yaml:9:5: interrupted"}}
	begun.Result.Steps = []StepResult{{Number: 1, Outcome: verdict.Passed, Checks: []verdict.CheckResult{{Kind: "until", Metric: "connected"}}}}
	next := &Scenario{Result: Result{File: "b.yaml", Name: "next", Outcome: verdict.Inconclusive}}
	checks := report.Checks{{Step: "1. connect", Name: "until connected", Expected: "= 5", Observed: "5", State: report.Passed}}
	r := report.New("brokerlab", types.Report{SpecialSuiteFailureReasons: []string{"Interrupted by User"}, SpecReports: types.SpecReports{{
		LeafNodeType: types.NodeTypeIt, LeafNodeText: begun.Result.Title(), State: types.SpecStateInterrupted,
		Failure: types.Failure{Message: "Interrupted by User"}, ReportEntries: types.ReportEntries{{Value: types.WrapEntryValue(checks)}},
	}}})
	summary := Summarize([]*Scenario{begun, next}, r, dir)
	g.Expect(summary.Scenarios).To(gomega.HaveEach(gomega.HaveField("Outcome", verdict.Inconclusive)))
	g.Expect(r.Totals).To(gomega.Equal(report.Totals{Specs: 2, Failed: 2}))
	g.Expect(summary.WriteReport(r, dir)).To(gomega.Succeed())
	for name, want := range map[string]string{report.HTMLFile: "2 inconclusive", report.JUnitFile: `errors="2"`, report.JSONFile: `"inconclusive": true`} {
		for _, text := range []string{want, "a.yaml:9:5: interrupted", "it did not run", "until +connected"} {
			g.Expect(os.ReadFile(filepath.Join(dir, name))).To(gomega.MatchRegexp(text), name)
		}
	}
}
