package report_test

import (
	"encoding/xml"
	"os"
	"path/filepath"
	"testing"

	"github.com/onsi/ginkgo/v2/reporters"
	"github.com/onsi/ginkgo/v2/types"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/report"
)

func TestJUnitCasesAreDistinctAndTheirClassHasNoDot(t *testing.T) {
	g := NewWithT(t)
	dir := t.TempDir()
	r := report.New("run", types.Report{SpecReports: types.SpecReports{node(types.NodeTypeIt, types.SpecStatePassed)}})
	r.SetCases([]report.Case{
		{Class: "a.yaml", Name: "1. read"},
		{Class: "a.yaml", Name: "1. read #2"},
		{Class: "a_yaml", Name: "1. read"},
		{Class: "b.yaml", Name: "1. read"},
	})
	g.Expect(r.Write(dir)).To(Succeed())

	text, err := os.ReadFile(filepath.Join(dir, report.JUnitFile))
	g.Expect(err).NotTo(HaveOccurred())
	var junit reporters.JUnitTestSuites
	g.Expect(xml.Unmarshal(text, &junit)).To(Succeed())
	cases := junit.TestSuites[0].TestCases
	got := make([]string, len(cases))
	for i := range cases {
		got[i] = cases[i].Classname + "/" + cases[i].Name
	}
	g.Expect(got).To(Equal([]string{"a_yaml/1. read", "a_yaml/1. read #2", "a_yaml/1. read #3", "b_yaml/1. read"}))
}
