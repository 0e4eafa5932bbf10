package report

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/onsi/ginkgo/v2/reporters"
	"github.com/onsi/ginkgo/v2/types"
)

// junitOfSpecs returns a test case for each selected spec, with its suite as the class. Measurements are left to report.json.
func (r *Report) junitOfSpecs(folder string) (*reporters.JUnitTestSuites, error) {
	run := r.ginkgo
	run.SpecReports = slices.DeleteFunc(slices.Clone(run.SpecReports), func(s types.SpecReport) bool {
		return s.LeafNodeType != types.NodeTypeIt || leftOut(&s)
	})
	for i := range run.SpecReports {
		run.SpecReports[i].ReportEntries = nil
		run.SpecReports[i].SpecEvents = nil
	}
	all, err := ginkgoJUnit(run, folder)
	if err != nil {
		return nil, err
	}
	suite := &all.TestSuites[0]
	for i := range suite.TestCases {
		c := &suite.TestCases[i]
		c.Classname = cmp.Or(SuiteOf(&run.SpecReports[i]), c.Classname)
		if i < len(r.Specs) {
			r.Specs[i].addTo(c)
		}
	}
	return all, nil
}

func (r *Report) writeJUnit(folder string) error {
	all, err := r.junitOfSpecs(folder)
	if err != nil {
		return fmt.Errorf("write %s: %w", JUnitFile, err)
	}
	if cases := r.cases(); len(cases) > 0 {
		replaceCases(all, cases)
	}
	properties := &all.TestSuites[0].Properties.Properties
	if r.Target != "" {
		*properties = append(*properties, reporters.JUnitProperty{Name: "Target", Value: r.Target})
	}
	if r.Scale != 0 {
		*properties = append(*properties, reporters.JUnitProperty{Name: "Scale", Value: strconv.FormatFloat(r.Scale, 'g', -1, 64)})
	}
	text, err := xml.MarshalIndent(all, "", "  ")
	if err != nil {
		return fmt.Errorf("write %s: %w", JUnitFile, err)
	}
	return writeFile(folder, JUnitFile, slices.Concat([]byte(xml.Header), text, []byte("\n")))
}

// addTo gives the spec's test case what ginkgo does not know.
func (s *Spec) addTo(c *reporters.JUnitTestCase) {
	if s.Inconclusive && c.Error != nil {
		c.Error.Message = s.Message
	}
	if c.Failure != nil {
		c.Failure.Message = s.Message
		if s.Inconclusive {
			c.Failure.Type = "inconclusive"
			c.Failure.Description = s.Message
		}
	}
	for _, note := range s.Notes {
		c.SystemOut += note + "\n"
	}
	for _, what := range s.Unchecked {
		c.SystemOut += "Not checked: " + what + "\n"
	}
	if s.Rerun != "" {
		c.SystemOut += "Run it again: " + s.Rerun + "\n"
	}
}

// ginkgoJUnit returns ginkgo's JUnit form of run: one suite, with a case for each spec. Ginkgo offers it only as a file.
func ginkgoJUnit(run types.Report, folder string) (*reporters.JUnitTestSuites, error) {
	scratch, err := os.MkdirTemp(folder, ".junit-*") // ginkgo would follow any link, and a pipe cannot be read back
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(scratch) //nolint:errcheck // the report is complete without that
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
	var all reporters.JUnitTestSuites
	return &all, xml.Unmarshal(text, &all)
}
