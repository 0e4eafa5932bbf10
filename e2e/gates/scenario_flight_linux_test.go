package gates

import (
	"fmt"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

//nolint:paralleltest // a client that lacks CPU time becomes overdue
func TestClientsInFlightGiveTheSameExitStatusOnAFastAndASlowLink(t *testing.T) {
	harness.NeedIdleMachine(t)
	const head = harness.OneTopic + `nodes: {b: {kind: broker, config: {%s}}}
subnets: {near: {cidr: 10.1.0.0/18}, far: {cidr: 10.2.0.0/24, link: {rtt: %s}}}
acls: [%s]
clients: {%s}
steps: [%s]
`
	const (
		near     = "a: {count: 2, from: near}, "
		produces = ", behaviour: produce, topic: t"
		asBob    = ", listener: SASL_SSL, user: bob"
	)
	for name, c := range map[string]struct {
		config, acls, clients, steps string
		code                         int
	}{
		"a limit is too high": {
			config: "max.connections: 50", clients: near + "z: {count: 6, from: far}", code: 1,
			steps: "{connect: [a, z], until: {connected: '>= 2'}, assert: {broker.connections: '<= 5'}}",
		},
		"nothing keeps the second client out": {
			clients: "a: {count: 2, from: far, parallel: 1}", code: 1,
			steps: "{connect: a, until: {connected: 1}, timeout: 4s}",
		},
		"the second client is refused": {
			config: "max.connections.per.ip: 1", clients: "a: {count: 2, from: 10.2.0.5, parallel: 1}", code: 1,
			steps: "{connect: a, until: {connected: '> 0'}, assert: {refused: 0}}",
		},
		"an application has a valid password": {
			clients: near + "z: {count: 1, from: far, app: java-producer, topic: t" + asBob + "}", code: 1,
			steps: "{connect: [a, z], until: {a.connected: 2}, assert: {z.working: 0}}",
		},
		"the first record is too large": {
			config: "message.max.bytes: 2000", code: 2,
			clients: "a: {count: 1, from: near" + produces + "}, z: {count: 1, from: far, record-size: 4KiB" + produces + "}",
			steps:   "{connect: [a, z], until: {connected: 2}}",
		},
		"a disconnect precedes the first denial": {
			config: gateAuthorizer, acls: `{principal: "User:ANONYMOUS", operation: DESCRIBE, resource: "Topic:t"}`,
			clients: "a: {count: 2, from: far" + produces + "}", code: 2,
			steps: "{connect: a, until: {connected: 2}}, {disconnect: a}",
		},
		"another group ends the until": {
			clients: near + "z: {count: 2, from: far}",
			steps:   "{connect: [a, z], until: {a.connected: 2}, assert: {z.connected: 2}}",
		},
		"first records are due after the until": {
			clients: near + "z: {count: 3, from: far, app: java-producer, topic: t" + asBob + "}",
			steps:   "{connect: [a, z], until: {a.connected: 2}, assert: {z.working: 100%}}",
		},
		"a login outlasts the last step": {
			clients: near + "z: {count: 2, from: far" + asBob + "}",
			steps:   "{connect: a, until: {connected: 2}}, {connect: z, for: 1s, assert: {dropped: 0}}",
		},
		"no reading has the exact number of records": {
			clients: "a: {count: 20, from: far, every: 20ms" + produces + "}",
			steps:   "{connect: a, until: {records: 101}}",
		},
		"a ramp ends before its last clients are refused": {
			config: "max.connections.per.ip: 7", clients: "a: {count: 9, from: 10.2.0.5, rate: 2}", code: 2,
			steps: "{connect: a, until: {connected: '>= 1'}, assert: {refused: 0}}",
		},
		"some client always reconnects": {
			clients: "a: {count: 20, from: far, lifetime: 300ms, rate: 20}",
			steps:   "{connect: a, until: {attempts: '> 60', failed: 0}, assert: {refused: 0}}",
		},
	} {
		for _, rtt := range []string{"0s", "600ms"} {
			t.Run(name+"/"+rtt, func(t *testing.T) {
				t.Parallel()
				text := fmt.Sprintf(head, c.config, rtt, c.acls, c.clients, c.steps)
				if code, r := harness.RunScenarios(t, harness.WriteFile(t, t.TempDir(), "s.yaml", text)); code != c.code {
					t.Errorf("run = exit %d with %q, want exit %d", code, r.Scenarios[0].Message, c.code)
				}
			})
		}
	}
}
