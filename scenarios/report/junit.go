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

// writeJUnit writes a test case for each selected spec, with its suite as the class.
func (r *Report) writeJUnit(folder string) error {
	run := r.ginkgo
	run.SpecReports = slices.DeleteFunc(slices.Clone(run.SpecReports), func(s types.SpecReport) bool {
		return s.LeafNodeType != types.NodeTypeIt || leftOut(&s)
	})
	for i := range run.SpecReports {
		run.SpecReports[i].ReportEntries = withoutGroups(run.SpecReports[i].ReportEntries)
	}
	all, err := ginkgoJUnit(run, folder)
	if err != nil {
		return fmt.Errorf("write %s: %w", JUnitFile, err)
	}
	suite := &all.TestSuites[0]
	for i := range suite.TestCases {
		c := &suite.TestCases[i]
		c.Classname = cmp.Or(SuiteOf(&run.SpecReports[i]), c.Classname)
		if i < len(r.Specs) {
			r.Specs[i].addTo(c)
		}
	}
	for i := len(suite.TestCases); i < len(r.Specs); i++ { // scenarios that an interrupt kept from running
		c := reporters.JUnitTestCase{Name: "[It] " + r.Specs[i].Name, Classname: r.Specs[i].Suite, Status: "interrupted"}
		c.Error = &reporters.JUnitError{Type: c.Status}
		r.Specs[i].addTo(&c)
		suite.TestCases = append(suite.TestCases, c)
		suite.Tests, suite.Errors, all.Tests, all.Errors = suite.Tests+1, suite.Errors+1, all.Tests+1, all.Errors+1
	}
	properties := &suite.Properties.Properties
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

// withoutGroups is a copy of entries whose timelines have no groups. Ginkgo writes each entry as a property, and again as text.
func withoutGroups(entries types.ReportEntries) types.ReportEntries {
	entries = slices.Clone(entries)
	for i := range entries {
		if t, ok := entries[i].GetRawValue().(Timeline); ok {
			t.Groups = nil
			entries[i].Value = types.WrapEntryValue(t)
		}
	}
	return entries
}

// addTo gives the spec's test case what ginkgo does not know.
func (s *Spec) addTo(c *reporters.JUnitTestCase) {
	if s.Inconclusive && c.Error != nil {
		c.Error.Message = s.Message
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
