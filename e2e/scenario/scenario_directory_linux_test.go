package scenario

import (
	"encoding/json"
	"encoding/xml"
	"path/filepath"
	"testing"

	"github.com/onsi/ginkgo/v2/reporters"
	"github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

func TestADirectoryRunsWithEachValueOfAVariableAndJUnitHasEachStep(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	g := gomega.NewWithT(t)
	dir := t.TempDir()
	const lab = "name: pods\nnodes: {b: {kind: broker, config: {max.connections.per.ip: 4}}}\nsubnets: {dc: {cidr: 10.1.0.0/24}}\n"
	const text = `a"; exit 3; $(exit 4) 'b', c: d`
	harness.WriteFile(t, dir, "lab.yaml", lab)
	harness.WriteFile(t, dir, "pods.yaml", lab+`vars: {pods: 1, text: x}
clients: {a: {count: $pods, from: 10.1.0.7, behaviour: metadata, every: 50ms}}
steps:
  - {connect: a, until: {waiting: 0, responses: "> 9"}, assert: {attempts: $pods, errors: "< 1%", request.p99.9: "< 1m"}}
  - assert: {connected: ">= 99%"}
  - exec: {in: dc, cmd: 'printf %s "$text" > text-$pods'}
`)
	reports := t.TempDir()
	got := harness.Brokerlab(t, "run", dir, "--wait", "no", "--format", "json", "--report", reports, "--var", "pods=4", "--var", "pods=5", "--var", "text="+text)
	got.Expect(t, 1)
	var result struct {
		Skipped     []struct{ File string }
		Comparisons []struct{ Rows [][]string }
	}
	g.Expect(json.Unmarshal([]byte(got.Stdout), &result)).To(gomega.Succeed())
	g.Expect(result.Skipped).To(gomega.ConsistOf(gomega.HaveField("File", filepath.Join(dir, "lab.yaml"))))
	g.Expect(result.Comparisons).To(gomega.ConsistOf(gomega.HaveField("Rows", gomega.ContainElements(
		[]string{"   attempts", "✓ 4 (= 4)", "✓ 5 (= 5)"}, []string{"   connected >= 99%", "✓ 100%", "✗ 80%"},
	))))
	g.Expect(harness.ReadFile(t, filepath.Join(dir, "text-4"))).To(gomega.Equal(text))

	var junit reporters.JUnitTestSuites
	document := harness.ReadFile(t, filepath.Join(reports, "junit.xml"))
	g.Expect(xml.Unmarshal([]byte(document), &junit)).To(gomega.Succeed())
	g.Expect(len(document)).To(gomega.BeNumerically("<", 10_000))
	cases := junit.TestSuites[0].TestCases
	var statuses []string
	for i := range cases {
		statuses = append(statuses, cases[i].Status)
	}
	g.Expect(statuses).To(gomega.Equal([]string{"passed", "passed", "passed", "passed", "failed", "skipped", "skipped"}))
	g.Expect([]int{junit.Tests, junit.Failures, junit.Disabled}).To(gomega.Equal([]int{7, 1, 2}))
	g.Expect(cases[0].SystemOut).To(gomega.ContainSubstring("request.p99.9"))
	g.Expect(got.Stderr).To(gomega.ContainSubstring(cases[0].SystemOut))
	g.Expect(cases[4].SystemOut).To(gomega.ContainSubstring("pods=5"))
}
