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
	"github.com/brokerlab/brokerlab/scenarios/internal/failure"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// Long is the label of slow specs, such as those with thousands of clients or with Apache Kafka. `go test` skips them
// unless [LongVariable] is set. `brokerlab run` runs them unless its label filter excludes them.
const Long = "long"

// Demo is the label of the specs that `make demo` runs. Such a spec should attach its most important figures first,
// because the summary of a run shows only the first few.
const Demo = "demo"

// LongVariable is the environment variable that, if not empty, makes `go test` also run the specs labelled [Long].
const LongVariable = "BROKERLAB_LONG"

// skipLong skips the current spec if it is labelled [Long] and [LongVariable] is not set.
func skipLong() {
	if os.Getenv(LongVariable) == "" && slices.Contains(CurrentSpecReport().Labels(), Long) {
		Skip("long spec: set " + LongVariable + "=1, or use make test-long or brokerlab run")
	}
}

// Tester is the part of [testing.T] that [RunSuite] uses.
type Tester interface {
	Helper()
	Context() context.Context
	Fail()
	Fatalf(format string, args ...any)
}

// RunSuite runs the specs of a test binary. Call it from the suite's Test function. If this process may run labs, it
// first waits for other runs on this machine ([Prepare]) and builds brokerlab, so that neither counts against a spec's
// timeout. If [ReportVariable] names a directory, it writes the report there. Each spec's result is also reported as a
// subtest.
func RunSuite(t Tester, name string) {
	t.Helper()
	target, err := ParseTarget(os.Getenv(TargetVariable))
	if err == nil && target.Home != "" {
		// store the unpacked directory, so that specs do not read an archive again
		err = os.Setenv(TargetVariable, target.String())
	}
	if err != nil {
		t.Fatalf("%s: %v", TargetVariable, err)
	}
	if _, err = target.WithKIPs(os.Getenv(ImplementsVariable)); err != nil {
		t.Fatalf("%s: %v", ImplementsVariable, err)
	}
	RegisterFailHandler(Fail)
	failure.PrintAsText()
	release, err := Prepare(t.Context(), nil)
	if err != nil {
		t.Fatalf("%v", err)
	}
	defer release() //nolint:errcheck // the process is about to exit
	if netlab.Privileges() == nil {
		if _, err := Binary(t.Context()); err != nil {
			t.Fatalf("%v", err)
		}
	}
	if dir := os.Getenv(ReportVariable); dir != "" {
		ReportAfterSuite("write the report", func(r Report) {
			result := report.New(name, r)
			result.Target = Target().Title()
			result.SetScale(ScaleFactor())
			Expect(result.Write(dir)).To(Succeed())
		})
	}
	BeforeEach(SkipForTarget)
	BeforeEach(skipLong)
	var specs []report.Spec
	ReportAfterSuite("collect the results", func(r Report) { specs = report.New(name, r).Specs })
	RunSpecs(t, name)
	reportAsSubtests(t, specs)
}

// reportAsSubtests repeats each spec's result as a subtest. Otherwise `go test` sees a whole suite as one test, which
// passes even if all its specs were skipped.
func reportAsSubtests(t Tester, specs []report.Spec) {
	parent, ok := t.(*testing.T)
	if !ok {
		return
	}
	for i := range specs {
		s := &specs[i]
		// go test treats a slash as a subtest separator
		parent.Run(strings.ReplaceAll(s.Name, "/", "_"), func(t *testing.T) {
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
