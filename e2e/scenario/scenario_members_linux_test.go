package scenario

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// expectScenario runs a file, and expects this exit status and these words in its message.
func expectScenario(t *testing.T, status int, words, text string, flags ...string) {
	t.Helper()
	code, r := harness.RunScenarios(t, append(flags, harness.WriteFile(t, t.TempDir(), "s.yaml", text))...)
	if code != status || !strings.Contains(r.Scenarios[0].Message, words) {
		t.Errorf("run = exit %d with %q, want exit %d with %q", code, r.Scenarios[0].Message, status, words)
	}
}

//nolint:paralleltest // an application that lacks CPU time counts as not working
func TestSubscribersShareTheirPartitionsWithEachProtocolAndAssignor(t *testing.T) {
	kit.Long(t, "it waits for rebalances of the client libraries")
	harness.NeedRealLibraries(t)
	const cooperative = "org.apache.kafka.clients.consumer.CooperativeStickyAssignor"
	for _, group := range []string{
		"java-consumer", "java-consumer, properties: {group.protocol: consumer}",
		"java-consumer, properties: {group.instance.id: ID, session.timeout.ms: 6000, heartbeat.interval.ms: 1000, partition.assignment.strategy: " + cooperative + "}",
		"librdkafka-consumer", "librdkafka-consumer, properties: {group.protocol: consumer}",
		"librdkafka-consumer, properties: {partition.assignment.strategy: cooperative-sticky}",
	} {
		keys := func(name string) string {
			return "subscribe: true, topic: t, group: g, every: 500ms, app: " + strings.Replace(group, "ID", name, 1)
		}
		file := fmt.Sprintf(harness.HealthHead+harness.SingleBroker+harness.PlainSubnet+`clients:
  a: {count: 4, %s}
  b: {count: 1, %s}
  p: {count: 1, app: java-producer, topic: t, every: 100ms}
steps:
  - {connect: [a, p], until: {working: 5, rebalances: ">= 3"}, timeout: 2m}
  - for: 11s
  - {name: one has no partition, for: 2s, assert: {working: 5, rebalances: 0, errors: 0, a.delay.max: "< 3s", a.records: ["> 0", "<= 100"]}}
  - {connect: b, until: {b.working: 1}, timeout: 1m}
  - {disconnect: a, until: {b.working: 1, b.rebalances: ">= 1", b.records: "> 0"}, timeout: 2m}
  - {kill: broker1, until: {b.working: 0, p.working: 0}}
`, keys("a"), keys("b"))
		for _, target := range []string{"brokerlab", "kafka"} {
			t.Run(target+" "+group, func(t *testing.T) {
				harness.RunThreeAtOnce(t)
				expectScenario(t, 0, "", file, "--target", target)
			})
		}
	}
}

//nolint:paralleltest // on busy CPUs, the expected failure can be inconclusive
func TestABrokerConfigThatStopsEverySubscriberFails(t *testing.T) {
	harness.NeedIdleMachine(t)
	harness.NeedLibrdkafka(t)
	expectScenario(t, 1, "session timeout", harness.HealthHead+harness.PlainSubnet+`nodes: {broker1: {kind: broker, config: {group.min.session.timeout.ms: 60000}}}
clients: {a: {count: 2, app: librdkafka-consumer, subscribe: true, topic: t}}
steps: [{connect: a, for: 3s, assert: {working: 2}}]
`)
}

//nolint:paralleltest // its steps expect traffic or a change within a short time
func TestPlainClientsProgramsAndTheRunnerFollowABrokerThatMoves(t *testing.T) {
	harness.NeedIdleMachine(t)
	const file = harness.HealthHead + `nodes: {broker1: {kind: broker, addresses: [192.0.2.10, "2001:db8:9::10"]}}
subnets: {dc: {cidr: 10.1.0.0/24}, six: {cidr: "2001:db8:1::/64"}}
clients:
  a: {count: 3, from: dc, listener: SSL, user: alice, behaviour: produce, topic: t, every: 100ms, reconnect: java, setup-timeout: 2s}
  b: {count: 2, from: six, reconnect: java, setup-timeout: 2s}
  late: {count: 1, from: dc, app: java-producer, topic: t, every: 100ms}
steps:
  - {connect: [a, b], until: {connected: 5}}
  - exec: {name: app, in: dc, background: true, cmd: 'while sleep 0.1; do getent hosts broker1; done'}
    until: {app.prints: '^192.0.2.10 '}
  - restart: broker1
    with: {addresses: [192.0.2.11, "2001:db8:9::11"]}
    until: {connected: 5, kernel.served: 5, app.prints: '^192.0.2.11 '}
    timeout: 1m
  - {config: {broker1: {max.connections: 100}}, for: 500ms, assert: {a.records: "> 0", failed: 0, dropped: 0, app.never-prints: '^192.0.2.10 '}}
  - {name: the old address is silent, exec: {in: dc, cmd: [timeout, "1", bash, -c, "exec 3<>/dev/tcp/192.0.2.10/9092"]}, status: 124}
  - {connect: late, until: {late.working: 1}, timeout: 1m}
  - {cut: [dc, broker1], until: {late.working: 0}}
  - {heal: [dc, broker1], until: {a.connected: 3, late.working: 1}}
  - stop: broker1
  - {start: broker1, with: {addresses: [192.0.2.10, "2001:db8:9::10"]}, until: {a.connected: 3, b.connected: 2}, timeout: 1m}
  - {name: a model is not measured, for: 100ms, assert: {late.working: 1}}
`
	for _, target := range []string{"brokerlab", "kafka"} {
		t.Run(target, func(t *testing.T) {
			harness.RunThreeAtOnce(t)
			harness.NeedEveryFeature(t)
			if target == "kafka" {
				kit.Long(t, "it starts Apache Kafka")
				harness.NeedKafka(t, "4.4.0")
			}
			expectScenario(t, 2, "broker1 has moved, and a model", file, "--target", target)
		})
	}
}

//nolint:paralleltest // on busy CPUs, the expected failure can be inconclusive
func TestOnlyNewLinesOfAProgramThatStillRunsCount(t *testing.T) {
	harness.NeedIdleMachine(t)
	const head = harness.HealthHead + harness.SingleBroker + harness.PlainSubnet + "steps:\n"
	start := func(script string) string {
		return head + "  - exec: {name: app, in: dc, background: true, cmd: [bash, -c, '" + script + "']}\n"
	}
	const givesUp = `exec 3<>/dev/tcp/broker1/9092; echo connected; cat <&3; echo giving up`
	const started = "    until: {app.prints: connected}\n"
	for name, c := range map[string]struct {
		status      int
		words, file string
	}{
		"stop after its end":   {1, "await", start(givesUp) + started + "  - {restart: broker1, for: 500ms}\n  - {stop: app, output: connected}\n"},
		"stop with status":     {0, "", start(givesUp) + started + "  - {restart: broker1, for: 500ms}\n  - {stop: app, status: 0}\n"},
		"an old line":          {1, "app.prints", start("echo connected; sleep 60") + started + "  - {until: {app.prints: connected}, timeout: 500ms}\n"},
		"a forbidden line":     {1, "giving up", start(givesUp) + started + "  - {restart: broker1, for: 500ms, assert: {app.never-prints: giving}}\n"},
		"an old forbidden one": {0, "", start("echo connected; sleep 60") + started + "  - {for: 200ms, assert: {app.never-prints: connected}}\n"},
		"no output at all":     {2, "buffer", start("sleep 60") + "  - {for: 200ms, assert: {app.never-prints: ERROR}}\n"},
	} {
		t.Run(name, func(t *testing.T) {
			harness.RunThreeAtOnce(t)
			expectScenario(t, c.status, c.words, c.file)
		})
	}
}

//nolint:paralleltest // an application that lacks CPU time counts as not working
func TestTheExamplesOfOwnProgramsSurviveARestart(t *testing.T) {
	harness.NeedIdleMachine(t)
	harness.NeedLibrdkafka(t) // the same Python has kafka-python
	for _, name := range []string{"kafka-python-restart", "franz-go-restart"} {
		t.Run(name, func(t *testing.T) {
			harness.RunThreeAtOnce(t)
			dir := t.TempDir()
			if code := harness.RunLongIn(t, dir, "lab", "init", "--example", name).Cmd.ProcessState.ExitCode(); code != 0 {
				t.Fatalf("lab init = exit %d", code)
			}
			source := filepath.Join(dir, "franz_go_producer.go")
			if _, err := os.Stat(source); err == nil {
				harness.MustRun(t, "", "go", "build", "-o", strings.TrimSuffix(source, ".go"), source) // with this module's franz-go
			}
			if code, r := harness.RunScenarios(t, filepath.Join(dir, name+".yaml")); code != 0 {
				t.Errorf("run = exit %d, want 0: %+v", code, r)
			}
		})
	}
}

//nolint:paralleltest // on busy CPUs, the expected failure can be inconclusive
func TestASubscriberThatMayNotReadItsTopicDoesNotWork(t *testing.T) {
	harness.NeedIdleMachine(t)
	harness.NeedLibrdkafka(t)
	expectScenario(t, 1, "assert working", harness.HealthHead+harness.PlainSubnet+`nodes:
  broker1: {kind: broker, config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer}}
acls: [{principal: "User:*", operation: READ, resource: "Group:*"}]
clients: {a: {count: 2, app: librdkafka-consumer, subscribe: true, topic: t, properties: {group.protocol: consumer}}}
steps: [{connect: a, for: 2s, assert: {working: "> 0"}}]
`)
}
