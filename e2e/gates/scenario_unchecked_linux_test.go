package gates

import (
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

func TestWhatThePlannerDoubtsIsUnchecked(t *testing.T) {
	t.Parallel()
	const reconnects = "{disconnect: a}"
	const appWorks = "{connect: a, until: {working: 100%}, timeout: 2m}"
	for name, file := range map[string]stepList{
		"records are rarer than the bound on their delay": {
			harness.StandardLab + "clients: {a: {count: 1, app: java-producer, topic: t, every: 3s}}\n",
			[]string{appWorks, "{pause: broker1}", "{resume: broker1, until: {working: 100%}, assert: {delay.max: '< 2s'}}"},
		},
		"idle clients ignore the advertised address": {
			labWithConfig("advertised.listeners: 'PLAINTEXT://localhost:9092'") + "clients: {a: {count: 2}}\n", []string{aConnects},
		},
		"a certificate is only requested": {
			harness.StandardLab + "clients: {a: {count: 2, listener: SSL, user: alice}}\n",
			[]string{"{certificate: {user: alice, ca: new}}", aConnects},
		},
		"no consumer joins its group": {
			labWithConfig("group.max.size: 1") + "clients: {a: {count: 3, app: java-consumer, topic: t}}\n", []string{appWorks},
		},
		"Kafka would not apply a config": {
			harness.StandardLab + "clients: {a: {count: 2}}\n",
			[]string{aConnects, "{config: {broker1: {sasl.enabled.mechanisms: 'PLAIN,SCRAM-SHA-256'}}}", reconnects, aConnects},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			code, r := file.run(t)
			if s := r.Scenarios[0]; code != 2 || len(s.Unchecked) == 0 {
				t.Errorf("run = exit %d with %q, want exit 2 and something unchecked", code, s.Message)
			}
		})
	}
}

func TestARunFailsIfExpectAndTheACLsDisagree(t *testing.T) {
	t.Parallel()
	for decision, want := range map[string]int{"allow": 0, "deny": 1} {
		t.Run(decision, func(t *testing.T) {
			t.Parallel()
			file := stepList{harness.AliceMayWrite + "clients: {a: {count: 1}}\n" +
				"expect: [{principal: 'User:alice', from: 10.1.0.7, resource: 'Topic:t', operations: {WRITE: " + decision + "}}]\n", []string{aConnects}}
			code, r := file.run(t)
			checked := harness.Brokerlab(t, "check", harness.WriteFile(t, t.TempDir(), "s.yaml", strings.Replace(file.text(), "name: evidence", "name: expect-"+decision, 1)))
			if code != want || checked.Code != want {
				t.Errorf("run = exit %d with %q, and check = exit %d with %q, want %d", code, r.Scenarios[0].Message, checked.Code, checked.Stderr, want)
			}
		})
	}
}

func TestAMistakeInAConfigFileStopsValidateRunAndCheck(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	for timeout, want := range map[string]int{"45000": 0, "30000": 2} {
		dir := t.TempDir()
		harness.WriteFile(t, dir, "server.properties", "group.consumer.session.timeout.ms="+timeout+"\n")
		file := harness.WriteFile(t, dir, "s.yaml", "name: mistake-"+timeout+"\n"+harness.PlainSubnet+
			"nodes: {b: {kind: broker, config-file: server.properties, accepted: {group.consumer.session.timeout.ms: any}}}\n"+
			"expect: [{principal: 'User:alice', from: 10.1.0.7, resource: 'Topic:t', operations: {WRITE: allow}}]\n"+
			"clients: {a: {count: 1}}\nsteps: ["+aConnects+"]\n")
		for _, command := range [][]string{{"lab", "validate"}, {"run", "--wait", "no"}, {"check"}} {
			harness.Brokerlab(t, append(command, file)...).Expect(t, want)
		}
	}
}
