package scenario

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

//nolint:paralleltest // on busy CPUs, the expected failure can be inconclusive
func TestAScenarioReportHasThreeCountsWithLimitsStepsAndGaps(t *testing.T) {
	harness.NeedIdleMachine(t)
	g, dir := gomega.NewWithT(t), t.TempDir()
	file := harness.WriteFile(t, dir, "a.yaml", harness.ScenarioHead+harness.ConnectApps+`  - config: {broker1: {max.connections: 9}}
  - {kill: broker1, until: {connected: 0}}
  - {name: fails, for: 300ms, assert: {connected: 5}}
  - start: broker1
`)
	code, _ := harness.RunScenarios(t, file, "--set", "max.connections=7", "--set", "max.connections=8", "--report", dir)
	g.Expect(code).To(gomega.Equal(1))
	var r struct {
		Specs []struct{ Timelines []harness.ReportTimeline }
	}
	text, err := os.ReadFile(filepath.Join(dir, "report.json"))
	g.Expect(err).NotTo(gomega.HaveOccurred())
	g.Expect(json.Unmarshal(text, &r)).To(gomega.Succeed())
	g.Expect(r.Specs[0].Timelines).To(gomega.HaveLen(1))
	timeline := r.Specs[0].Timelines[0]
	g.Expect(timeline.Limits).To(gomega.Equal([]harness.ReportLimit{{Name: "max.connections", Value: 7}, {Name: "max.connections", Value: 9}}))
	g.Expect(timeline.Steps).To(gomega.HaveLen(4))
	g.Expect(slices.IndexFunc(timeline.Steps, func(s harness.ReportStep) bool { return s.Failed })).To(gomega.Equal(3))
	g.Expect(timeline.Series).To(gomega.HaveLen(4))
	for _, s := range timeline.Series {
		if s.Name != "waiting" {
			g.Expect(s.Points).To(gomega.ContainElement(gomega.HaveField("Value", 5.0)), s.Name)
		}
	}
	g.Expect(timeline.Groups[0].Name).To(gomega.Equal("apps"))
	changes := func(points []harness.ReportPoint) []harness.ReportPoint { // a group's line leaves out points that repeat
		return slices.CompactFunc(slices.Clone(points), func(a, b harness.ReportPoint) bool { return a.Value == b.Value })
	}
	g.Expect(changes(timeline.Groups[0].Points)).To(gomega.Equal(changes(timeline.Series[0].Points)))
	kill := timeline.Steps[2]
	g.Expect(timeline.Series[0].UnknownAtNanos).To(gomega.ContainElement(gomega.And(
		gomega.BeNumerically(">", timeline.Steps[1].AtNanos), gomega.BeNumerically("<", kill.UntilNanos))), "the clients' gap during kill")
	broker := timeline.Series[2]
	g.Expect(broker.Points).To(gomega.HaveEach(gomega.HaveField("AtNanos", gomega.BeNumerically("<", timeline.Steps[3].AtNanos))))
	g.Expect(broker.UnknownAtNanos).To(gomega.ContainElement(gomega.BeNumerically(">", timeline.Steps[3].AtNanos)))

	text, err = os.ReadFile(filepath.Join(dir, "report.html"))
	g.Expect(err).NotTo(gomega.HaveOccurred())
	top, details, _ := strings.Cut(string(text), "<h2>Details")
	g.Expect(strings.Count(top, "<figure")).To(gomega.Equal(1))
	for _, want := range []string{"<td>= 5</td><td>0</td><td>clients</td>", "run 1: max.connections=7", "run 2: max.connections = 8, then 9"} {
		g.Expect(top).To(gomega.ContainSubstring(want))
	}
	g.Expect(details).To(gomega.ContainSubstring("did not run"))
}

//nolint:paralleltest // on busy CPUs, the expected failure can be inconclusive
func TestScenariosRunInOrderAndEachFailureHasTheCommandOfItsOwnFile(t *testing.T) {
	harness.NeedIdleMachine(t)
	g, dir := gomega.NewWithT(t), t.TempDir()
	const fails = harness.ScenarioHead + "  - {connect: apps, for: 100ms, assert: {attempts: 99}}\n"
	harness.RunScenarios(t, harness.WriteFile(t, dir, "b.yaml", fails), harness.WriteFile(t, dir, "a.yaml", fails), "--report", dir)
	var r struct {
		Specs []struct{ Name, Rerun string }
	}
	text, err := os.ReadFile(filepath.Join(dir, "report.json"))
	g.Expect(err).NotTo(gomega.HaveOccurred())
	g.Expect(json.Unmarshal(text, &r)).To(gomega.Succeed())
	g.Expect(r.Specs).To(gomega.HaveExactElements(
		gomega.HaveField("Name", gomega.HaveSuffix("b.yaml)")), gomega.HaveField("Name", gomega.HaveSuffix("a.yaml)"))))
	for _, s := range r.Specs {
		g.Expect(s.Rerun).To(gomega.ContainSubstring(strings.TrimSuffix(filepath.Base(s.Name), ")")))
	}
}

//nolint:paralleltest // its steps expect traffic or a change within a short time
func TestReportsHaveTheNotesOfStepsAndTheClientsThatNeverStarted(t *testing.T) {
	harness.NeedIdleMachine(t)
	g, dir := gomega.NewWithT(t), t.TempDir()
	code, _ := harness.RunScenarios(t, "--report", dir, harness.WriteFile(t, dir, "a.yaml", `name: test
nodes: {broker1: {kind: broker}}
subnets: {dc: {cidr: 10.1.0.0/24}}
clients: {held: {count: 9, listener: SSL, rate: 0.01}, all: {count: 3, listener: PLAINTEXT}}
steps:
  - {connect: [held, all], until: {held.connected: 1, all.connected: 3}}
  - {for: 300ms, assert: {held.waiting: 0, all.refused: 0}}
  - disconnect: [held, all]
`))
	g.Expect(code).To(gomega.Equal(2))
	for name, inStepTwo := range map[string]string{"report.html": "Step 2: ", "report.json": "Step 2: ", "junit.xml": `<system-out>✓ 2\. [^<]*`} {
		g.Expect(harness.ReadFile(t, filepath.Join(dir, name))).To(gomega.And(
			gomega.MatchRegexp(inStepTwo+"held: 8 of 9 clients have not started yet"),
			gomega.ContainSubstring("8 of 9 clients of group held, not started by the end"),
			gomega.ContainSubstring("no evidence: 0 of 0 attempts"),
			gomega.Not(gomega.ContainSubstring("of group all"))), name)
	}
}
