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

// passesOnKafka runs the specs of the listing suite that args select on a version of Kafka. It returns the names of those that
// passed, and fails the test unless the others were skipped for a feature that Kafka lacks.
func passesOnKafka(t *testing.T, version string, args ...string) (passed []string) {
	t.Helper()
	harness.NeedRoot(t)
	harness.NeedKafka(t, version)
	dir := t.TempDir()
	p := harness.RunLong(t, append([]string{"run", "listing", "--target", "kafka:" + version, "--report", dir}, args...)...)
	if code := p.Cmd.ProcessState.ExitCode(); code != 0 {
		t.Fatalf("run listing on Kafka %s = exit %d, want 0\n%s", version, code, p.LogTail())
	}
	text, err := os.ReadFile(filepath.Join(dir, "report.json"))
	if err != nil {
		t.Fatal(err)
	}
	var report struct {
		Specs []struct{ Name, State, Message string }
	}
	if err := json.Unmarshal(text, &report); err != nil {
		t.Fatal(err)
	}
	for _, s := range report.Specs {
		if s.State == "passed" {
			passed = append(passed, s.Name)
		} else if !strings.HasPrefix(s.Message, "Apache Kafka "+version+" has no ") {
			t.Errorf("%s was %s: %s", s.Name, s.State, s.Message)
		}
	}
	return passed
}

//nolint:paralleltest // it loads Kafka with hundreds or thousands of clients
func TestTheListOfKafkaAgreesWith3000ClientsAndTheKernel(t *testing.T) {
	kit.Long(t, "it connects 3,000 clients to two versions of Apache Kafka")
	for _, version := range []string{"4.4.0", "3.9.1"} {
		t.Run(version, func(t *testing.T) {
			if passed := passesOnKafka(t, version, "--focus", "3,000 mixed and silent clients"); len(passed) != 1 {
				t.Errorf("passed: %q, want one spec", passed)
			}
		})
	}
}

//nolint:paralleltest // it loads Kafka with hundreds or thousands of clients
func TestTheListingSuiteRunsOnTheOldestKafka(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka for each spec")
	if passed := passesOnKafka(t, "3.7.2", "--label-filter", "!long", "--scale", "0.1"); len(passed) < 15 {
		t.Errorf("%d specs passed, want at least 15", len(passed))
	}
}
