package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// lowLimit is a descriptor limit under which a broker has room for roomAtLowLimit clients.
const lowLimit, roomAtLowLimit = 512, 348

// smallExample writes the example 100k-clients with three brokers, four subnets and so many clients, followed by more steps.
func smallExample(t *testing.T, clients int, steps string) string {
	t.Helper()
	smaller := strings.NewReplacer(": 100000", ": "+strconv.Itoa(clients), "brokers: 6", "brokers: 3", "count: 200", "count: 4")
	return writeFile(t, t.TempDir(), "small.yaml", smaller.Replace(readFile(t, "../examples/scale/100k-clients.yaml"))+steps)
}

// startWithLowLimit starts a scenario under lowLimit, in a process group of its own as a shell does.
func startWithLowLimit(t *testing.T, args ...string) *process {
	t.Helper()
	return startWithLimit(t, lowLimit, args...)
}

// startWithLimit starts "brokerlab run" with args in a process group of its own, with at most limit open file
// descriptors.
func startWithLimit(t *testing.T, limit int, args ...string) *process {
	t.Helper()
	needRoot(t)
	args = append([]string{"-c", fmt.Sprintf(`ulimit -n %d && exec "$@"`, limit), "sh", binaryPath(t), "run"}, args...)
	p := &process{cmd: exec.Command("sh", args...), log: &kit.Log{}, done: make(chan struct{})}
	p.cmd.Env = append(os.Environ(), ownRunLock(t)...)
	p.cmd.Stdout, p.cmd.Stderr = p.log, p.log
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = p.cmd.Wait()
		close(p.done)
	}()
	t.Cleanup(func() { p.stop(t, syscall.SIGTERM) })
	return p
}

// expectEnd waits for the end of a run, and checks its exit status, its output and that its lab is gone.
func expectEnd(t *testing.T, p *process, code int, texts ...string) {
	t.Helper()
	select {
	case <-p.done:
	case <-time.After(45 * time.Minute):
		t.Fatalf("the run has not ended:\n%s", p.logTail())
	}
	if got := p.cmd.ProcessState.ExitCode(); got != code {
		t.Fatalf("run = exit %d, want %d:\n%s", got, code, p.logTail())
	}
	for _, text := range texts {
		if !strings.Contains(strings.Join(strings.Fields(p.log.String()), " "), text) {
			t.Errorf("the output lacks %q:\n%s", text, p.logTail())
		}
	}
	if left, _ := filepath.Glob(fmt.Sprintf("/run/brokerlab/spec-%d-*", p.cmd.Process.Pid)); len(left) > 0 {
		t.Errorf("the run left %v", left)
	}
}

// awaitFirstStep waits until the first step of a run has passed.
func awaitFirstStep(t *testing.T, p *process) {
	t.Helper()
	for !strings.Contains(p.log.String(), "✓ 1.") {
		select {
		case <-p.done:
			t.Fatalf("the run ended early:\n%s", p.logTail())
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// awaitWorkers waits until the example's first step has passed, and returns the process IDs of the run's workers.
func awaitWorkers(t *testing.T, p *process) []int {
	t.Helper()
	awaitFirstStep(t, p)
	var workers []int
	all, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, file := range all {
		stat, _ := os.ReadFile(file) // a process may have ended
		var state string
		var parent int
		_, _ = fmt.Sscan(string(stat[strings.LastIndexByte(string(stat), ')')+1:]), &state, &parent)
		if parent != p.cmd.Process.Pid {
			continue
		}
		if args, _ := os.ReadFile(filepath.Join(filepath.Dir(file), "cmdline")); strings.Contains(string(args), "fleet-worker") {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			workers = append(workers, pid)
		}
	}
	if len(workers) < 2 {
		t.Fatalf("the run has the workers %v, want several", workers)
	}
	return workers
}

//nolint:paralleltest // it loads the machine with its clients
func TestTheExampleWith100000ClientsPasses(t *testing.T) {
	kit.Long(t, "it connects 100,000 TLS clients")
	needRoot(t)
	needEveryFeature(t)
	dir := t.TempDir()
	expectEnd(t, startIn(t, dir, "lab", "init", "--example", "100k-clients"), 0)
	expectEnd(t, startIn(t, dir, "run", "100k-clients.yaml"), 0, "100000 in clients, list and socket table")
}

//nolint:paralleltest // it loads the machine with its clients
func TestWorkersFillTheBrokersToTheCapacityThatTheRunnerStates(t *testing.T) {
	kit.Long(t, "it fills several brokers")
	needRoot(t)
	needEveryFeature(t)
	needProgram(t, "ss")
	const all = 3 * roomAtLowLimit
	file := smallExample(t, all, fmt.Sprintf(`
  - exec: {in: broker2, cmd: "ss -Htn state established 'sport = :9093' >sockets"}
  - {kill: broker1, until: {dropped: %d}, assert: {connected: %d, broker2.mismatches: 0}}
  - {start: broker1}
  - {disconnect: apps, until: {broker.connections: 0}, assert: {connected: 0}}
`, roomAtLowLimit, all-roomAtLowLimit))
	expectEnd(t, startWithLowLimit(t, file), 0, "worker processes: 4,", fmt.Sprintf("%d in clients, list and socket table", all))
	sockets := readFile(t, filepath.Join(filepath.Dir(file), "sockets"))
	for _, prefix := range []string{"10.8.0.", "10.8.1.", "10.8.2.", "10.8.3.", "[fd00:8::", "[fd00:8:0:1:", "[fd00:8:0:2:", "[fd00:8:0:3:"} {
		if n := strings.Count(sockets, prefix); n != roomAtLowLimit/8 && n != roomAtLowLimit/8+1 {
			t.Errorf("broker2 has %d clients from %s, want an eighth of %d", n, prefix, roomAtLowLimit)
		}
	}
}

func TestMoreClientsThanTheBrokersHaveDescriptorsForAreRefusedBeforeTheStart(t *testing.T) {
	t.Parallel()
	p := startWithLowLimit(t, smallExample(t, 3*roomAtLowLimit+1, ""))
	expectEnd(t, p, 2, "the scenario cannot run", "broker1 would get 349 clients", "room for 348", "(brokers: 4)", "ulimit -n 513")
}

func TestAScenarioPassesUnderTheLimitThatItsRefusalAdvises(t *testing.T) {
	t.Parallel()
	file := writeFile(t, t.TempDir(), "low.yaml", `name: test
brokers: 3
subnets: {sites: {count: 4, from: [10.8.0.0/16]}}
clients: {apps: {count: 100, from: sites, listener: PLAINTEXT, parallel: 20}}
steps: [{connect: apps, until: {connected: 100}}]
`)
	refused := startWithLimit(t, 200, file)
	expectEnd(t, refused, 2, "the scenario cannot run")
	_, advice, _ := strings.Cut(refused.log.String(), "ulimit -n ")
	limit, err := strconv.Atoi(strings.TrimSpace(advice))
	if err != nil {
		t.Fatalf("the refusal advises no limit:\n%s", refused.logTail())
	}
	expectEnd(t, startWithLimit(t, limit, file), 0, "1 passed")
}

// The broker's limit per address lets the file start, and no client reaches it.
//
//nolint:paralleltest // it loads the machine with its clients
func TestAStepThatDoesNotPassIsInconclusiveOnlyIfABrokerWasOutOfDescriptorsInIt(t *testing.T) {
	kit.Long(t, "it waits for timeouts")
	const head = `name: test
nodes: {broker1: {kind: broker, config: {max.connections.per.ip: 5, socket.listen.backlog.size: 1024}}}
subnets: {dc: {cidr: 10.1.0.0/16}}
clients: {apps: {count: 500, listener: PLAINTEXT}}
steps:
  - {connect: apps, until: {connected: "> 348"}}
  - {for: 500ms, assert: {waiting: "> 0"}}
`
	const drain = `  - {disconnect: apps, until: {broker.connections: 0}`
	cause := []string{"INCONCLUSIVE", "broker1 ran out of file descriptors (limit 512)", "ulimit -n 664"}
	for name, c := range map[string]struct {
		steps string
		code  int
		texts []string
	}{
		"at its end":   {"  - {for: 100ms, assert: {connected: 500}}", 2, cause},
		"at its start": {drain + ", assert: {connected: 500}}", 2, cause},
		"before it":    {drain + "}\n  - {for: 500ms}\n  - {for: 100ms, assert: {connected: 500}}", 1, []string{"✗ 5."}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			expectEnd(t, startWithLowLimit(t, "--report-dir", dir, writeFile(t, dir, "full.yaml", head+c.steps+"\n")), c.code, c.texts...)
		})
	}
}

// Of the five connections that their clients have closed, the acceptor holds one, and four are in the accept queue.
//
//nolint:paralleltest // its steps expect traffic or a change within a short time
func TestMismatchesLeavesOutClosedConnectionsInTheAcceptQueue(t *testing.T) {
	needIdleMachine(t)
	needEveryFeature(t)
	code, r := runScenarios(t, writeFile(t, t.TempDir(), "queue.yaml", `name: test
nodes: {broker1: {kind: broker, config: {listener.name.ssl.max.connections: 5}}}
subnets: {dc: {cidr: 10.1.0.0/24}}
clients: {old: {count: 5, listener: SSL}, new: {count: 5, listener: SSL}}
steps:
  - {connect: old, until: {connected: 5}}
  - {connect: new, until: {kernel.tls: 10, mismatches: 5}, timeout: 10s}
  - {disconnect: new, until: {mismatches: 1}, timeout: 10s, assert: {kernel.tls: 10}}
`))
	if code != 0 {
		t.Errorf("run = exit %d, want 0: %+v", code, r)
	}
}

//nolint:paralleltest // it loads the machine with its clients
func TestCtrlCEndsTheWorkersAndTheLab(t *testing.T) {
	needIdleMachine(t)
	dir := t.TempDir()
	p := startWithLowLimit(t, "--report", dir, smallExample(t, 400, "  - for: 10m\n"))
	workers := awaitWorkers(t, p)
	if err := syscall.Kill(-p.cmd.Process.Pid, syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	expectEnd(t, p, 2, "interrupted")
	for _, pid := range workers {
		if _, err := os.Stat("/proc/" + strconv.Itoa(pid)); err == nil {
			t.Errorf("worker %d is left", pid)
		}
	}
	if files, _ := filepath.Glob(filepath.Join(dir, "*")); len(files) != 3 {
		t.Errorf("the report = %v, want its three files, and no evidence of each connection", files)
	}
}

//nolint:paralleltest // it loads the machine with its clients
func TestALostWorkerMakesAScenarioInconclusive(t *testing.T) {
	needIdleMachine(t)
	dir := t.TempDir()
	text, _, _ := strings.Cut(readFile(t, smallExample(t, 400, "")), "  - name: clients, brokers")
	p := startWithLowLimit(t, "--report-dir", dir, writeFile(t, dir, "lost.yaml", text+"  - {for: 10m, assert: {dropped: 0}}\n"))
	if err := syscall.Kill(awaitWorkers(t, p)[0], syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	expectEnd(t, p, 2, "INCONCLUSIVE", "is lost, with its 200 clients")
	saved, _ := filepath.Glob(filepath.Join(dir, "failed", "*", "clients.json"))
	if len(saved) != 1 || strings.Count(readFile(t, saved[0]), `"group": "apps"`) != 200 {
		t.Errorf("the evidence %v lacks the 200 records of the other worker", saved)
	}
}

// The broker still lists five clients that have vanished, and five others wait for their slots.
//
//nolint:paralleltest // on busy CPUs, the expected failure can be inconclusive
func TestMismatchesFailsEvenIfTheTotalsAgree(t *testing.T) {
	needIdleMachine(t)
	code, r := runScenarios(t, writeFile(t, t.TempDir(), "ghosts.yaml", `name: test
nodes: {broker1: {kind: broker, config: {listener.name.ssl.max.connections: 5}}}
subnets: {dc: {cidr: 10.1.0.0/24}}
clients: {old: {count: 5, listener: SSL}, new: {count: 5, listener: SSL}}
steps:
  - {connect: old, until: {connected: 5}, assert: {mismatches: 0}}
  - {disconnect: old, how: vanish}
  - {connect: new, until: {mismatches: 10}, assert: {broker.connections: 5, mismatches: 0}}
`))
	if code != 1 || len(r.Scenarios) != 1 {
		t.Fatalf("run = exit %d, want 1: %+v", code, r)
	}
	for _, want := range []string{"assert mismatches: expected = 0, observed 10", "first 10.1.0.1:", "in total clients 5, list 5,"} {
		if got := r.Scenarios[0].Message; !strings.Contains(got, want) {
			t.Errorf("message = %q, want %q in it", got, want)
		}
	}
}
