package scenario

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// healthCase is a scenario that makes an application unhealthy. Its model and its library must end with the same
// status.
type healthCase struct {
	name, file string
	status     int
	words      []string // must occur in the message, or in the notes of the last step
	quick      bool     // its model runs in make test-more, and not only in the long tests
}

func healthCases() []healthCase {
	return []healthCase{
		{
			name: "a producer on half its quota", status: 1, words: []string{"producer_byte_rate=500000", "Produce of partition", "at broker1"}, quick: true,
			file: "nodes: {broker1: {kind: broker, config: {quota.window.num: 2}}}\n" + harness.PlainSubnet +
				"clients: {a: {count: 1, app: java-producer, topic: t, every: 100ms, record-size: 100KiB}}\nsteps:\n" + harness.StartGroup +
				"  - {quota: {client-id: a, producer_byte_rate: 500000}, for: 10s, assert: {working: 1}}\n",
		},
		{
			name: "failed logins are errors", status: 1, words: []string{"assert errors"}, quick: true,
			file: "nodes: {broker1: {kind: broker, config: {connections.max.reauth.ms: 2000}}}\n" + harness.PlainSubnet +
				"clients: {a: {count: 1, app: java-producer, " + harness.SCRAMGroup + "}}\nsteps:\n" + harness.StartGroup +
				"  - {password: {alice: other}, for: 6s, assert: {errors: 0}}\n",
		},
		{
			name: "a Java producer stays broken after a failed first login", status: 1, words: []string{"until working"},
			file: harness.SingleBroker + harness.PlainSubnet + "clients: {a: {count: 1, app: java-producer, " + harness.SCRAMGroup + "}}\nsteps:\n" +
				"  - password: {alice: other}\n  - {connect: a, until: {errors: '>= 3'}, timeout: 2m}\n" +
				"  - {password: {alice: first}, until: {working: 1}, timeout: 8s}\n",
		},
		{
			name: "each record waits out a timeout", status: 1, words: []string{"assert delay.max", "idle-timeout 2s", "at broker1"},
			file: harness.SingleBroker + "subnets: {dc: {cidr: 10.1.0.0/24, link: {idle-timeout: 2s}}}\n" +
				"clients: {a: {count: 1, app: java-producer, topic: t, every: 8s, properties: {request.timeout.ms: 3000}}}\nsteps:\n" + harness.StartGroup +
				"  - {for: 14s, assert: {errors: 0, delay.max: '< 1s'}}\n",
		},
		{
			name: "a step that passes names the outage", status: 0, words: []string{"1 of 1 applications did not work"}, quick: true,
			file: harness.SingleBroker + harness.PlainSubnet + "clients: {a: {count: 1, app: librdkafka-consumer, topic: t, every: 250ms}}\nsteps:\n" + harness.StartGroup +
				"  - {pause: broker1, for: 4s}\n  - {resume: broker1, until: {working: 1}, assert: {delay.max: ['> 3s', '< 1m']}}\n",
		},
		{
			name: "records expire", status: 1, words: []string{"assert errors", "loss 100%"},
			file: harness.SingleBroker + "subnets: {dc: {cidr: 10.1.0.0/24, link: {rtt: 1ms}}}\n" +
				"clients: {a: {count: 1, app: librdkafka-producer, topic: t, properties: {message.timeout.ms: 3000}}}\nsteps:\n" + harness.StartGroup +
				"  - {link: {dc: {loss: 100%}}, for: 8s, assert: {errors: 0}}\n",
		},
		{
			name: "an engine has no failover", status: 1, words: []string{"no failover", "broker2"},
			file: "brokers: 3\n" + harness.PlainSubnet + "clients: {a: {count: 1, app: java-consumer, topic: t}}\nsteps:\n" + harness.StartGroup +
				"  - {kill: broker2, for: 4s, assert: {working: 1}}\n",
		},
		{
			name: "a broker does not trust the CA", status: 1, words: []string{"broker1 does not trust the CA new"},
			file: "nodes: {broker1: {kind: broker, config: {listener.name.ssl.ssl.client.auth: required}}}\n" + harness.PlainSubnet +
				"clients: {a: {count: 1, app: librdkafka-producer, topic: t, listener: SSL, user: alice}}\nsteps:\n" +
				"  - certificate: {user: alice, ca: new}\n  - {connect: a, for: 5s, assert: {working: 1}}\n",
		},
	}
}

func (c *healthCase) run(t *testing.T, flags ...string) {
	t.Helper()
	code, r := harness.RunScenarios(t, append(flags, harness.WriteFile(t, t.TempDir(), "s.yaml", harness.HealthHead+c.file))...)
	s := r.Scenarios[0]
	text := s.Message
	if len(s.Steps) > 0 {
		text += strings.Join(s.Steps[len(s.Steps)-1].Notes, "\n")
	}
	if code != c.status || slices.ContainsFunc(c.words, func(word string) bool { return !strings.Contains(text, word) }) {
		t.Errorf("run = exit %d with %q, want exit %d with %q", code, text, c.status, c.words)
	}
}

//nolint:paralleltest // an application that lacks CPU time counts as not working
func TestAModelShowsAnUnhealthyApplication(t *testing.T) {
	harness.NeedIdleMachine(t)
	for _, c := range healthCases() {
		t.Run(c.name, func(t *testing.T) {
			harness.RunThreeAtOnce(t)
			if !c.quick {
				kit.Long(t, "it waits through an outage")
			}
			c.run(t)
		})
	}
}

//nolint:paralleltest // an application that lacks CPU time counts as not working
func TestALibraryShowsAnUnhealthyApplication(t *testing.T) {
	kit.Long(t, "it runs the libraries through outages")
	harness.NeedRealLibraries(t)
	for _, c := range healthCases() {
		t.Run(c.name, func(t *testing.T) {
			harness.RunThreeAtOnce(t)
			c.run(t, "--real")
		})
	}
}

func TestTheReportChartsWorkingAndDelayOfModels(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := harness.WriteFile(t, dir, "s.yaml", harness.HealthHead+harness.SingleBroker+harness.PlainSubnet+
		"clients: {a: {count: 1, app: java-producer, topic: t, every: 100ms}}\nsteps:\n"+harness.StartGroup+
		"  - {for: 1s}\n  - {pause: broker1, until: {working: 0}}\n")
	if code, r := harness.RunScenarios(t, file, "--report", dir); code != 0 {
		t.Fatalf("run = exit %d, want 0: %+v", code, r)
	}
	var report struct {
		Specs []struct {
			Timelines []struct {
				Name   string
				Series []struct{ Points []struct{ Value float64 } }
			}
		}
	}
	if err := json.Unmarshal([]byte(harness.ReadFile(t, filepath.Join(dir, "report.json"))), &report); err != nil {
		t.Fatal(err)
	}
	charts := report.Specs[0].Timelines
	if len(charts) != 3 {
		t.Fatalf("the report has %d timelines, want those of the clients, working and delay", len(charts))
	}
	working, delay := charts[1].Series[0].Points, charts[2].Series[0].Points
	if !slices.Contains(working, struct{ Value float64 }{1}) || working[len(working)-1].Value != 0 || delay[len(delay)-1].Value < 2 {
		t.Errorf("working = %v and delay = %v, want a fall from 1 to 0 and a rise to 2 s", working, delay)
	}
	if page := harness.ReadFile(t, filepath.Join(dir, "report.html")); !strings.Contains(page, charts[1].Name) || !strings.Contains(page, charts[2].Name) {
		t.Errorf("report.html lacks the chart %q or %q", charts[1].Name, charts[2].Name)
	}
}

// The JVM shares one CPU with the lab, and its 150 applications all begin with a TLS handshake.
//
//nolint:paralleltest // it saturates the CPUs
func TestApplicationsWithoutACPUMakeAFailureInconclusive(t *testing.T) {
	kit.Long(t, "it overloads a CPU")
	harness.NeedRealLibraries(t)
	file := harness.WriteFile(t, t.TempDir(), "s.yaml", harness.HealthHead+harness.SingleBroker+harness.PlainSubnet+
		"clients: {a: {count: 150, app: java-producer, topic: t, listener: SSL, user: alice, every: 100ms, real: true}}\n"+
		"steps: [{connect: a, until: {working: 150}, timeout: 3m, assert: {delay.max: '< 2s'}}]\n")
	cmd := exec.CommandContext(t.Context(), "taskset", "--cpu-list", "0", harness.BinaryPath(t), "run", "--wait", "no", file)
	out, _ := cmd.CombinedOutput()
	if code := cmd.ProcessState.ExitCode(); code != 2 || !strings.Contains(string(out), "short of CPU") {
		t.Errorf("run = exit %d, want 2 and the lack of CPU time:\n%s", code, out)
	}
}

//nolint:paralleltest // its steps expect traffic or a change within a short time
func TestResponsesThatArriveAfterABrokersEndDoNotShowThatItWorks(t *testing.T) {
	harness.NeedIdleMachine(t)
	killBehindSlowLink := func(group string) string {
		return harness.HealthHead + "nodes: {broker1: {kind: broker, config: {client.config.policy.class.name: log}}}\n" +
			"subnets: {dc: {cidr: 10.1.0.0/24, link: {rtt: 400ms}}}\n" +
			"clients: {a: {count: 10, rate: 8, " + group + "}}\nsteps:\n" +
			"  - {connect: a, until: {responses: '> 20'}, timeout: 2m}\n  - {kill: broker1, for: 1s, assert: {denied: 0}}\n"
	}
	expectScenario(t, 2, "assert denied", killBehindSlowLink("behaviour: metadata, every: 100ms"))
	expectScenario(t, 2, "assert denied", killBehindSlowLink("push: {linger.ms: 7}, lifetime: 100ms"))
	for _, app := range []string{"java-producer", "java-consumer", "librdkafka-producer", "librdkafka-consumer"} {
		t.Run(app, func(t *testing.T) {
			kit.Long(t, "it runs each model and library")
			harness.NeedRealLibraries(t)
			file := killBehindSlowLink("every: 100ms, topic: t, app: " + app)
			expectScenario(t, 2, "assert denied", file)
			expectScenario(t, 2, "assert denied", file, "--real")
		})
	}
}
