package stage

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/ginkgo/v2"
	"github.com/onsi/ginkgo/v2/types"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/base/selfstart"
	"github.com/brokerlab/brokerlab/internal/spec/failure"
	"github.com/brokerlab/brokerlab/netlab"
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
// subtest. The processes of `ginkgo -p` count as one run, and write one report.
//
// RunSuite fails if the [Target] is not installed, or if no spec ran, as when all need a lab and this process cannot
// build one. With -short it fails for neither reason, and with one of Ginkgo's filters not for the second.
// To build labs without root, call [github.com/brokerlab/brokerlab/scenarios/labtest.Main] from TestMain.
func RunSuite(t Tester, name string) {
	t.Helper()
	selfstart.Guard()
	if err := checkTarget(); err != nil {
		t.Fatalf("%v", err)
	}
	RegisterFailHandler(Fail)
	failure.PrintAsText()
	release, err := prepareSuite(t.Context())
	if err != nil {
		t.Fatalf("%v", err)
	}
	defer release() //nolint:errcheck // the process is about to exit
	if netlab.Privileges() == nil {
		if _, err := Binary(t.Context()); err != nil {
			t.Fatalf("%v", err)
		}
	}
	BeforeEach(SkipForTarget)
	BeforeEach(skipLong)
	var specs []report.Spec
	ReportAfterSuite("judge the suite", func(run Report) {
		result := suiteReport(name, &run)
		specs = result.Specs
		if dir := os.Getenv(ReportVariable); dir != "" {
			Expect(result.Write(dir)).To(Succeed())
		}
		if result.Outcome == outcome.Skipped && !result.Succeeded {
			Fail(result.Reason + "\nA suite must run a spec, unless it has -short or a filter.")
		}
	})
	RunSpecs(t, name)
	reportAsSubtests(t, specs)
}

// suiteReport returns the report of a run of [RunSuite].
func suiteReport(name string, run *Report) *report.Report {
	result := report.New(name, *run)
	result.Target = Target().Title()
	result.SetScale(ScaleFactor())
	// Ginkgo ends such a process with status 197, unless an editor has started it.
	failsForFocus := run.SuiteHasProgrammaticFocus && strings.TrimSpace(os.Getenv("GINKGO_EDITOR_INTEGRATION")) == ""
	switch {
	case failsForFocus && !result.Outcome.IsProblem():
		result.SetVerdict(outcome.Verdict{Outcome: outcome.Inconclusive, Reason: "only the specs with a focus, such as FIt, ran"})
	case result.Outcome == outcome.Skipped:
		result.Succeeded = isShort() || hasFilter(&run.SuiteConfig)
	}
	return result
}

// hasFilter reports whether Ginkgo's flags select some of the specs.
func hasFilter(c *types.SuiteConfig) bool {
	patterns := slices.Concat(c.FocusStrings, c.SkipStrings, c.FocusFiles, c.SkipFiles)
	return len(patterns) > 0 || c.LabelFilter != "" || c.SemVerFilter != ""
}

// isShort reports whether this is a test binary that runs with -short.
func isShort() bool { return testing.Testing() && flag.Parsed() && testing.Short() }

// checkTarget returns an error if the environment names a target that is invalid or not installed.
func checkTarget() error {
	target, err := ParseTarget(os.Getenv(TargetVariable))
	if err == nil && target.Home != "" {
		// store the unpacked directory, so that specs do not read an archive again
		err = os.Setenv(TargetVariable, target.String())
	}
	if err == nil && !isShort() {
		err = target.Find()
	}
	if err != nil {
		return fmt.Errorf("%s: %w", TargetVariable, err)
	}
	if _, err = target.WithKIPs(os.Getenv(ImplementsVariable)); err != nil {
		return fmt.Errorf("%s: %w", ImplementsVariable, err)
	}
	return nil
}

// prepareSuite is [Prepare] for a suite that may run in several processes. The first process then takes the run lock
// for all of them, and is the last to end. It does that in a node of the suite, because Ginkgo holds the other
// processes back until that node has ended. Ginkgo hides what processes print, so the wait is shown in its progress
// reports.
func prepareSuite(ctx context.Context) (release func() error, err error) {
	if suite, _ := GinkgoConfiguration(); suite.ParallelTotal <= 1 {
		return Prepare(ctx, nil)
	}
	current := func() error { return removeOwnLabs(ctx) }
	ReportBeforeSuite(func(nodeCtx SpecContext, _ Report) { //nolint:contextcheck // an interrupt ends the node's context
		unlock, err := prepare(nodeCtx, nil, GinkgoWriter)
		if err != nil {
			Fail(err.Error())
		}
		current = unlock
	}, PollProgressAfter(2*time.Second), PollProgressInterval(time.Minute))
	return func() error { return current() }, nil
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
			switch s.Outcome {
			case outcome.Failed, outcome.Inconclusive:
				t.Errorf("failed at %s; the message is in the suite's output", s.Location)
			case outcome.Skipped:
				t.Skip(s.Message)
			case outcome.Passed:
			}
		})
	}
}
