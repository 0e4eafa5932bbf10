package e2e

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

const (
	aliceWrites    = `{principal: "User:alice", operation: WRITE, resource: "Topic:t"}`
	aliceIsDenied  = `{principal: "User:alice", permission: DENY, operation: WRITE, resource: "Topic:t"}`
	withAuthorizer = oneTopic + plainSubnet +
		"nodes: {broker1: {kind: broker, config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer}}}\n"
	aliceMayWrite = withAuthorizer + "acls: [" + aliceWrites + "]\n"
	asAlice       = "topic: t, listener: SSL, user: alice"
)

// expectOnlyCause requires a failure with one cause, whose text comes directly after the failed conditions.
func expectOnlyCause(t *testing.T, code int, r scenarioRun, want gateCause) {
	t.Helper()
	s := r.Scenarios[0]
	last := s.Steps[len(s.Steps)-1]
	if code != 1 || !slices.Equal(slices.Compact(last.CauseDetails), []gateCause{want}) {
		t.Fatalf("run = exit %d with the causes %+v, want exit 1 and %+v:\n%s", code, last.CauseDetails, want, s.Message)
	}
	lines := slices.DeleteFunc(strings.Split(s.Message, "\n"), func(line string) bool { return strings.HasPrefix(line, s.File) })
	if lines[0] != last.Causes[0] {
		t.Errorf("the first line under the conditions = %q, want %q", lines[0], last.Causes[0])
	}
}

func TestAFailedGateNamesOnlyItsCause(t *testing.T) {
	t.Parallel()
	const reconnect = "  - {disconnect: a}\n  - {connect: a, until: {connected: 100%}, timeout: 2m, assert: {errors: 0}}\n"
	const healthy = "steps:\n  - {connect: a, until: {connected: 100%}, timeout: 2m}\n"
	const loginFails = "until: {failed: '> 0'}, timeout: 2m, assert: {connected: 100%}}\n"
	const tlsClient = standardLab + "clients: {a: {count: 2, listener: SSL, reconnect: java}}\n" + healthy
	const readGroup = `{principal: "User:alice", operation: READ, resource: "Group:orders"}`
	for name, c := range map[string]struct {
		text  string
		cause gateCause
	}{
		"a narrowed host": {
			aliceMayWrite + "clients: {a: {count: 2, behaviour: produce, " + asAlice + ", addresses: [10.1.0.127, 10.1.0.128]}}\n" + healthy +
				`  - acls: {add: [{principal: "User:alice", host: 10.1.0.0/25, operation: WRITE, resource: "Topic:t"}], ` +
				"remove: [" + aliceWrites + "]}\n" + reconnect,
			gateCause{"acl", "WRITE TOPIC:t", 2},
		},
		"a DENY for clients that have not sent yet": {
			withAuthorizer + "acls: [" + aliceWrites +
				`, {principal: "User:alice", host: 10.1.0.16/28, permission: DENY, operation: WRITE, resource: "Topic:t"}]` + "\n" +
				"clients: {a: {count: 30, behaviour: produce, " + asAlice + "}}\n" +
				"steps: [{connect: a, until: {connected: 100%}, timeout: 2m, assert: {denied: 0, errors: 0}}]\n",
			gateCause{"acl", "WRITE TOPIC:t", 0},
		},
		"a denial that no broker logs": {
			withAuthorizer + "acls: [" + aliceWrites + ", " + aliceIsDenied + "]" +
				"\nclients: {a: {count: 1, app: java-producer, every: 100ms, " + asAlice + "}}\n" +
				"steps: [{connect: a, until: {errors: '> 0'}, timeout: 2m, assert: {working: 1}}]\n",
			gateCause{"acl", "WRITE TOPIC:t", 0},
		},
		"a prefix that misses the group": {
			withAuthorizer + `acls: [{principal: "User:alice", operation: READ, resource: "Topic:t"}, ` + readGroup + "]\n" +
				"clients: {a: {count: 1, app: java-consumer, group: orders, every: 100ms, " + asAlice + "}}\n" + healthy +
				`  - {acls: {add: [{principal: "User:alice", operation: READ, resource: "Group:orders-", pattern: PREFIXED}], ` +
				"remove: [" + readGroup + "]}, until: {denied: '> 0'}, timeout: 2m, assert: {errors: 0}}\n",
			gateCause{"acl", "READ GROUP:orders", 2},
		},
		"a restart that changes the principal": {
			aliceMayWrite + "clients: {a: {count: 1, behaviour: produce, every: 100ms, reconnect: java, " + asAlice + "}}\n" + healthy +
				"  - {restart: broker1, with: {config: {ssl.client.auth: none}}, until: {denied: '> 0'}, timeout: 2m, assert: {denied: 0}}\n",
			gateCause{"acl", "WRITE TOPIC:t", 2},
		},
		"a stop after a rotated password": {
			standardLab + "clients: {a: {count: 2, listener: SASL_SSL, user: alice, mechanism: SCRAM-SHA-256, reconnect: java}}\n" + healthy +
				"  - password: {alice: rotated}\n  - {stop: broker1, for: 1s, assert: {connected: 100%}}\n",
			gateCause{"node", "broker1", 3},
		},
		"a restart under a limit that fits": {
			strings.Replace(tlsClient, "kind: broker", "kind: broker, config: {listener.name.ssl.max.connections: 2}", 1) +
				"  - {restart: broker1, until: {connected: 100%}, timeout: 2m, assert: {dropped: 0}}\n",
			gateCause{"node", "broker1", 2},
		},
		"a record limit before a restart": {
			standardLab + "clients: {a: {count: 1, behaviour: produce, topic: t, every: 100ms, record-size: 50KiB, reconnect: java}}\n" + healthy +
				"  - config: {broker1: {message.max.bytes: 20000}}\n" +
				"  - {restart: broker1, until: {responses: '> 3'}, timeout: 2m, assert: {errors: 0}}\n",
			gateCause{"config", "message.max.bytes", 2},
		},
		"a certificate that is not sent": {
			aliceMayWrite + "clients: {a: {count: 1, behaviour: produce, " + asAlice + "}}\n" + healthy +
				"  - certificate: {user: alice, ca: new}\n" + reconnect,
			gateCause{"acl", "WRITE TOPIC:t", 2},
		},
		"a rotated password": {
			standardLab + "clients: {a: {count: 2, listener: SASL_SSL, user: alice, mechanism: SCRAM-SHA-256, reconnect: java}}\n" + healthy +
				"  - password: {alice: rotated}\n  - {restart: broker1, " + loginFails,
			gateCause{"login", "password", 2},
		},
		"no certificate": {
			tlsClient + "  - {restart: broker1, with: {config: {ssl.client.auth: required}}, " + loginFails,
			gateCause{"certificate", "listener.name.ssl.ssl.client.auth", 2},
		},
		"a cipher suite for another key": { // on all listeners, it would keep Kafka from starting
			tlsClient + "  - {restart: broker1, with: {config: {listener.name.ssl.ssl.cipher.suites: TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256}}, " +
				loginFails,
			gateCause{"certificate", "listener.name.ssl.ssl.cipher.suites", 2},
		},
	} {
		file := writeFile(t, t.TempDir(), "s.yaml", c.text)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			code, r := runScenarios(t, file)
			expectOnlyCause(t, code, r, c.cause)
		})
		t.Run(name+" on Kafka", func(t *testing.T) {
			t.Parallel()
			kit.Long(t, "it starts Apache Kafka")
			needKafka(t, "4.4.0")
			holdJVMSlot(t)
			code, r := runScenarios(t, file, "--target", "kafka")
			expectOnlyCause(t, code, r, c.cause)
		})
	}
}

func TestAFaultAndAnotherCauseAreToldApart(t *testing.T) {
	t.Parallel()
	kit.Long(t, "it waits for the clients' timeouts and for retransmissions")
	withConfig := func(config string) string {
		return strings.Replace(standardLab, "kind: broker", "kind: broker, config: {"+config+"}", 1)
	}
	const healthy = "steps:\n  - {connect: a, until: {connected: 100%}, timeout: 2m}\n"
	for name, c := range map[string]struct {
		text  string
		cause gateCause
	}{
		"a cut that ends a re-authentication": {
			withConfig("connections.max.reauth.ms: 3000") +
				"clients: {a: {count: 2, listener: SASL_SSL, user: alice, mechanism: PLAIN, behaviour: metadata, every: 1m}}\n" + healthy +
				"  - {cut: [dc, broker1], until: {connected: 0}, timeout: 2m, assert: {connected: 100%}}\n",
			gateCause{"network", "broker1,dc", 2},
		},
		"an idle timeout on a lossy link": {
			withConfig("connections.max.idle.ms: 2000") + "clients: {a: {count: 2, reconnect: java}}\n" + healthy +
				"  - {link: {dc: {loss: 0.1%}}, until: {dropped: '> 1', connected: 100%}, timeout: 2m, assert: {dropped: 0}}\n",
			gateCause{"config", "connections.max.idle.ms", 0},
		},
		"a dead link that makes connections idle": {
			withConfig("connections.max.idle.ms: 5000") + "clients: {a: {count: 2, behaviour: metadata, every: 100ms}}\n" + healthy +
				"  - {link: {dc: {loss: 100%}}, until: {connected: 0}, timeout: 2m, assert: {connected: 100%}}\n",
			gateCause{"network", "dc", 2},
		},
		"a restart beside a group with a wrong protocol": {
			standardLab + "clients: {a: {count: 2, reconnect: java}, old: {count: 1, listener: SSL, protocol: PLAINTEXT}}\n" +
				"steps:\n  - {connect: [a, old], until: {a.connected: 100%, old.refused: 1}, timeout: 2m}\n" +
				"  - {restart: broker1, until: {a.connected: 100%}, timeout: 2m, assert: {dropped: 0}}\n",
			gateCause{"node", "broker1", 2},
		},
		"a wrong protocol on a lossy link": {
			standardLab + "clients: {a: {count: 20, listener: SSL, protocol: PLAINTEXT}}\n" +
				"steps:\n  - link: {dc: {loss: 15%}}\n  - {connect: a, until: {refused: 20}, timeout: 2m, assert: {connected: 100%}}\n",
			gateCause{"login", "protocol", 0},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			code, r := runScenarios(t, writeFile(t, t.TempDir(), "s.yaml", c.text))
			expectOnlyCause(t, code, r, c.cause)
		})
	}
}

func TestACauseHasTheConfigOfTheBrokerThatClosedTheConnections(t *testing.T) {
	t.Parallel()
	code, r := runScenarios(t, writeFile(t, t.TempDir(), "s.yaml", `name: idle
brokers: 2
nodes: {broker2: {kind: broker, config: {connections.max.idle.ms: 2000}}}
subnets: {dc: {cidr: 10.1.0.0/24}}
clients: {a: {count: 4, from: dc, parallel: 2, order: by-broker}}
steps: [{connect: a, until: {dropped: 2}, timeout: 2m, assert: {connected: 100%}}]
`))
	causes := strings.Join(r.Scenarios[0].Steps[0].Causes, "\n")
	if code != 1 || !strings.Contains(causes, "connections.max.idle.ms=2000") {
		t.Errorf("run = exit %d with the causes %q, want exit 1 and the value of broker2", code, causes)
	}
}

func TestHarmThatCannotExplainAFailureIsNotItsCause(t *testing.T) {
	t.Parallel()
	withSpare := strings.Replace(aliceMayWrite, "nodes: {", "nodes: {spare: {kind: exec, cmd: [sleep, '600']}, ", 1)
	code, r := runScenarios(t, writeFile(t, t.TempDir(), "s.yaml", withSpare+
		"clients:\n  a: {count: 1, to: broker1, behaviour: produce, every: 100ms, "+asAlice+"}\n"+
		"  guests: {count: 1, to: broker1, behaviour: produce, every: 100ms, topic: t, listener: SSL, user: bob}\nsteps:\n  - stop: spare\n"+
		"  - {connect: [a, guests], until: {a.records: '> 0', guests.denied: '> 0'}, timeout: 2m, assert: {a.records: 0, guests.denied: '> 999', kernel.established: 99}}\n"))
	if causes := r.Scenarios[0].Steps[1].CauseDetails; code != 1 || len(causes) > 0 {
		t.Errorf("run = exit %d with the causes %+v, want exit 1 and none", code, causes)
	}
}

func TestEveryReportHasTheCauseAndThePageBeginsWithIt(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	_, r := runScenarios(t, "--report", dir, writeFile(t, dir, "s.yaml", aliceMayWrite+
		"clients: {a: {count: 2, behaviour: produce, every: 100ms, "+asAlice+"}}\nsteps:\n"+
		"  - {connect: a, until: {records: '> 1'}, timeout: 2m}\n  - {acls: {remove: ["+aliceWrites+"]}}\n  - {for: 500ms, assert: {denied: 0}}\n"))
	var report struct {
		Specs []struct {
			Causes []string
			Checks []struct{ Change string }
		}
	}
	must(t, json.Unmarshal([]byte(readFile(t, filepath.Join(dir, "report.json"))), &report))
	spec := report.Specs[0]
	if causes := r.Scenarios[0].Steps[2].Causes; len(causes) != 1 || !slices.Equal(spec.Causes, causes) {
		t.Fatalf("causes = %q, and in report.json %q, want the same one", causes, spec.Causes)
	}
	start, _, _ := strings.Cut(spec.Causes[0], "'") // which HTML and XML escape
	page := readFile(t, filepath.Join(dir, "report.html"))
	beforeChart, chart, _ := strings.Cut(page, `id="chart"`)
	title, _, _ := strings.Cut(chart, "</h3>")
	if !strings.Contains(beforeChart, start) || !strings.Contains(title, "denied") {
		t.Errorf("the page begins with the chart %q, want the cause and then the chart of denied", title)
	}
	if change := spec.Checks[1].Change; !strings.Contains(change, "User:alice") || !strings.Contains(page, change) {
		t.Errorf("the change of step 2 = %q, want its ACL, also on the page", change)
	}
	if !strings.Contains(readFile(t, filepath.Join(dir, "junit.xml")), start) {
		t.Errorf("junit.xml lacks %q", start)
	}
}
