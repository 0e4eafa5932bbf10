package report

import (
	"github.com/onsi/ginkgo/v2/reporters"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
)

// Case is a test case of junit.xml that is not a whole spec, such as a step.
type Case struct {
	Class, Name string
	Outcome     outcome.Outcome
	Interrupted bool // report a failed or inconclusive case as a JUnit error
	Seconds     float64
	Message     string // why it did not pass
	Output      string
}

// runCase is the name of the cases that stand for the run as a whole.
const runCase = "run"

// SetCases makes junit.xml list these cases instead of the specs, unless cases is empty. The other files do not change.
func (r *Report) SetCases(cases []Case) { r.cases = cases }

// problemCases returns a failed case for each fault outside the specs.
func (r *Report) problemCases() []Case {
	var cases []Case
	for _, fault := range r.faults() {
		cases = append(cases, Case{Class: r.Title, Name: runCase, Outcome: outcome.Failed, Message: fault})
	}
	return cases
}

// verdictCase returns the case for a run that did not succeed, although none of its cases has failed. It is never
// skipped, because CI systems count a skipped test as a success.
func (r *Report) verdictCase() Case {
	return Case{
		Class: r.Title, Name: runCase, Outcome: outcome.Worst(outcome.Inconclusive, r.Outcome),
		Interrupted: r.isInterrupted(), Message: r.Reason,
	}
}

func testCases(cases []Case) []reporters.JUnitTestCase {
	all := make([]reporters.JUnitTestCase, len(cases))
	for i, c := range cases {
		all[i] = c.testCase()
	}
	return all
}

func (c Case) testCase() reporters.JUnitTestCase {
	testCase := reporters.JUnitTestCase{
		Classname: Clean(c.Class), Name: Clean(c.Name), Status: string(c.Outcome), Time: c.Seconds, SystemOut: Clean(c.Output),
	}
	message := Clean(c.Message)
	switch {
	case c.Outcome == outcome.Passed:
	case c.Outcome == outcome.Skipped:
		testCase.Skipped = &reporters.JUnitSkipped{Message: message}
	case c.Interrupted:
		testCase.Status = "interrupted"
		testCase.Error = &reporters.JUnitError{Type: testCase.Status, Message: message, Description: message}
	default:
		testCase.Status = string(outcome.Failed)
		testCase.Failure = &reporters.JUnitFailure{Type: string(c.Outcome), Message: message, Description: message}
	}
	return testCase
}

// isRed reports whether a CI system shows the case as a problem.
func isRed(c reporters.JUnitTestCase) bool { return c.Failure != nil || c.Error != nil }

// countCases computes the totals of the only suite from its test cases.
func countCases(suites *reporters.JUnitTestSuites) {
	suite := &suites.TestSuites[0]
	suite.Tests = len(suite.TestCases)
	suite.Disabled, suite.Skipped, suite.Errors, suite.Failures = 0, 0, 0, 0
	for i := range suite.TestCases {
		switch c := &suite.TestCases[i]; {
		case c.Failure != nil:
			suite.Failures++
		case c.Error != nil:
			suite.Errors++
		case c.Skipped != nil:
			suite.Skipped++
		}
	}
	suites.Tests = suite.Tests
	suites.Disabled = suite.Skipped
	suites.Errors = suite.Errors
	suites.Failures = suite.Failures
}
