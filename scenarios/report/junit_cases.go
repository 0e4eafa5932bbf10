package report

import (
	"slices"

	"github.com/onsi/ginkgo/v2/reporters"
	"github.com/onsi/ginkgo/v2/types"
)

// Case is a test case of junit.xml that is not a whole spec, such as a step.
type Case struct {
	Class, Name  string
	State        State
	Inconclusive bool // the failed case could not run or could not be measured
	Interrupted  bool // report the failed case as a JUnit error
	Seconds      float64
	Message      string // why it failed or was skipped
	Output       string
}

// SetCases makes junit.xml list these cases instead of the specs, unless cases is empty. The other files do not change.
func (r *Report) SetCases(cases []Case) {
	entries := types.ReportEntries{{Value: types.WrapEntryValue(cases)}}
	r.ginkgo.SpecReports = append(slices.Clip(r.ginkgo.SpecReports), types.SpecReport{
		LeafNodeType: types.NodeTypeReportAfterSuite, ReportEntries: entries,
	})
}

// cases returns the argument of the last call of [Report.SetCases].
func (r *Report) cases() (cases []Case) {
	for i := range r.ginkgo.SpecReports {
		entries := r.ginkgo.SpecReports[i].ReportEntries
		for k := range entries {
			if given, ok := entries[k].GetRawValue().([]Case); ok {
				cases = given
			}
		}
	}
	return cases
}

// replaceCases replaces the test cases of the only suite, and recomputes the totals.
func replaceCases(suites *reporters.JUnitTestSuites, cases []Case) {
	original := &suites.TestSuites[0]
	suite := reporters.JUnitTestSuite{
		Name: original.Name, Package: original.Package, Time: original.Time, Timestamp: original.Timestamp,
		Properties: original.Properties,
		Tests:      len(cases),
	}
	for _, c := range cases {
		out := reporters.JUnitTestCase{
			Classname: Clean(c.Class),
			Name:      Clean(c.Name),
			Status:    string(c.State),
			Time:      c.Seconds,
			SystemOut: Clean(c.Output),
		}
		message := Clean(c.Message)
		switch {
		case c.State == Passed:
		case c.State == Skipped:
			out.Skipped = &reporters.JUnitSkipped{Message: message}
			suite.Skipped++
		case c.Interrupted:
			out.Status = "interrupted"
			out.Error = &reporters.JUnitError{Type: out.Status, Message: message, Description: message}
			suite.Errors++
		default:
			out.Failure = &reporters.JUnitFailure{Type: "failed", Message: message, Description: message}
			if c.Inconclusive {
				out.Failure.Type = "inconclusive"
			}
			suite.Failures++
		}
		suite.TestCases = append(suite.TestCases, out)
	}
	suites.TestSuites[0] = suite
	suites.Tests = suite.Tests
	suites.Disabled = suite.Skipped
	suites.Errors = suite.Errors
	suites.Failures = suite.Failures
}
