package reproduce

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2/types"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// coverageSuite is the name of the report's suite for the ACL coverage.
const coverageSuite = "ACL coverage"

// Report converts the run to a test report. Each principal is a suite and each decision a spec. A first suite is for the
// coverage: one spec for the count, and a skipped spec for each ACL that was not exercised. If the results come from
// [Book.CheckLab] or [Book.CheckCluster], the HTML shows a grid of the decisions instead of a list of specs.
func (r *Run) Report(title string) *report.Report {
	location := types.CodeLocation{FileName: r.File}
	total := newSpecReport(coverageSuite, r.Coverage.String(), location, outcome.Passed, "")
	if err := r.doubt(); err != nil {
		total = newSpecReport(coverageSuite, r.Coverage.String(), location, outcome.Inconclusive, err.Error())
	} else if r.Coverage.ACLs == 0 {
		total = newSpecReport(coverageSuite, r.Coverage.String(), location, outcome.Skipped, withoutACLs)
	} else if n := len(r.Coverage.NotExercised); n > 0 {
		total = newSpecReport(coverageSuite, r.Coverage.String(), location, outcome.Skipped,
			fmt.Sprintf("not exercised: %d", n))
	}
	total.CapturedGinkgoWriterOutput = strings.Join(r.Notes, "\n")
	total.StartTime = r.Started
	specs := []types.SpecReport{total}
	for _, g := range r.Coverage.NotExercised {
		gapSpec := newSpecReport(coverageSuite, "not exercised: "+g.Title(), location, outcome.Skipped,
			string(g.Kind)+": "+g.Reason)
		gapSpec.StartTime = r.Started
		specs = append(specs, gapSpec)
	}
	rep := r.buildReport(title, specs)
	rep.SetVerdict(r.Verdict())
	rep.Target = r.Target
	rep.Notes = []string{r.Coverage.String()}
	for _, note := range r.Notes {
		rep.Notes = append(rep.Notes, report.Clean(note))
	}
	rep.Specs[0].Figures = []report.Figure{
		{Name: "ACLs exercised", Value: float64(r.Coverage.Exercised)}, {Name: "ACLs", Value: float64(r.Coverage.ACLs)},
	}
	if len(rep.Specs) > maxJUnitSpecs {
		rep.SetCases(r.summaryCases(&rep.Specs[0]))
	}
	rep.Page = r.buildPage(rep)
	return rep
}

// buildReport builds a report with the given specs first, and then one for each result. Ginkgo's form of a spec is large,
// so the report keeps it only for those that junit.xml lists, and the others are converted in batches.
func (r *Run) buildReport(title string, leadingSpecs []types.SpecReport) *report.Report {
	run := types.Report{SuiteDescription: title, SuitePath: r.File, StartTime: r.Started, EndTime: time.Now()}
	run.RunTime = run.EndTime.Sub(r.Started)
	total := len(leadingSpecs) + len(r.Results)
	run.PreRunStats = types.PreRunStats{TotalSpecs: total, SpecsThatWillRun: total}
	batch := func(from, size int) []types.SpecReport {
		specs := make([]types.SpecReport, min(size, total-from))
		for i := range specs {
			if k := from + i; k < len(leadingSpecs) {
				specs[i] = leadingSpecs[k]
			} else {
				specs[i] = r.Results[k-len(leadingSpecs)].specReport(r.File)
			}
		}
		return specs
	}
	listed := total
	if total > maxJUnitSpecs { // see [Run.summaryCases]
		listed = 1
	}
	run.SpecReports = batch(0, listed)
	rep := report.New(title, run)
	rep.Specs = slices.Grow(rep.Specs, total-len(rep.Specs))
	const batchSize = 1000
	for from := listed; from < total; from += batchSize {
		rep.Specs = append(rep.Specs, report.New(title, types.Report{SpecReports: batch(from, batchSize)}).Specs...)
	}
	rep.Conclude()
	return rep
}

// specReport converts the result to a Ginkgo spec in the suite of its principal. The spec's location is in labFile,
// unless the expectation comes from a side file.
func (r *Result) specReport(labFile string) types.SpecReport {
	message := ""
	switch r.Outcome {
	case outcome.Passed:
	case outcome.Skipped:
		message = "not checked: " + r.Why
	case outcome.Failed:
		message = fmt.Sprintf("expected %s, seen %s (%s): %s\ndecided by: %s",
			r.Expected, r.Seen, r.Request, r.Why, r.Rule)
	case outcome.Inconclusive:
		message = "inconclusive: " + r.Why
	}
	text := fmt.Sprintf("%s on %s from %s: %s by %s", r.Operation, r.Resource, r.From, r.Expected, r.Rule)
	s := newSpecReport(r.Principal, text, types.CodeLocation{FileName: cmp.Or(r.File, labFile), LineNumber: r.Line},
		r.Outcome, message)
	s.StartTime = r.Started
	s.EndTime = r.Started.Add(r.Took)
	s.RunTime = r.Took
	return s
}

// newSpecReport returns the report of one spec in a suite. A non-empty message explains one that did not pass.
func newSpecReport(
	suite, text string, location types.CodeLocation, o outcome.Outcome, message string,
) types.SpecReport {
	state := map[outcome.Outcome]types.SpecState{
		outcome.Passed: types.SpecStatePassed, outcome.Skipped: types.SpecStateSkipped,
		outcome.Failed: types.SpecStateFailed, outcome.Inconclusive: types.SpecStateFailed,
	}[o]
	s := types.SpecReport{
		ContainerHierarchyTexts: []string{suite}, ContainerHierarchyLabels: [][]string{{suite}},
		ContainerHierarchyLocations: []types.CodeLocation{location},
		LeafNodeType:                types.NodeTypeIt, LeafNodeLocation: location, LeafNodeText: text, State: state,
		NumAttempts:     1,
		ParallelProcess: 1,
	}
	if o == outcome.Inconclusive {
		s.ReportEntries = types.ReportEntries{{Value: types.WrapEntryValue(report.Diagnosis{Message: message, Inconclusive: true})}}
	}
	if message != "" {
		s.Failure = types.Failure{
			Message: message, Location: location, FailureNodeContext: types.FailureNodeIsLeafNode,
			FailureNodeType: types.NodeTypeIt, FailureNodeLocation: location,
		}
	}
	return s
}
