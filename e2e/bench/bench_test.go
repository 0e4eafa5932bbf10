package bench

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

//nolint:paralleltest // a benchmark's verdict depends on the free CPU time
func TestABenchCreatesAndRemovesItsOwnLab(t *testing.T) {
	harness.NeedIdleMachine(t)
	harness.NeedRoot(t)
	dir := t.TempDir()
	p := harness.RunLong(t, "bench", "connections", "--target", "brokerlab", "--set", "max.connections=20", "--listener", "SSL", "--steps", "10,50",
		"--timeout", "3s", "--settle", "0", "--save", filepath.Join(dir, "run.json"))
	b := harness.ReadBench(t, filepath.Join(dir, "run.json"))
	if b.Target.Product != "broker" || b.Verdict.Kind != "limit" || len(b.Steps) == 0 {
		t.Errorf("the bench saved %+v, want a run of the broker that ended at the limit\n%s", b, p.LogTail())
	}
	harness.ExpectNoBenchLab(t, p.Cmd.Process.Pid)
}

func TestABenchComparesKafkaWithBrokerlab(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka")
	t.Parallel()
	harness.NeedRoot(t)
	harness.NeedKafka(t, "4.4.0")
	harness.HoldJVMSlot(t)
	dir := t.TempDir()
	p := harness.RunLong(t, "bench", "connections", "--target", "brokerlab", "--target", "kafka", "--max", "50", "--timeout", "60s", "--settle", "0",
		"--save", filepath.Join(dir, "run.json"), "--report", filepath.Join(dir, "run.html"))
	if code := p.Cmd.ProcessState.ExitCode(); code != 0 || !strings.Contains(p.Log.String(), "kafka:4.4.0/broker") {
		t.Fatalf("bench connections of both = exit %d\n%s", code, p.LogTail())
	}
	for name, product := range map[string]string{"run-broker.json": "broker", "run-kafka-4.4.0.json": "kafka:4.4.0"} {
		if b := harness.ReadBench(t, filepath.Join(dir, name)); b.Target.Product != product || len(b.Steps) != 1 || b.Steps[0].Connections != 50 {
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
	harness.NeedRoot(t)
	p := harness.Start(t, "bench", "connections", "--target", "brokerlab", "--max", "2000", "--rate", "5", "--warm-up", "0", "--settle", "0")
	kit.Eventually(t, "the bench begins", func() bool { return strings.Contains(p.Log.String(), "connecting:") })
	p.Stop(t, syscall.SIGINT)
	if code := p.Cmd.ProcessState.ExitCode(); code != 1 {
		t.Errorf("an interrupted bench = exit %d, want 1\n%s", code, p.LogTail())
	}
	harness.ExpectNoBenchLab(t, p.Cmd.Process.Pid)
}
