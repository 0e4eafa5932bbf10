package stage

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// Long is the label of slow specs, such as those with thousands of clients or with Apache Kafka. `go test` skips them unless
// BROKERLAB_LONG is set; `brokerlab run` runs them unless its label filter says otherwise.
const Long = "long"

// Demo is the label of the specs that `make demo` runs. The summary of a run shows the first three figures of each.
const Demo = "demo"

// LongVariable is the environment variable that has `go test` run specs that are [Long], too.
const LongVariable = "BROKERLAB_LONG"

// skipLong skips the spec that runs if it takes long and nobody asked for that.
func skipLong() {
	if os.Getenv(LongVariable) == "" && slices.Contains(CurrentSpecReport().Labels(), Long) {
		Skip("long spec: set " + LongVariable + "=1, or use make test-long or brokerlab run")
	}
}

// Tester is what [RunSuite] needs of a test.
type Tester interface {
	Helper()
	Context() context.Context
	Fail()
	Fatalf(format string, args ...any)
}

// RunSuite runs the specs of a test binary, as `go test` has it: with its turn taken and brokerlab built before the first
// spec's time begins. Where BROKERLAB_REPORT_DIR names a folder, the report is written into it.
func RunSuite(t Tester, name string) {
	t.Helper()
	target, err := ParseTarget(os.Getenv(TargetVariable))
	if err == nil && target.Home != "" {
		err = os.Setenv(TargetVariable, target.String()) // so that an archive is not read for each spec
	}
	if err != nil {
		t.Fatalf("%s: %v", TargetVariable, err)
	}
	RegisterFailHandler(Fail)
	release, err := Prepare(t.Context(), nil)
	if err != nil {
		t.Fatalf("%v", err)
	}
	defer release() //nolint:errcheck // the process ends
	if netlab.Privileges() == nil {
		if _, err := Binary(t.Context()); err != nil {
			t.Fatalf("%v", err)
		}
	}
	if folder := os.Getenv(ReportVariable); folder != "" {
		ReportAfterSuite("write the report", func(r Report) {
			made := report.New(name, r)
			made.Target = Target().Title()
			made.SetScale(ScaleFactor())
			Expect(made.Write(folder)).To(Succeed())
		})
	}
	BeforeEach(SkipForTarget)
	BeforeEach(skipLong)
	var specs []report.Spec
	ReportAfterSuite("collect the results", func(r Report) { specs = report.New(name, r).Specs })
	RunSpecs(t, name)
	asSubtests(t, specs)
}

// asSubtests repeats each result as a subtest. To `go test` a whole suite is otherwise one test, which passes even if all its specs
// were skipped.
func asSubtests(t Tester, specs []report.Spec) {
	parent, ok := t.(*testing.T)
	if !ok {
		return
	}
	for i := range specs {
		s := &specs[i]
		parent.Run(strings.ReplaceAll(s.Name, "/", "_"), func(t *testing.T) { // a slash would begin another level
			switch s.State {
			case report.Failed:
				t.Errorf("failed at %s; the message is in the suite's output", s.Location)
			case report.Skipped:
				t.Skip(s.Message)
			case report.Passed:
			}
		})
	}
}
