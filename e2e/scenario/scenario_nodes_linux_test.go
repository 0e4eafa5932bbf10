package scenario

import (
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// nodesHead is a lab whose node job exits with status 3 once the step endJob has run.
const nodesHead = `name: nodes
nodes:
  broker1: {kind: broker, open-files: 200, config: {max.connections: 2, socket.listen.backlog.size: 4096}}
  job: {kind: exec, cmd: 'until rm end 2>/dev/null; do sleep 0.05; done; echo giving up; exit 3'}
subnets: {dc: {cidr: 10.1.0.0/24}}
`

// nodesFile returns nodesHead with the steps, and with the groups that they connect.
func nodesFile(steps string) string {
	var groups []string
	for _, group := range []string{"pollers: {count: 4, behaviour: metadata, every: 50ms, reconnect: java}", "leak: {count: 300}"} {
		if name, _, _ := strings.Cut(group, ":"); strings.Contains(steps, "connect: "+name) {
			groups = append(groups, group)
		}
	}
	return nodesHead + "clients: {" + strings.Join(groups, ", ") + "}\nsteps:\n" + steps
}

const endJob = `  - {exec: {in: dc, cmd: 'touch $BROKERLAB_LAB_DIR/nodes/job/end'}, for: 300ms}` + "\n"

//nolint:paralleltest // its steps expect traffic or a change within a short time
func TestAScenarioPausesReconfiguresAndAwaitsNodes(t *testing.T) {
	harness.NeedIdleMachine(t)
	file := harness.WriteFile(t, t.TempDir(), "nodes.yaml", nodesFile(`  - {connect: pollers, until: {connected: 2}}
  - {pause: [broker1, job], for: 100ms, assert: {responses: 0}}
  - {restart: broker1, with: {config: {max.connections: 3}}, until: {connected: 3, broker.connections: 3}}
  - quota: {user: alice, producer_byte_rate: 5}
  - {exec: {in: dc, cmd: 'true'}, for: 200ms, assert: {connected: 3}}
  - {restart: broker1, with: {config: {max.connections: ''}}, until: {connected: 4}}
  - resume: job
`+endJob+`  - {await: job, status: 3, output: giving up}
  - start: job
  - {pause: [broker1, job], for: 100ms, assert: {responses: 0}}
`))
	if code, r := harness.RunScenarios(t, file); code != 0 {
		t.Errorf("run = exit %d, want 0: %+v", code, r)
	}
}

//nolint:paralleltest // on busy CPUs, the expected failure can be inconclusive
func TestPausedAndEndedNodesGiveNoFalsePass(t *testing.T) {
	kit.Long(t, "it builds a lab for each case")
	const connect, unlimited = "  - {connect: pollers, until: {connected: 2}}\n", "  - {restart: broker1, with: {config: {max.connections: ''}}}\n"
	for _, c := range []struct{ steps, outcome, message string }{
		{connect + "  - {pause: broker1, for: 200ms, assert: {connected: 2}}\n", "inconclusive", "have had no response"},
		{"  - {pause: broker1, assert: {broker.connections: 0}}\n", "inconclusive", "the broker is paused"},
		{"  - {pause: job}\n  - {stop: job, status: 1}\n", "failed", "expected = 1, observed ended by SIGTERM"},
		{"  - {await: broker1, status: 1, timeout: 200ms}\n", "failed", "it is still running"},
		{endJob + "  - {await: job, status: 0}\n", "failed", "job.status: expected = 0, observed 3"},
		{endJob + "  - {await: job, output: all done}\n", "failed", "observed no such line"},
		{endJob + "  - {await: job, output: giving up}\n", "passed", ""},
		{strings.Replace(endJob, "for: 300ms", "for: 1s, assert: {kernel.served: 0}", 1) + "  - {await: job, status: 3}\n", "inconclusive", "node job has ended"},
		{endJob + "  - {for: 2s}\n  - {await: job, status: 3}\n", "failed", "no step stopped it"},
		{unlimited + "  - {connect: leak, until: {connected: 300}, timeout: 3s}\n", "failed", "ran out of file descriptors: open-files is 200"},
	} {
		_, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "nodes.yaml", nodesFile(c.steps)))
		if s := r.Scenarios[0]; s.Outcome != c.outcome || !strings.Contains(s.Message, c.message) {
			t.Errorf("%s= %s %q, want %s %q", c.steps, s.Outcome, s.Message, c.outcome, c.message)
		}
	}
}

func TestTheReleaseOfAnUpgradeMustBePresentBeforeTheStart(t *testing.T) {
	t.Parallel()
	env := []string{"BROKERLAB_KAFKA_DIR=" + t.TempDir()}
	file := harness.WriteFile(t, t.TempDir(), "upgrade.yaml", `name: upgrade
nodes: {k: {kind: kafka, version: 4.3.0}}
steps: [{restart: k, with: {version: 4.4.0}, assert: {kernel.served: 0}}]
`)
	code, r := harness.RunScenariosWith(t, env, file)
	if code != 2 || !strings.Contains(r.Scenarios[0].Message, "brokerlab kafka fetch 4.4.0") {
		t.Errorf("run = exit %d, want 2 and the command that fetches the release: %+v", code, r)
	}
}

func TestARestartCanTurnOnTheAuthorizer(t *testing.T) {
	kit.Long(t, "it restarts a broker twice")
	t.Parallel()
	file := harness.WriteFile(t, t.TempDir(), "authorizer.yaml", `name: authorizer
nodes: {broker1: {kind: broker}}
subnets: {dc: {cidr: 10.1.0.0/24}}
topics: {orders: {}}
clients: {apps: {count: 2, listener: SSL, user: alice, behaviour: produce, topic: orders, every: 50ms, reconnect: java}}
steps:
  - {connect: apps, until: {records: ">= 2"}}
  - restart: broker1
    with: {config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer}}
    until: {denied: ">= 2"}
  - {restart: broker1, with: {config: {super.users: "User:bob"}}}
  - acls: {add: [{principal: "User:alice", operation: WRITE, resource: "Topic:orders"}]}
    until: {records: ">= 2"}
  - disconnect: apps
  - {connect: apps, until: {records: ">= 2"}, assert: {denied: 0}}
`)
	if code, r := harness.RunScenarios(t, file); code != 0 {
		t.Errorf("run = exit %d, want 0: %+v", code, r)
	}
}

//nolint:paralleltest // its steps expect traffic or a change within a short time
func TestAwaitFailsForANodeThatFinishedLongBefore(t *testing.T) {
	kit.Long(t, "it builds three labs")
	const wait, await = "  - {for: 1s, assert: {kernel.served: 0}}\n", "  - {await: job, status: 0}\n"
	for steps, want := range map[string]string{wait + wait + await: "had ended earlier", wait + wait: "", wait + "  - restart: job\n" + endJob + await: ""} {
		text := strings.Replace(nodesFile(endJob+steps), "exit 3", "exit 0", 1)
		code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "nodes.yaml", text))
		if got := r.Scenarios[0].Message; (code == 0) != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s= exit %d with %q, want %q", steps, code, got, want)
		}
	}
}
