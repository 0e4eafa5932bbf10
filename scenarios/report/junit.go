package report

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/onsi/ginkgo/v2/reporters"
	"github.com/onsi/ginkgo/v2/types"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
)

// junitOfSpecs returns a JUnit report with a test case for each selected spec, and the spec's suite as the class name.
// It omits the measurements, which are in report.json. dir is used for a temporary file.
func (r *Report) junitOfSpecs(dir string) (*reporters.JUnitTestSuites, error) {
	run := r.ginkgo
	run.SpecReports = slices.DeleteFunc(slices.Clone(run.SpecReports), func(s types.SpecReport) bool {
		return s.LeafNodeType != types.NodeTypeIt || isFilteredOut(&s)
	})
	for i := range run.SpecReports {
		run.SpecReports[i].ReportEntries = nil
		run.SpecReports[i].SpecEvents = nil
	}
	suites, err := ginkgoJUnit(run, dir)
	if err != nil {
		return nil, err
	}
	suite := &suites.TestSuites[0]
	for i := range suite.TestCases {
		testCase := &suite.TestCases[i]
		testCase.Classname = cmp.Or(SuiteOf(&run.SpecReports[i]), testCase.Classname)
		if i < len(r.Specs) {
			r.Specs[i].annotateTestCase(testCase)
		}
	}
	return suites, nil
}

// writeJUnit writes junit.xml into dir. It lists the cases of [Report.SetCases] if there are any, and otherwise the
// specs, and then what is wrong with the run as a whole. The target and the scale become properties of the suite.
func (r *Report) writeJUnit(dir string) error {
	suites, err := r.junitOfSpecs(dir)
	if err != nil {
		return fmt.Errorf("write %s: %w", JUnitFile, err)
	}
	suite := &suites.TestSuites[0]
	if len(r.cases) > 0 {
		suite.TestCases = testCases(r.cases)
	}
	suite.TestCases = append(suite.TestCases, testCases(r.problemCases())...)
	if !r.Succeeded && !slices.ContainsFunc(suite.TestCases, isRed) {
		suite.TestCases = append(suite.TestCases, r.verdictCase().testCase())
	}
	countCases(suites)
	adaptNames(suite.TestCases)
	properties := &suite.Properties.Properties
	if r.Target != "" {
		*properties = append(*properties, reporters.JUnitProperty{Name: "Target", Value: r.Target})
	}
	if r.Scale != 0 {
		*properties = append(*properties, reporters.JUnitProperty{
			Name: "Scale", Value: strconv.FormatFloat(r.Scale, 'g', -1, 64),
		})
	}
	text, err := xml.MarshalIndent(suites, "", "  ")
	if err != nil {
		return fmt.Errorf("write %s: %w", JUnitFile, err)
	}
	return writeFile(dir, JUnitFile, slices.Concat([]byte(xml.Header), text, []byte("\n")))
}

// adaptNames changes the names that CI systems would misread. Jenkins splits a class at its last dot, so dots become
// underscores. GitLab keeps one of the cases with the same class and name, so a repeat gets a number.
func adaptNames(cases []reporters.JUnitTestCase) {
	type identity struct{ class, name string }
	isTaken := map[identity]bool{}
	for i := range cases {
		c := &cases[i]
		c.Classname = strings.ReplaceAll(c.Classname, ".", "_")
		name := c.Name
		for n := 2; isTaken[identity{c.Classname, c.Name}]; n++ {
			c.Name = fmt.Sprintf("%s #%d", name, n)
		}
		isTaken[identity{c.Classname, c.Name}] = true
	}
}

// annotateTestCase adds to a spec's JUnit test case the details that Ginkgo does not know: the diagnosis, notes,
// unchecked parts and the command to run it again.
func (s *Spec) annotateTestCase(testCase *reporters.JUnitTestCase) {
	if testCase.Failure != nil {
		testCase.Failure.Message = s.Message
		if s.Outcome == outcome.Inconclusive {
			testCase.Failure.Type = string(s.Outcome)
			testCase.Failure.Description = s.Message
		}
	}
	for _, note := range s.Notes {
		testCase.SystemOut += note + "\n"
	}
	for _, part := range s.Unchecked {
		testCase.SystemOut += "Not checked: " + part + "\n"
	}
	if s.Rerun != "" {
		testCase.SystemOut += "Run it again: " + s.Rerun + "\n"
	}
}

// ginkgoJUnit returns Ginkgo's JUnit report of run: one suite, with a case for each spec. Ginkgo can only write the
// report to a file, so ginkgoJUnit reads the report back from a temporary directory below dir.
func ginkgoJUnit(run types.Report, dir string) (*reporters.JUnitTestSuites, error) {
	// Ginkgo writes into a new directory, not to the final junit.xml. That path could be a symlink, which Ginkgo would
	// follow, or a pipe, which cannot be read back.
	scratch, err := os.MkdirTemp(dir, ".junit-*")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(scratch) //nolint:errcheck // the report is complete even if this fails
	path := filepath.Join(scratch, JUnitFile)
	config := reporters.JunitReportConfig{OmitTimelinesForSpecState: types.SpecStatePassed | types.SpecStateSkipped}
	err = reporters.GenerateJUnitReportWithConfig(run, path, config)
	if err != nil {
		return nil, err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var suites reporters.JUnitTestSuites
	return &suites, xml.Unmarshal(text, &suites)
}
