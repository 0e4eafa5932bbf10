package lab

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// A CI pipeline must be able to distinguish specs that passed from specs that could not run.
func TestARunExitsWithThreeIfTheKernelLacksAFeature(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	dir := t.TempDir()
	env := []string{"BROKERLAB_KERNEL_OFF=accounting"}
	got := harness.BrokerlabWith(t, env, "run", "accounting", "--shard", "1/2", "--scale", "0.05", "--report", dir)
	if got.Code != 3 || !strings.Contains(got.Stderr, "this kernel lacks a required feature") {
		t.Fatalf("run without kernel accounting = exit %d %q, want 3\n%s", got.Code, got.Stderr, got.Stdout)
	}
	text, err := os.ReadFile(filepath.Join(dir, "report.json"))
	if err != nil {
		t.Fatal(err)
	}
	var report struct {
		Specs []struct{ State, Message, Lacks string }
	}
	if err := json.Unmarshal(text, &report); err != nil {
		t.Fatal(err)
	}
	skipped := 0
	for _, s := range report.Specs {
		if s.State != "skipped" {
			continue
		}
		skipped++
		if s.Lacks != "kernel" || !strings.Contains(s.Message, "forced off") {
			t.Errorf("a skipped spec lacks %q: %q, want the kernel and why", s.Lacks, s.Message)
		}
	}
	if skipped == 0 {
		t.Error("no spec was skipped")
	}
}

// If Apache Kafka has the feature that a spec tests, Kafka must pass the spec too. Otherwise the spec is wrong. This
// test runs a few specs of several suites against Kafka.
//
//nolint:paralleltest // its specs measure rates and timeouts
func TestApacheKafkaPassesTheSpecsOfItsFeatures(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka for each spec")
	harness.NeedRoot(t)
	harness.NeedKafka(t, "4.4.0")
	dir := t.TempDir()
	p := harness.RunLong(t, "run", "--target", "kafka", "--label-filter", "kafka || configpush", "--scale", "0.1", "--report", dir)
	output := strings.Join(strings.Fields(p.Log.String()), " ")
	if code := p.Cmd.ProcessState.ExitCode(); code != 0 {
		t.Fatalf("run --target kafka = exit %d, want 0\n%s", code, p.LogTail())
	}
	text, err := os.ReadFile(filepath.Join(dir, "report.json"))
	if err != nil {
		t.Fatal(err)
	}
	var report struct {
		Target string
		Specs  []struct{ Suite, Name, State, Message, Lacks string }
	}
	if err = json.Unmarshal(text, &report); err != nil {
		t.Fatal(err)
	}
	if report.Target != "Apache Kafka 4.4.0" {
		t.Errorf("the report is of %q", report.Target)
	}
	passed, skipped := map[string]int{}, 0
	for _, s := range report.Specs {
		switch {
		case s.State == "passed":
			passed[s.Suite]++
		case s.Suite != "configpush" || s.Lacks != "target" || !strings.HasPrefix(s.Message, "Apache Kafka 4.4.0 has no configuration push"):
			t.Errorf("%s of suite %s was %s: %s (%s)", s.Name, s.Suite, s.State, s.Message, s.Lacks)
		default:
			skipped++
			if !strings.Contains(output, "skipped: "+s.Message) {
				t.Errorf("no line says why %s was skipped:\n%s", s.Name, output)
			}
		}
	}
	if passed["limits"] == 0 || passed["acl"] == 0 || passed["accounting"] == 0 || skipped == 0 {
		t.Errorf("kept %v, skipped %d: want some of each", passed, skipped)
	}
	junit, err := os.ReadFile(filepath.Join(dir, "junit.xml"))
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(junit), "configuration push (KIP-1324)") {
		t.Error("junit.xml does not say why a spec was skipped")
	}
}
