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
	all, err := ginkgoJUnit(run, filepath.Join(folder, JUnitFile))
	if err != nil {
		return fmt.Errorf("write %s: %w", JUnitFile, err)
	}
	suite := &all.TestSuites[0]
	for i := range suite.TestCases {
		c := &suite.TestCases[i]
		c.Classname = cmp.Or(SuiteOf(&run.SpecReports[i]), c.Classname)
		if i < len(r.Specs) && r.Specs[i].Rerun != "" {
			c.SystemOut += "Run it again: " + r.Specs[i].Rerun + "\n"
		}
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

// ginkgoJUnit returns ginkgo's JUnit form of run: one suite, with a case for each spec. Ginkgo offers it only as a file.
func ginkgoJUnit(run types.Report, path string) (*reporters.JUnitTestSuites, error) {
	config := reporters.JunitReportConfig{OmitTimelinesForSpecState: types.SpecStatePassed | types.SpecStateSkipped}
	if err := reporters.GenerateJUnitReportWithConfig(run, path, config); err != nil {
		return nil, err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var all reporters.JUnitTestSuites
	return &all, xml.Unmarshal(text, &all)
}
