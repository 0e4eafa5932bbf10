package report_test

import (
	"encoding/json"
	"encoding/xml"
	"os"
	"path/filepath"
	"testing"

	"github.com/onsi/ginkgo/v2/reporters"
	"github.com/onsi/ginkgo/v2/types"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

func node(kind types.NodeType, state types.SpecState, entries ...types.ReportEntry) types.SpecReport {
	s := types.SpecReport{LeafNodeType: kind, State: state, ReportEntries: entries}
	if state != types.SpecStatePassed {
		s.Failure.Message = "it is " + state.String()
	}
	return s
}

func readJUnit(t *testing.T, dir string) reporters.JUnitTestSuites {
	t.Helper()
	var junit reporters.JUnitTestSuites
	text, err := os.ReadFile(filepath.Join(dir, report.JUnitFile))
	if err == nil {
		err = xml.Unmarshal(text, &junit)
	}
	if err != nil {
		t.Fatal(err)
	}
	return junit
}

func TestJUnitHasAFailureOrAnErrorUnlessTheRunPassed(t *testing.T) {
	passed := node(types.NodeTypeIt, types.SpecStatePassed)
	inPart := node(types.NodeTypeIt, types.SpecStatePassed, entry(report.Unchecked("kernel counts")))
	skipped := node(types.NodeTypeIt, types.SpecStateSkipped)
	failed := node(types.NodeTypeIt, types.SpecStateFailed)
	unsure := node(types.NodeTypeIt, types.SpecStateFailed, entry(report.Diagnosis{Message: "too slow", Inconclusive: true}))
	before := func(state types.SpecState) types.SpecReport { return node(types.NodeTypeBeforeSuite, state) }
	leak := node(types.NodeTypeAfterSuite, types.SpecStateFailed)
	const interrupt = "Interrupted by User"
	type nodes = types.SpecReports
	for name, c := range map[string]struct {
		nodes   nodes
		problem string

		want             outcome.Outcome
		partial          bool
		failures, errors int
	}{
		"all passed":                  {nodes: nodes{passed}, want: outcome.Passed},
		"one skipped":                 {nodes: nodes{passed, skipped}, want: outcome.Passed, partial: true},
		"a part left out":             {nodes: nodes{inPart}, want: outcome.Passed, partial: true},
		"no spec":                     {want: outcome.Skipped, failures: 1},
		"all skipped":                 {nodes: nodes{skipped}, want: outcome.Skipped, failures: 1},
		"a skip in BeforeSuite":       {nodes: nodes{before(types.SpecStateSkipped)}, want: outcome.Skipped, failures: 1},
		"inconclusive":                {nodes: nodes{passed, unsure}, want: outcome.Inconclusive, failures: 1},
		"inconclusive and failed":     {nodes: nodes{unsure, failed}, want: outcome.Failed, failures: 2},
		"a failure in BeforeSuite":    {nodes: nodes{before(types.SpecStateFailed)}, want: outcome.Failed, failures: 1},
		"a failure in AfterSuite":     {nodes: nodes{passed, leak}, want: outcome.Failed, failures: 1},
		"inconclusive and AfterSuite": {nodes: nodes{unsure, leak}, want: outcome.Failed, failures: 2},
		"the suite's timeout":         {nodes: nodes{passed}, problem: "Suite Timeout Elapsed", want: outcome.Failed, failures: 1},
		"interrupted between specs":   {nodes: nodes{passed}, problem: interrupt, want: outcome.Inconclusive, errors: 1},
		"interrupted in BeforeSuite":  {nodes: nodes{before(types.SpecStateInterrupted)}, problem: interrupt, want: outcome.Inconclusive, errors: 1},
		"interrupted after a failure": {nodes: nodes{failed}, problem: interrupt, want: outcome.Failed, failures: 1},
	} {
		t.Run(name, func(t *testing.T) {
			g, dir := NewWithT(t), t.TempDir()
			run := types.Report{SpecReports: c.nodes}
			if c.problem != "" {
				run.SpecialSuiteFailureReasons = []string{c.problem}
			}
			r := report.New("suite", run)
			g.Expect(r.Write(dir)).To(Succeed())
			g.Expect(r.Verdict).To(And(HaveField("Outcome", c.want), HaveField("Partial", c.partial), HaveField("Reason", Not(BeEmpty()))))
			g.Expect(r.Succeeded).To(Equal(c.want == outcome.Passed))
			g.Expect(readJUnit(t, dir)).To(And(HaveField("Failures", c.failures), HaveField("Errors", c.errors)))
		})
	}
}

func TestJUnitHasAFailureIfAnotherFileOfTheReportCannotBeWritten(t *testing.T) {
	g, dir := NewWithT(t), t.TempDir()
	g.Expect(os.Mkdir(filepath.Join(dir, report.HTMLFile), 0o700)).To(Succeed())
	r := report.New("suite", types.Report{SpecReports: types.SpecReports{node(types.NodeTypeIt, types.SpecStatePassed)}})
	g.Expect(r.Write(dir)).NotTo(Succeed())
	g.Expect(readJUnit(t, dir).Failures).To(Equal(1))
}

func TestAnInconclusiveSpecHasTheStateFailedInJSON(t *testing.T) {
	g := NewWithT(t)
	text, err := json.Marshal(&report.Spec{Outcome: outcome.Inconclusive})
	g.Expect(err).NotTo(HaveOccurred())
	var fields map[string]any
	g.Expect(json.Unmarshal(text, &fields)).To(Succeed())
	g.Expect(fields).To(And(
		HaveKeyWithValue("outcome", "inconclusive"), HaveKeyWithValue("state", "failed"), HaveKeyWithValue("inconclusive", true)))
}
