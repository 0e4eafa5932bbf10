package scenario

import (
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// evictingHead has nine clients on the inter-broker listener of a broker with max.connections=5. Its step raises that listener's limit.
const evictingHead = `name: evicting
nodes: {broker1: {kind: broker, config: {max.connections: 5, inter.broker.listener.name: SSL}}}
subnets: {dc: {cidr: 10.1.0.0/24}}
clients: {a: {count: 9, listener: SSL, user: alice}}
steps:
  - {connect: a, until: {connected: 5}}
  - {for: 1s, assert: {connected: 5}}
`

//nolint:paralleltest // the result depends on the runner's timeouts
func TestAConfigStepIsAppliedAfterClientsHaveEvictedTheRunner(t *testing.T) {
	harness.NeedIdleMachine(t)
	file := harness.WriteFile(t, t.TempDir(), "evicting.yaml", evictingHead+`  - {config: {broker1: {listener.name.ssl.max.connections: 20}}, until: {connected: 9}}
  - {config: {broker1: {max.connections: 50}}, for: 500ms, assert: {connected: 9, dropped: 0, kernel.served.max: 9}}
  - {disconnect: a}
  - {connect: a, until: {connected: 9}}
`)
	for _, target := range []string{"brokerlab", "kafka"} {
		t.Run(target, func(t *testing.T) {
			if target == "kafka" {
				kit.Long(t, "it starts Apache Kafka")
				harness.NeedKafka(t, "4.4.0")
			}
			if code, r := harness.RunScenarios(t, file, "--target", target); code != 0 {
				t.Errorf("run = exit %d, want 0: %+v", code, r)
			}
		})
	}
}

//nolint:paralleltest // the result depends on the runner's timeouts
func TestTheRunnerNeitherEvictsAClientNorGivesUpItsSlot(t *testing.T) {
	kit.Long(t, "it waits for the runner's timeouts")
	file := harness.WriteFile(t, t.TempDir(), "both.yaml", `name: both
nodes: {broker1: {kind: broker, config: {max.connections: 30, inter.broker.listener.name: SSL}}}
subnets: {dc: {cidr: 10.1.0.0/24}}
clients: {a: {count: 15, listener: SSL, user: alice}, b: {count: 30, listener: PLAINTEXT}}
steps:
  - {connect: b, until: {connected: 30}}
  - {connect: a, until: {a.connected: 15}}
  - {for: 1s}
  - {config: {broker1: {max.connections: 50}}, for: 1s, assert: {b.dropped: 0}}
`)
	if code, r := harness.RunScenarios(t, file); code == 1 { // the broker chooses whom it evicts, so the runner may have stayed
		t.Errorf("run = exit 1, want a pass or an inconclusive step: %+v", r)
	}
}

// The change that lets the clients in can evict the runner before its response, so either config step may be the one that ends the run.
//
//nolint:paralleltest // the result depends on the runner's timeouts
func TestARunnerThatNoListenerAdmitsReportsItImmediately(t *testing.T) {
	kit.Long(t, "it waits for the runner's timeouts")
	file := harness.WriteFile(t, t.TempDir(), "evicting.yaml", evictingHead+`  - {config: {broker1: {listener.name.ssl.max.connections: 9}}, until: {connected: 9}}
  - config: {broker1: {max.connections: 50}}
`)
	code, r := harness.RunScenarios(t, file)
	if s := r.Scenarios[0]; code != 2 || s.Seconds > 45 || !strings.Contains(s.Message, "closed the runner's connection") {
		t.Errorf("run = exit %d, want 2 well before a request's timeout, and the eviction as the reason: %+v", code, s)
	}
}

//nolint:paralleltest // its steps expect traffic or a change within a short time
func TestAStepThatPassesNamesABrokerAtItsDescriptorLimit(t *testing.T) {
	harness.NeedIdleMachine(t)
	file := harness.WriteFile(t, t.TempDir(), "leak.yaml", `name: leak
nodes: {broker1: {kind: broker, open-files: 200, config: {socket.listen.backlog.size: 4096}}}
subnets: {dc: {cidr: 10.1.0.0/24}}
clients: {a: {count: 3}, leak: {count: 300}}
steps:
  - {connect: a, until: {connected: 3}}
  - {connect: leak, for: 2s, assert: {a.connected: 3, leak.connected: "< 100%"}}
`)
	code, r := harness.RunScenarios(t, file)
	if steps := r.Scenarios[0].Steps; code != 0 || len(steps[0].Notes) > 0 || !strings.Contains(strings.Join(steps[1].Notes, ""), "open-files is 200") {
		t.Errorf("run = exit %d, want 0 and a note in the second step: %+v", code, r)
	}
}

func TestAFailedSetupNamesABrokerAtItsDescriptorLimit(t *testing.T) {
	t.Parallel()
	kit.Long(t, "it waits for a request's timeout")
	file := harness.WriteFile(t, t.TempDir(), "setup.yaml", `name: setup
nodes: {broker1: {kind: broker, open-files: 64}}
subnets: {dc: {cidr: 10.1.0.0/24}}
topics: {orders: {}}
clients: {a: {count: 1}}
steps: [{connect: a, until: {connected: 1}}]
`)
	code, r := harness.RunScenarios(t, file)
	if s := r.Scenarios[0]; code != 2 || !strings.Contains(s.Message, "open-files is 64") {
		t.Errorf("run = exit %d, want 2 and the limit as the reason: %+v", code, s)
	}
}

func TestValidateRefusesAScenarioOnlyIfNoTargetCouldRunIt(t *testing.T) {
	t.Parallel()
	const lab = "name: v\nsubnets: {dc: {cidr: 10.1.0.0/24}}\n"
	const misspelled = "nodes: {b: {kind: broker, config: {max.connection.per.ip: 5}}}\n"
	const onlyBrokerlab = "nodes: {b: {kind: kafka, config: {max.ssl.connections: 5}}}\n"
	const steps = "clients: {a: {count: 1}}\nsteps: [{connect: a, until: {connected: 1}}]\n"
	for text, want := range map[string]int{lab + misspelled + steps: 2, lab + misspelled: 0, lab + onlyBrokerlab + steps: 0} {
		got := harness.Brokerlab(t, "lab", "validate", harness.WriteFile(t, t.TempDir(), "v.yaml", text))
		if got.Code != want || !strings.Contains(got.Stderr, "v.yaml:3") {
			t.Errorf("lab validate of\n%s= exit %d with %q, want %d and the line of the config", text, got.Code, got.Stderr, want)
		}
	}
}
