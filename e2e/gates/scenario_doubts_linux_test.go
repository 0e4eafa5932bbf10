package gates

import (
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

const (
	untilConnected = "until: {connected: 100%}, timeout: 2m}\n"
	connectsFirst  = "steps:\n  - {connect: a, " + untilConnected
)

func labWithConfig(config string) string {
	return strings.Replace(harness.StandardLab, "kind: broker", "kind: broker, config: {"+config+"}", 1)
}

func TestAPassNeedsServedClientsThatHaveMetEachChange(t *testing.T) {
	t.Parallel()
	const producers = "behaviour: produce, topic: t, every: 200ms"
	const scram = "clients: {a: {count: 2, listener: SASL_SSL, user: alice, mechanism: SCRAM-SHA-256, reconnect: java}}\n"
	for name, c := range map[string]struct {
		text string
		code int
	}{
		"clients give up": {labWithConfig("connections.max.reauth.ms: 3000") +
			"clients: {a: {count: 2, listener: SASL_SSL, user: bob, reauthenticate: false, " + producers + "}}\n" + connectsFirst +
			"  - {until: {broker.connections: 0}, timeout: 2m, assert: {request.p95: '< 1m', errors: 0}}\n" +
			"  - {for: 1s, assert: {broker.connections: 0}}\n", 2}, // the clients may learn of it after the broker
		"clients wait for a slot": {labWithConfig("max.connections: 2") + "clients: {a: {count: 5, " + producers + "}}\n" +
			"steps: [{connect: a, until: {records: '> 2'}, timeout: 2m, assert: {request.p99: '< 1m'}}]\n", 2},
		"a condition expects that": {labWithConfig("max.connections: 2") + "clients: {a: {count: 5, " + producers + "}}\n" +
			"steps: [{connect: a, until: {connected: 2}, timeout: 2m}, {until: {records: '> 2'}, timeout: 2m}]\n", 0},
		"records are refused between two restarts": {harness.StandardLab +
			"clients: {a: {count: 2, record-size: 4KiB, reconnect: java, " + producers + "}}\n" + connectsFirst +
			"  - {restart: broker1, with: {config: {message.max.bytes: 1000}}, until: {responses: '> 3'}, timeout: 2m}\n" +
			"  - {restart: broker1, with: {config: {message.max.bytes: 100000}}, " + untilConnected, 2},
		"a password is repaired": {harness.StandardLab + scram + "steps:\n  - password: {alice: other}\n" +
			"  - {connect: a, until: {failed: '>= 2'}, timeout: 2m, assert: {connected: 0}}\n" +
			"  - {password: {alice: alice-secret}, " + untilConnected, 0},
		"all connections end after a change": {labWithConfig("connections.max.idle.ms: 3000") + scram + connectsFirst +
			"  - {config: {broker1: {max.connections: 100}}, until: {dropped: '>= 2', connected: 2}, timeout: 2m}\n", 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "s.yaml", c.text))
			if s := r.Scenarios[0]; code != c.code || (len(s.Unchecked) == 0) != (c.code == 0) {
				t.Errorf("run = exit %d with %q and unchecked %q, want exit %d", code, s.Message, s.Unchecked, c.code)
			}
		})
	}
}

func TestAFailureWithoutACauseListsTheChangesSinceItsClientsConnected(t *testing.T) {
	t.Parallel()
	code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "s.yaml", harness.StandardLab+
		"clients: {a: {count: 2, behaviour: metadata, listener: SASL_SSL, user: alice, reconnect: java}}\n"+connectsFirst+
		"  - {link: {dc: {rtt: 400ms, loss: 0.5%}}, "+untilConnected+"  - disconnect: a\n"+
		"  - {connect: a, assert: {attempts: 1}, "+untilConnected))
	s := r.Scenarios[0]
	if causes := s.Steps[len(s.Steps)-1].CauseDetails; code != 1 || len(causes) > 0 || !strings.Contains(s.Message, "rtt 400ms") {
		t.Errorf("run = exit %d with the causes %+v, want exit 1, none, and the change of step 2:\n%s", code, causes, s.Message)
	}
}

func TestTheTerminalLabelsAndWrapsACause(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	got := harness.Brokerlab(t, "run", "--wait", "no", harness.WriteFile(t, t.TempDir(), "s.yaml", labWithConfig("max.connections.per.ip: 1")+
		"clients: {a: {count: 2, from: 10.1.0.7}}\nsteps: [{connect: a, until: {refused: 1}, timeout: 2m, assert: {refused: 0}}]\n"))
	lines := strings.Split(got.Stdout, "\n")
	const label = "  cause: "
	i := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, label) })
	if i < 0 || len(lines[i]) > 100 || !strings.HasPrefix(lines[i+1], strings.Repeat(" ", len(label))) {
		t.Errorf("the output has no cause that wraps at 100 columns:\n%s", got.Stdout)
	}
}
