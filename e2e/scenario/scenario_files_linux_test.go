package scenario

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// withoutAccounting is the environment in which eBPF counts no connections.
var withoutAccounting = []string{"BROKERLAB_KERNEL_OFF=accounting"}

type scenarioCase struct{ name, steps, message string }

// expectScenarios runs each case as a file of its own, and expects the same outcome of all. env has more
// environment variables.
func expectScenarios(t *testing.T, code int, outcome string, cases []scenarioCase, env ...string) {
	t.Helper()
	dir := t.TempDir()
	args := []string{"--report", dir}
	for _, c := range cases {
		args = append(args, harness.WriteFile(t, dir, c.name+".yaml", harness.ScenarioHead+c.steps))
	}
	got, r := harness.RunScenariosWith(t, env, args...)
	if got != code || len(r.Scenarios) != len(cases) {
		t.Fatalf("run = exit %d with %d scenarios, want exit %d with %d: %+v", got, len(r.Scenarios), code, len(cases), r)
	}
	for i, c := range cases {
		if s := r.Scenarios[i]; s.Outcome != outcome || !strings.Contains(s.Message, c.message) {
			t.Errorf("%s = %s %q, want %s %q", c.name, s.Outcome, s.Message, outcome, c.message)
		}
	}
	junit, err := os.ReadFile(filepath.Join(dir, "junit.xml"))
	if n := strings.Count(string(junit), "<failure "); err != nil || n != len(cases) {
		t.Errorf("junit.xml has %d failures (%v), want %d", n, err, len(cases))
	}
}

//nolint:paralleltest // on busy CPUs, the expected failure can be inconclusive
func TestAFalseAssertionOfEachKindFailsAScenario(t *testing.T) {
	harness.NeedIdleMachine(t)
	expectScenarios(t, 1, "failed", []scenarioCase{
		{"gauge", harness.ConnectApps + "    assert: {apps.connected: 4}\n", "gauge.yaml:11:14: assert apps.connected: expected = 4, observed 5"},
		{"counter", harness.ConnectApps + "    assert: {attempts: 0}\n", "attempts: expected = 0, observed 5"},
		{"latency", harness.ConnectApps + "    assert: {admission.p50: \"> 1m\"}\n", "admission.p50: expected > 1m"},
		{"broker", harness.ConnectApps + "    assert: {broker.connections: 6}\n", "broker.connections: expected = 6, observed 5"},
		{"kernel", harness.ConnectApps + "    assert: {kernel.established: 0}\n", "kernel.established: expected = 0, observed 5"},
		{"until", "  - {connect: [apps, more], until: {connected: 10}, timeout: 500ms}\n  - exec: {in: dc, cmd: 'true'}\n", "until timed out after 500ms"},
		{"exec", "  - exec: {in: dc, cmd: 'echo sorry; exit 3'}\n", "expected exit status 0, observed exit status 3\n| sorry"},
	})
}

//nolint:paralleltest // on busy CPUs, the expected failure can be inconclusive
func TestAScenarioDoesNotPassOnDeadConnectionsOrFailedPrograms(t *testing.T) {
	harness.NeedIdleMachine(t)
	expectScenarios(t, 1, "failed", []scenarioCase{
		{
			"old-connections", harness.ConnectApps + "  - cut: [dc, broker1]\n  - {restart: broker1, until: {connected: 5, kernel.established: 5}, timeout: 200ms}\n",
			"until connected: expected = 5, observed 0",
		},
		{
			"background", "  - exec: {in: dc, cmd: 'until [ -e die ]; do sleep 0.1; done; exit 7', background: true}\n" +
				"  - {exec: {in: dc, cmd: touch die}, for: 30s, assert: {broker.connections: 0}}\n",
			"background program of line 9 to run or to exit with status 0, observed exit status 7",
		},
		{
			"cut-off", "  - {connect: pollers, until: {connected: 1}}\n  - {cut: [dc, broker1], until: {connected: 1}, timeout: 3s}\n",
			"until connected: expected = 1, observed 0",
		},
		{"slow-program", "  - {exec: {in: dc, cmd: [sleep, '60']}, timeout: 200ms}\n", "a program that is still running"},
	})
}

//nolint:paralleltest // its steps expect traffic or a change within a short time
func TestAConditionThatCannotBeMeasuredExitsWithTwo(t *testing.T) {
	harness.NeedIdleMachine(t)
	expectScenarios(t, 2, "inconclusive", []scenarioCase{
		{"no-samples", harness.ConnectApps + "    assert: {request.p99: \"< 1s\"}\n", "not measured: no samples in this step"},
		{"still-waiting", "  - {connect: [apps, more], until: {connected: 6}, assert: {admission.max: \"< 1h\"}}\n", "4 of 10 samples did not finish"},
		{"never-connected", harness.ConnectApps + "    assert: {more.refused: 0}\n", "no step has connected these clients"},
		{"stopped", "  - {stop: broker1, assert: {broker.connections: 0}}\n", "the broker is stopped"},
		{"no-response", "  - {connect: pollers, until: {connected: 1}}\n  - {cut: [dc, broker1], for: 200ms, assert: {denied: 0}}\n", "got no response"},
		{"idle", harness.ConnectApps + "    assert: {denied: 0}\n", "got no response"},
		{"earlier-group", harness.ConnectApps + "  - {connect: more, until: {connected: 5}, assert: {more.failed: 0}}\n", "it holds before more has connected"},
		{"no-attempts", harness.ConnectApps + "  - {for: 100ms, assert: {refused: 0, failed: 0}}\n", "no evidence: 0 of 0 attempts"},
		{
			"never-back", "  - {connect: pollers, until: {connected: 1}}\n  - {connect: apps, until: {connected: 6}}\n" +
				"  - {restart: broker1, until: {waiting: 0}, assert: {admission.max: \"< 1h\"}}\n", "1 of 6 samples did not finish",
		},
		{"no-program", "  - exec: {in: dc, cmd: ./missing}\n", "could not run the program of line 9"},
	})
	expectScenarios(t, 2, "inconclusive", []scenarioCase{
		{"no-ebpf", harness.ConnectApps + "    assert: {kernel.served.max: \"<= 6\"}\n", "eBPF does not count here"},
	}, withoutAccounting...)
}

//nolint:paralleltest // its steps expect traffic or a change within a short time
func TestScenariosMeasureLimitsAndRequestsExactly(t *testing.T) {
	harness.NeedIdleMachine(t)
	harness.NeedEveryFeature(t)
	if code, r := harness.RunScenarios(t, "../testdata/scenarios/limits.yaml", "../testdata/scenarios/requests.yaml"); code != 0 {
		t.Errorf("run = exit %d, want 0: %+v", code, r)
	}
}

//nolint:paralleltest // its steps expect traffic or a change within a short time
func TestAScenarioRunsOnApacheKafka(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka twice")
	harness.NeedRoot(t)
	harness.NeedKafka(t, "4.4.0")
	if p := harness.RunLong(t, "run", "--target", "kafka", "../testdata/scenarios/kafka.yaml"); p.Cmd.ProcessState.ExitCode() != 0 {
		t.Errorf("run --target kafka = exit %d, want 0\n%s", p.Cmd.ProcessState.ExitCode(), p.LogTail())
	}
}

func TestSetComparesValuesAndKeepsTheLabOfTheOneThatFails(t *testing.T) {
	t.Parallel()
	file := harness.WriteFile(t, t.TempDir(), "set.yaml", harness.ScenarioHeadWith("more")+"  - {connect: more, until: {waiting: 0}, assert: {refused: 0}}\n")
	code, r := harness.RunScenarios(t, file, "--keep", "--set", "max.connections.per.ip.overrides=10.1.0.1:0", "--set", "max.connections.per.ip.overrides=10.1.0.1:1")
	if code != 1 || len(r.Scenarios) != 2 || r.Scenarios[0].Outcome != "failed" || r.Scenarios[1].Outcome != "passed" || r.Scenarios[1].Lab != "" {
		t.Errorf("run = exit %d %+v, want exit 1, a failure and a pass", code, r)
	}
	if got := harness.Brokerlab(t, "lab", "down", r.Scenarios[0].Lab); got.Code != 0 {
		t.Errorf("lab down of the kept lab = exit %d %s", got.Code, got.Stderr)
	}
}

func TestAnUpperBoundWaitsForTheFirstAttemptsOfANewGroup(t *testing.T) {
	t.Parallel()
	code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "a.yaml", `name: test
nodes: {broker1: {kind: broker}}
subnets: {dc: {cidr: 10.1.0.0/24}}
clients: {wrong: {count: 1, listener: SASL_SSL, user: bob, password: guess}}
steps:
  - {connect: wrong, until: {attempts: 1}, assert: {failed: 0}}
`))
	if want := "failed: expected = 0, observed 1 (1 of 1 attempt)"; code != 1 || !strings.Contains(r.Scenarios[0].Message, want) {
		t.Errorf("run = exit %d %+v, want exit 1 and %q", code, r, want)
	}
}

func TestPeaksOfTwoBrokersAreNotAssumedToCoincide(t *testing.T) {
	kit.Long(t, "it starts a cluster")
	t.Parallel()
	harness.NeedEveryFeature(t)
	code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "a.yaml", `name: test
nodes: {broker1: {kind: broker}, broker2: {kind: broker}}
subnets: {dc: {cidr: 10.1.0.0/24}}
clients: {a: {count: 3, to: broker1}, b: {count: 2, to: broker2}}
steps:
  - {connect: [a, b], until: {connected: 5}, assert: {kernel.served.max: 5}}
  - {disconnect: a, until: {kernel.served: 2}, assert: {kernel.served.max: "<= 5"}}
  - {connect: a, until: {connected: 5}}
  - {disconnect: b, until: {kernel.served: 3}, assert: {kernel.served.max: ">= 5"}}
`))
	if want := "a.yaml:9:57: assert kernel.served.max: expected >= 5, observed 3 to 5"; code != 2 || !strings.Contains(r.Scenarios[0].Message, want) {
		t.Errorf("run = exit %d %+v, want exit 2 and %q", code, r, want)
	}
}

// expectCauses runs 20 clients from one address against each limit, and expects the failure to name that limit and no other.
func expectCauses(t *testing.T, flags ...string) {
	t.Helper()
	const connect = "  - {connect: a, until: {connected: 20}, timeout: 1s}\n"
	for name, c := range map[string]struct {
		config, steps string
		cause         harness.Cause
	}{
		"listener": {"listener.name.ssl.max.connections: 5, max.connections: 6", connect, harness.Cause{Kind: "limit", By: "listener.name.ssl.max.connections", Step: 0}},
		"altered": {
			"max.connections: 50, max.connections.per.ip: 30", "  - config: {broker1: {max.connections: 5}}\n" + connect,
			harness.Cause{Kind: "limit", By: "max.connections", Step: 1},
		},
		"inter-broker": {"max.connections: 5, inter.broker.listener.name: SSL", connect, harness.Cause{Kind: "limit", By: "max.connections", Step: 0}},
		"tls":          {"max.ssl.connections: 5", connect, harness.Cause{Kind: "limit", By: "max.ssl.connections", Step: 0}},
		"per-ip":       {"max.connections.per.ip: 5", connect, harness.Cause{Kind: "limit", By: "max.connections.per.ip", Step: 0}},
		"override": {
			`max.connections.per.ip: 5, max.connections.per.ip.overrides: "10.1.0.7:0"`, connect,
			harness.Cause{Kind: "limit", By: "max.connections.per.ip.overrides", Step: 0},
		},
		"rate": {"max.connection.creation.rate: 1", connect, harness.Cause{Kind: "rate", By: "max.connection.creation.rate", Step: 0}},
		"quota": {
			"", "  - quota: {ip: 10.1.0.7, connection_creation_rate: 1}\n  - {connect: a, until: {refused: \"> 0\"}, assert: {connected: 20}}\n",
			harness.Cause{Kind: "rate", By: "connection_creation_rate", Step: 1},
		},
		"quota-early": { // it is exceeded only in the first second of the step
			"quota.window.num: 2",
			"  - quota: {ip: 10.1.0.7, connection_creation_rate: 2}\n  - {connect: a, for: 12s, assert: {refused: 0}}\n",
			harness.Cause{Kind: "rate", By: "connection_creation_rate", Step: 1},
		},
		"queue": { // which is full only because of the limit
			"listener.name.ssl.max.connections: 5, socket.listen.backlog.size: 2", connect,
			harness.Cause{Kind: "limit", By: "listener.name.ssl.max.connections", Step: 0},
		},
		"stopped": {"", "  - stop: broker1\n" + connect, harness.Cause{Kind: "node", By: "broker1", Step: 1}},
		"cut":     {"max.connections: 5", "  - cut: [dc, broker1]\n" + connect, harness.Cause{Kind: "network", By: "broker1,dc", Step: 1}},
	} {
		if len(flags) > 0 && (name == "tls" || name == "inter-broker" || name == "stopped" || name == "cut") {
			continue
		}
		t.Run(name, func(t *testing.T) {
			harness.RunThreeAtOnce(t)
			if name != "listener" {
				kit.Long(t, "each case waits for its timeout")
			}
			steps := c.steps
			if len(flags) > 0 {
				steps = strings.ReplaceAll(steps, "timeout: 1s", "timeout: 6s")
			}
			file := harness.WriteFile(t, t.TempDir(), "a.yaml", "name: test\nnodes: {broker1: {kind: broker, config: {"+c.config+"}}}\n"+
				"subnets: {dc: {cidr: 10.1.0.0/24}}\nclients: {a: {count: 20, from: 10.1.0.7, listener: SSL, user: alice}}\nsteps:\n"+steps)
			code, r := harness.RunScenarios(t, append([]string{file}, flags...)...)
			harness.ExpectOnlyCause(t, code, r, c.cause)
			if message := r.Scenarios[0].Message; name == "queue" && !strings.Contains(message, "socket.listen.backlog.size=2") {
				t.Errorf("message = %q, want the full queue too", message)
			}
		})
	}
}

//nolint:paralleltest // on busy CPUs, the expected failure can be inconclusive
func TestAFailureNamesItsCause(t *testing.T) {
	harness.NeedIdleMachine(t)
	harness.NeedEveryFeature(t)
	expectCauses(t)
}

//nolint:paralleltest // on busy CPUs, the expected failure can be inconclusive
func TestAFailureOnApacheKafkaNamesItsCause(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka for each limit")
	harness.NeedEveryFeature(t)
	harness.NeedKafka(t, "4.4.0")
	expectCauses(t, "--target", "kafka")
}
