package bench

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// workerBench is two fleet workers, their topic on a broker of its own, and a broker to load.
type workerBench struct {
	workers []*harness.Process
	flags   []string
	saved   string

	target          *harness.Broker
	idleDescriptors int // of target, before any run
}

func startWorkerBench(t *testing.T, configs ...string) *workerBench {
	t.Helper()
	topic := harness.StartBroker(t).Address("PLAINTEXT")
	b := &workerBench{saved: filepath.Join(t.TempDir(), "run.json"), target: harness.StartBroker(t, configs...)}
	target := b.target.Address("PLAINTEXT")
	b.flags = []string{"bench", "connections", "--bootstrap-server", target, "--workers", "fleet@" + topic, "--save", b.saved, "--junit", ""}
	for _, name := range []string{"north", "south"} {
		b.workers = append(b.workers, harness.Start(t, "fleet", "worker", "--bootstrap-server", topic, "--topic", "fleet", "--name", name))
	}
	kit.Eventually(t, "both workers take part in a run", func() bool {
		return harness.Brokerlab(t, "fleet", "run", "--bootstrap-server", topic, "--topic", "fleet", "--workers", "2",
			"--brokers", topic, "--connections", "2", "--hold", "0").Code == 0
	})
	b.idleDescriptors = b.targetDescriptors(t)
	return b
}

// targetDescriptors returns how many file descriptors the loaded broker has open.
func (b *workerBench) targetDescriptors(t *testing.T) int {
	t.Helper()
	entries, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", b.target.Cmd.Process.Pid))
	harness.Must(t, err)
	return len(entries)
}

// run runs the benchmark and checks its exit status. meanwhile, unless nil, is called while a ramp of several seconds is under way.
func (b *workerBench) run(t *testing.T, status int, meanwhile func(), args ...string) harness.WorkerRun {
	t.Helper()
	assignments := func() int { return strings.Count(b.workers[0].Log.String(), "accepted the assignment") }
	before := assignments()
	p := harness.Start(t, slices.Concat(b.flags, args)...)
	if meanwhile != nil {
		kit.Eventually(t, "the worker has its assignment", func() bool { return assignments() > before })
		kit.Eventually(t, "20 clients are connected", func() bool {
			return b.targetDescriptors(t) >= b.idleDescriptors+20
		})
		meanwhile()
	}
	select {
	case <-p.Done:
	case <-time.After(3 * time.Minute):
		t.Fatal("the benchmark has not ended")
	}
	if code := p.Cmd.ProcessState.ExitCode(); code != status {
		t.Errorf("bench connections %v = exit %d, want %d", args, code, status)
	}
	text, err := os.ReadFile(b.saved)
	harness.Must(t, err)
	var r harness.WorkerRun
	harness.Must(t, json.Unmarshal(text, &r))
	return r
}

//nolint:paralleltest // a benchmark's verdict depends on the free CPU time
func TestABenchWithWorkersNamesTheLimitAndChecksRequests(t *testing.T) {
	harness.NeedIdleMachine(t)
	b := startWorkerBench(t, "max.connections=300")
	r := b.run(t, 0, nil, "--steps", "100,360", "--timeout", "4s", "--behaviour", "metadata", "--every", "2s",
		"--assert", "limit=max.connections", "--assert", "connected=300", "--report", filepath.Join(t.TempDir(), "run.html"))
	if r.Verdict.Limit.Name != "max.connections" || r.Verdict.Connections != 300 || r.Totals.Attempts != 300+r.Totals.Waiting {
		t.Errorf("saved %+v, want max.connections at 300", r)
	}
	if !r.Load.Remote || r.Load.Processes != 2 || len(r.Steps) != 2 || len(r.Steps[1].Workers) != 2 || r.Steps[1].Requests.Responses < 300 {
		t.Errorf("saved %+v, want two steps of active clients in two workers", r)
	}
	r = b.run(t, 1, nil, "--steps", "20", "--behaviour", "metadata", "--records-topic", "nosuch", "--assert", "connected=20")
	if r.Verdict.Kind != "request errors" || r.Steps[0].Requests.Errors < 20 {
		t.Errorf("saved %+v, want an error for each client", r)
	}
}

//nolint:paralleltest // a benchmark's verdict depends on the free CPU time
func TestAWorkerThatPausesOrDiesGivesNoPassAndIsNotBlamedOnTheBroker(t *testing.T) {
	kit.Long(t, "it waits until the coordinator has given up a worker")
	b := startWorkerBench(t)
	worker := b.workers[0].Cmd.Process
	pause := func() {
		harness.Must(t, worker.Signal(syscall.SIGSTOP))
		<-time.After(2 * time.Second)
		harness.Must(t, worker.Signal(syscall.SIGCONT))
	}
	kill := func() { harness.Must(t, worker.Kill()) }
	for _, c := range []struct {
		kind  string
		fault func()
	}{{"worker overloaded", pause}, {"worker lost", kill}} {
		r := b.run(t, 2, c.fault, "--steps", "60", "--rate", "10", "--warm-up", "0", "--assert", "connected>0")
		if r.Verdict.Kind != c.kind || r.Verdict.Side != "client" {
			t.Errorf("verdict %+v, want %q on the clients' side", r.Verdict, c.kind)
		}
		harness.Brokerlab(t, "bench", "connections", "--compare", b.saved, "--assert", "connected>0", "--junit", "").Expect(t, 2)
	}
}

func TestABenchRefusesLoadFlagsThatItCannotHonour(t *testing.T) {
	t.Parallel()
	target := harness.StartBroker(t).Address("PLAINTEXT")
	for _, args := range [][]string{
		{"--workers", "fleet"},
		{"--workers", ""},
		{"--workers", "fleet@" + target, "--wait", "1s"}, // no worker is waiting
		{"--workers", "fleet@" + target, "--min-workers", "0"},
		{"--min-workers", "2"},
		{"--workers-config", "client.properties"},
		{"--behaviour", "silent"},
		{"--behaviour", "produce"},
		{"--behaviour", "metadata", "--every", "0"},
		{"--every", "5s"},
	} {
		line := []string{"bench", "connections", "--bootstrap-server", target, "--max", "5", "--assert", "connected=5", "--junit", ""}
		harness.Brokerlab(t, append(line, args...)...).Expect(t, 2)
	}
}

//nolint:paralleltest // a benchmark's verdict depends on the free CPU time
func TestProducersInATemporaryLabNeedNoTopicName(t *testing.T) {
	harness.NeedRoot(t)
	for _, target := range []string{"brokerlab", "kafka"} {
		t.Run(target, func(t *testing.T) {
			if target == "kafka" {
				kit.Long(t, "starts Apache Kafka")
				harness.NeedKafka(t, "4.4.0")
				harness.HoldJVMSlot(t)
			}
			out := harness.MustRun(t, "", harness.BinaryPath(t), "bench", "connections", "--target", target, "--max", "5",
				"--behaviour", "produce", "--settle", "0", "--timeout", "30s", "--format", "json")
			var r harness.WorkerRun
			harness.Must(t, json.Unmarshal([]byte(out), &r))
			if r.Verdict.Kind != "max" || r.Steps[0].Requests.Responses < 5 || r.Steps[0].Requests.Errors > 0 {
				t.Errorf("the run = %+v, want a record of each client without an error", r)
			}
		})
	}
}

func TestABenchWaitsForItsWorkersAndUsesMoreThanTwelve(t *testing.T) {
	t.Parallel()
	const workers = 14
	topic := fmt.Sprint("127.0.0.1:", kit.FreePort())
	b := &workerBench{saved: filepath.Join(t.TempDir(), "run.json")}
	bench := harness.Start(t, "bench", "connections", "--bootstrap-server", harness.StartBroker(t).Address("PLAINTEXT"), "--workers", "fleet@"+topic,
		"--min-workers", strconv.Itoa(workers), "--wait", "3m", "--steps", "28", "--settle", "0", "--save", b.saved)
	for range workers {
		b.workers = append(b.workers, harness.Start(t, "fleet", "worker", "--bootstrap-server", topic, "--topic", "fleet", "--wait", "3m"))
	}
	kit.Eventually(t, "a worker has missed the broker", func() bool { return strings.Contains(b.workers[0].Log.String(), "trying again") })
	harness.Start(t, "broker", "--set", "listeners=PLAINTEXT://"+topic)
	<-bench.Done
	var r harness.WorkerRun
	harness.Must(t, json.Unmarshal([]byte(harness.ReadFile(t, b.saved)), &r))
	names := map[string]bool{}
	for _, w := range r.Steps[0].Workers {
		names[w.Name] = true
	}
	if len(names) != workers || r.Totals.Connected != 28 {
		t.Errorf("saved %+v, want 28 connections from %d workers", r, workers)
	}
}
