package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// benchResult holds the fields of a saved benchmark run that these tests check.
type benchResult struct {
	Target struct {
		Product                      string
		Servers, Listeners, Programs []string
		Proxies                      []struct{ Name, Address, Broker string }
	}
	Steps []struct {
		Connections int
		Overflows   *int
		Storm       struct {
			ResidentBytes int
			Kernel        any
		}
	}
	Verdict struct {
		Kind, Text  string
		Connections int
		Limit       struct{ Key string }
		Log         []string
	}
	TLS struct {
		Handshakes []struct {
			KeyType, KeyExchange string
			Count, Resumed       int
		}
	}
}

// readBench parses a file that "brokerlab bench" has written with --save.
func readBench(t *testing.T, file string) benchResult {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var b benchResult
	if err := json.Unmarshal(text, &b); err != nil {
		t.Fatal(err)
	}
	return b
}

// runLong runs the binary under test until it exits. Its timeout of ten minutes allows for starting Apache Kafka on a
// busy machine.
func runLong(t *testing.T, args ...string) *process {
	t.Helper()
	return runLongIn(t, "", args...)
}

// runLongIn is like runLong, with dir as the working directory.
func runLongIn(t *testing.T, dir string, args ...string) *process {
	t.Helper()
	p := startIn(t, dir, args...)
	select {
	case <-p.done:
	case <-time.After(10 * time.Minute):
		t.Fatalf("brokerlab %s has not ended:\n%s", args[0], p.logTail())
	}
	return p
}

// expectNoBenchLab fails the test if a temporary lab of the bench process pid still exists.
func expectNoBenchLab(t *testing.T, pid int) {
	t.Helper()
	if leftovers, _ := filepath.Glob(fmt.Sprintf("/run/brokerlab/bench-%d-*", pid)); len(leftovers) > 0 {
		t.Errorf("%v is there, want the lab removed", leftovers)
	}
}

//nolint:paralleltest // a benchmark's verdict depends on the free CPU time
func TestABenchCreatesAndRemovesItsOwnLab(t *testing.T) {
	needIdleMachine(t)
	needRoot(t)
	dir := t.TempDir()
	p := runLong(t, "bench", "connections", "--target", "broker", "--config", "max.connections=20", "--listener", "SSL", "--steps", "10,50",
		"--timeout", "3s", "--settle", "0", "--save", filepath.Join(dir, "run.json"))
	b := readBench(t, filepath.Join(dir, "run.json"))
	if b.Target.Product != "broker" || b.Verdict.Kind != "limit" || len(b.Steps) == 0 {
		t.Errorf("the bench saved %+v, want a run of the broker that ended at the limit\n%s", b, p.logTail())
	}
	expectNoBenchLab(t, p.cmd.Process.Pid)
}

func TestABenchComparesKafkaWithBrokerlab(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka")
	t.Parallel()
	needRoot(t)
	needKafka(t, "4.4.0")
	holdJVMSlot(t)
	dir := t.TempDir()
	p := runLong(t, "bench", "connections", "--target", "broker", "--target", "kafka", "--max", "50", "--timeout", "60s", "--settle", "0",
		"--save", filepath.Join(dir, "run.json"), "--report", filepath.Join(dir, "run.html"))
	if code := p.cmd.ProcessState.ExitCode(); code != 0 || !strings.Contains(p.log.String(), "kafka:4.4.0/broker") {
		t.Fatalf("bench connections of both = exit %d\n%s", code, p.logTail())
	}
	for name, product := range map[string]string{"run-broker.json": "broker", "run-kafka-4.4.0.json": "kafka:4.4.0"} {
		if b := readBench(t, filepath.Join(dir, name)); b.Target.Product != product || len(b.Steps) != 1 || b.Steps[0].Connections != 50 {
			t.Errorf("%s is %+v, want 50 connections of %s", name, b, product)
		}
	}
	page, err := os.ReadFile(filepath.Join(dir, "run.html"))
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(page), "kafka:4.4.0/broker") {
		t.Error("the page does not lay the runs side by side")
	}
}

func TestABenchThatIsInterruptedRemovesItsLab(t *testing.T) {
	t.Parallel()
	needRoot(t)
	p := start(t, "bench", "connections", "--target", "broker", "--max", "2000", "--rate", "5", "--warm-up", "0", "--settle", "0")
	kit.Eventually(t, "the bench begins", func() bool { return strings.Contains(p.log.String(), "connecting:") })
	p.stop(t, syscall.SIGINT)
	if code := p.cmd.ProcessState.ExitCode(); code != 1 {
		t.Errorf("an interrupted bench = exit %d, want 1\n%s", code, p.logTail())
	}
	expectNoBenchLab(t, p.cmd.Process.Pid)
}
