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
// The cases are stored in an extra entry of Ginkgo's report, where [Report.cases] finds them.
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
			if stored, ok := entries[k].GetRawValue().([]Case); ok {
				cases = stored
			}
		}
	}
	return cases
}

// replaceCases replaces the test cases of the only suite, and recomputes the totals.
func replaceCases(suites *reporters.JUnitTestSuites, cases []Case) {
	ginkgoSuite := &suites.TestSuites[0]
	suite := reporters.JUnitTestSuite{
		Name: ginkgoSuite.Name, Package: ginkgoSuite.Package, Time: ginkgoSuite.Time, Timestamp: ginkgoSuite.Timestamp,
		Properties: ginkgoSuite.Properties,
		Tests:      len(cases),
	}
	for _, c := range cases {
		testCase := reporters.JUnitTestCase{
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
			testCase.Skipped = &reporters.JUnitSkipped{Message: message}
			suite.Skipped++
		case c.Interrupted:
			testCase.Status = "interrupted"
			testCase.Error = &reporters.JUnitError{Type: testCase.Status, Message: message, Description: message}
			suite.Errors++
		default:
			testCase.Failure = &reporters.JUnitFailure{Type: "failed", Message: message, Description: message}
			if c.Inconclusive {
				testCase.Failure.Type = "inconclusive"
			}
			suite.Failures++
		}
		suite.TestCases = append(suite.TestCases, testCase)
	}
	suites.TestSuites[0] = suite
	suites.Tests = suite.Tests
	suites.Disabled = suite.Skipped
	suites.Errors = suite.Errors
	suites.Failures = suite.Failures
}
