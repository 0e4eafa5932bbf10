package stage_test

import (
	"context"
	"encoding/json"
	"encoding/xml"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/ginkgo/v2/reporters"
	"github.com/onsi/ginkgo/v2/types"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// childVariable makes TestOwnSuite run.
const childVariable = "BROKERLAB_TEST_OWN_SUITE"

// TestMain gives a copy of this binary that a lab has started the fault under test: it goes on to the suite.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-") {
		_ = flag.Set("test.run", "^TestOwnSuite$")
		_ = os.Setenv(childVariable, "1")
	}
	os.Exit(m.Run())
}

func TestOwnSuite(t *testing.T) {
	if os.Getenv(childVariable) == "" {
		return // the other tests of this file run it, because Ginkgo can run only once per process
	}
	switch os.Getenv(childVariable) {
	case "shared stage":
		ginkgo.BeforeSuite(func(ctx ginkgo.SpecContext) { stage.New(ctx) })
	case "a stage for each":
		ginkgo.BeforeEach(func(ctx ginkgo.SpecContext) { stage.New(ctx) })
	case "failing BeforeSuite":
		ginkgo.BeforeSuite(func() { ginkgo.Fail("no fixture") })
	case "failing AfterSuite":
		ginkgo.AfterSuite(func() { ginkgo.Fail("a lab is left") })
	case "focus":
		ginkgo.It("is the only one that runs", ginkgo.Focus, func() {})
	}
	stage.RunSuite(t, "own suite")
}

// suiteRun is a run of TestOwnSuite.
type suiteRun struct {
	labels       string
	env          []string
	args         []string
	unprivileged bool

	junit reporters.JUnitTestSuites // set by run
}

// run returns the exit status, the output and the report.
func (r *suiteRun) run(t *testing.T) (int, string, *report.Report) {
	t.Helper()
	dir := t.TempDir()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	args := append([]string{self, "-test.run=^TestOwnSuite$", "-ginkgo.label-filter=" + r.labels}, r.args...)
	if r.unprivileged {
		args = append([]string{"setpriv", "--bounding-set", "-sys_admin,-net_admin"}, args...)
	}
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Env = append(cmd.Environ(), childVariable+"=1", stage.ReportVariable+"="+dir, stage.WaitVariable+"=no",
		stage.TargetVariable+"=", stage.BinaryVariable+"="+testenv.Binary(t))
	cmd.Env = append(cmd.Env, r.env...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	var result report.Report
	if text, err := os.ReadFile(filepath.Join(dir, report.JSONFile)); err == nil {
		if err := json.Unmarshal(text, &result); err != nil {
			t.Fatal(err)
		}
	}
	if text, err := os.ReadFile(filepath.Join(dir, report.JUnitFile)); err == nil {
		if err := xml.Unmarshal(text, &r.junit); err != nil {
			t.Fatal(err)
		}
	}
	return cmd.ProcessState.ExitCode(), string(out), &result
}

func TestCorrectSpecsOfAUserPass(t *testing.T) {
	testenv.NeedRoot(t)
	t.Parallel()
	status, out, result := (&suiteRun{labels: "correct"}).run(t)
	hasAllFeatures := netlab.IPv6() == nil && netlab.ProbeLinks() == nil
	skippedInVain := hasAllFeatures && result.Totals.Skipped > 0
	if status != 0 || result.Totals.Passed == 0 || skippedInVain {
		t.Errorf("status %d and %+v, want all specs passed:\n%s", status, result.Totals, out)
	}
}

func TestAFaultySpecFailsWithItsOwnCause(t *testing.T) {
	testenv.NeedRoot(t)
	t.Parallel()
	g := NewWithT(t)
	status, out, result := (&suiteRun{labels: "faulty"}).run(t)
	g.Expect(status).To(Equal(1), out)
	messages := map[string]string{}
	for i := range result.Specs {
		g.Expect(result.Specs[i].Outcome).To(BeElementOf(outcome.Failed, outcome.Inconclusive)) // a timeout on busy CPUs is inconclusive
		messages[strings.TrimPrefix(result.Specs[i].Name, "A faulty spec ")] = result.Specs[i].Message
	}
	g.Expect(messages).To(And(
		HaveKeyWithValue("misspells a key", ContainSubstring("max.connections.per.ip")),
		HaveKeyWithValue("sets a key that the broker does not apply", ContainSubstring("min.insync.replicas")),
		HaveKeyWithValue("names an unknown user", ContainSubstring("admin, alice, bob")),
		HaveKeyWithValue("leaves a file open", ContainSubstring("service.log")),
		HaveKeyWithValue("polls until its deadline has passed", ContainSubstring("still connected")),
	))
}

func TestASuitesStatusAndReportsAgreeWhenNoSpecFails(t *testing.T) {
	testenv.NeedRoot(t)
	t.Parallel()
	short := []string{"-test.short"}
	noKafka := []string{stage.TargetVariable + "=kafka", "BROKERLAB_KAFKA_DIR=" + t.TempDir()}
	with := func(node string) []string { return []string{childVariable + "=" + node} }
	allNeedLabs := with("a stage for each")
	for name, c := range map[string]struct {
		suiteRun
		status  int
		outcome outcome.Outcome // "" if there is no report
		remedy  string
	}{
		"no privileges":           {suiteRun{unprivileged: true, env: allNeedLabs}, 1, outcome.Skipped, "labtest.Main"},
		"the same in BeforeSuite": {suiteRun{unprivileged: true, env: with("shared stage")}, 1, outcome.Skipped, "labtest.Main"},
		"no privileges, -short":   {suiteRun{unprivileged: true, env: allNeedLabs, args: short}, 0, outcome.Skipped, ""},
		"no privileges, a label":  {suiteRun{unprivileged: true, labels: "one"}, 0, outcome.Skipped, ""},
		"a focus without a match": {suiteRun{args: []string{"-ginkgo.focus=no such spec"}}, 0, outcome.Skipped, ""},
		"no Kafka":                {suiteRun{env: noKafka, labels: "one"}, 1, "", "kafka fetch"},
		"no Kafka, -short":        {suiteRun{env: noKafka, labels: "one", args: short}, 0, outcome.Skipped, ""},
		"a failing BeforeSuite":   {suiteRun{env: with("failing BeforeSuite"), labels: "one"}, 1, outcome.Failed, ""},
		"a failing AfterSuite":    {suiteRun{env: with("failing AfterSuite"), labels: "one"}, 1, outcome.Failed, ""},
		"a focus in the code":     {suiteRun{env: with("focus")}, types.GINKGO_FOCUS_EXIT_CODE, outcome.Inconclusive, ""},
	} {
		status, out, result := c.run(t)
		if status != c.status || !strings.Contains(out, c.remedy) {
			t.Errorf("%s: status %d, want %d and %q:\n%s", name, status, c.status, c.remedy, out)
		}
		if result.Outcome != c.outcome || result.Succeeded != (c.status == 0) {
			t.Errorf("%s: the report has %+v, and succeeded is %t", name, result.Verdict, result.Succeeded)
		}
		if wantsFailure := c.outcome != "" && c.status != 0; (c.junit.Failures > 0) != wantsFailure {
			t.Errorf("%s: junit.xml has %d failures with status %d", name, c.junit.Failures, status)
		}
	}
}

func TestATestBinaryThatIsStartedAsAPartOfALabExitsAtOnce(t *testing.T) {
	testenv.NeedRoot(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	t.Run("the owner of a stage", func(t *testing.T) {
		status, out, _ := (&suiteRun{labels: "one", env: []string{stage.BinaryVariable + "=" + self}}).run(t)
		if status != 1 || !strings.Contains(out, stage.BinaryVariable) {
			t.Errorf("status %d, want 1 and the variable:\n%s", status, out)
		}
	})
	t.Run("the owner of netlab.Up", func(t *testing.T) {
		lab, err := topology.Parse("lab.yaml", fmt.Appendf(nil, "name: self-%d\nnodes: {b: {kind: broker}}", os.Getpid()))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := netlab.Up(ctx, lab, netlab.Options{}); err == nil || !strings.Contains(err.Error(), "Options.Binary") {
			t.Errorf("Up = %v, want the option in its error", err)
		}
	})
	t.Run("a worker", func(t *testing.T) {
		workers, err := fleet.StartWorkers(ctx, 1, func(ctx context.Context) *exec.Cmd {
			return exec.CommandContext(ctx, self, "fleet-worker")
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := workers.Close(); err == nil || !strings.Contains(err.Error(), stage.BinaryVariable) { //nolint:contextcheck // Close has its own timeout
			t.Errorf("Close = %v, want the variable in its error", err)
		}
	})
}
