package scenario

import (
	"encoding/json"
	"fmt"
	"maps"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

//nolint:paralleltest // on busy CPUs, the expected failure can be inconclusive
func TestAFailedStepHasTheBrokersCloseReasonsOfThatStep(t *testing.T) {
	harness.NeedIdleMachine(t)
	code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "reasons.yaml", `name: test
brokers: 2
defaults: {broker: {config: {max.connections.per.ip.overrides: "10.1.0.9:0"}}}
subnets: {dc: {cidr: 10.1.0.0/24}}
clients:
  early: {count: 4, from: 10.1.0.9}
  late: {count: 6, from: 10.1.0.9}
steps:
  - {connect: early, until: {refused: 4}}
  - {for: 300ms}
  - {connect: late, until: {connected: 6}, timeout: 1s}
`))
	if code != 1 || len(r.Scenarios[0].Steps) != 3 {
		t.Fatalf("run = exit %d, want 1 in the last step: %+v", code, r)
	}
	s := r.Scenarios[0]
	want := map[string]int{"per_ip_limit": 6}
	if got := s.Steps[2].CloseReasons; !maps.Equal(got, want) || !strings.Contains(s.Message, "per_ip_limit") {
		t.Errorf("close reasons = %v, want %v, also in the message:\n%s", got, want, s.Message)
	}
}

// An engine that the test stops stands for one that gets no CPU time. Either way, "refused" would hold.
//
//nolint:paralleltest // it saturates the CPUs
func TestRefusalsOfFencedBrokersOnABusyMachineCountOnlyIfAStepCausedThem(t *testing.T) {
	kit.Long(t, "it keeps all CPUs busy")
	const head = `name: test
brokers: 2
defaults: {broker: {config: {broker.heartbeat.interval.ms: 500, broker.session.timeout.ms: 4000}}}
subnets: {dc: {cidr: 10.1.0.0/24}}
clients: {apps: {count: 4, lifetime: 1s, reconnect: java}}
steps:
  - {connect: apps, until: {connected: 4}}
`
	for range runtime.NumCPU() {
		loop := exec.CommandContext(t.Context(), "sh", "-c", "while :; do :; done")
		if err := loop.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = loop.Wait() })
	}
	planned := harness.WriteFile(t, t.TempDir(), "planned.yaml", head+`  - {pause: engine, until: {refused: "> 8"}}`)
	harness.ExpectEnd(t, harness.StartWithLowLimit(t, planned), 0)

	p := harness.StartWithLowLimit(t, harness.WriteFile(t, t.TempDir(), "unplanned.yaml", head+`  - {until: {refused: "> 8"}}`))
	harness.AwaitFirstStep(t, p)
	var lab struct {
		Nodes []struct {
			Kind string
			PID  int
		}
	}
	status := harness.Brokerlab(t, "lab", "inspect", fmt.Sprintf("spec-%d-1", p.Cmd.Process.Pid), "--format", "json")
	if err := json.Unmarshal([]byte(status.Stdout), &lab); err != nil {
		t.Fatalf("%v: %s", err, status.Stderr)
	}
	for _, n := range lab.Nodes {
		if n.Kind != "engine" || n.PID == 0 {
			continue
		}
		if err := syscall.Kill(n.PID, syscall.SIGSTOP); err != nil {
			t.Fatal(err)
		}
	}
	harness.ExpectEnd(t, p, 2, "fenced", "CPU time")
}
