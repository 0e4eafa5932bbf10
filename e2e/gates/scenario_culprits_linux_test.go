package gates

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// This file tests the causes in which one group, or a balancer, is at fault for the harm to another.

// culprit is a scenario with one cause.
type culprit struct {
	text       string
	bind, port int // of the balancer, if it has one, and of the broker's listener
	cause      harness.Cause
	names      string // a pattern of what the cause's text must name
}

func culprits() map[string]culprit {
	const (
		rate      = "steps:\n  - {quota: {ip: '<default>', connection_creation_rate: 2}}\n"
		shopWorks = "  - {connect: shop, until: {shop.working: 100%}, timeout: 6s}\n"
		shop      = "shop: {count: 2, app: java-producer, topic: t, "
		shipper   = "count: 2, behaviour: produce, topic: t, client-id: shipper"
	)
	broker := func(config string) string { return "nodes:\n  b: {kind: broker, config: {" + config + "}}\n" }
	behindBalancer := broker("advertised.listeners: 'PLAINTEXT://lb:9092'")
	return map[string]culprit{
		"a probe uses up the rate of a shared address": {
			text: broker("") + "clients:\n  probe: {count: 5, from: 10.1.0.7, lifetime: 100ms, reconnect: java}\n" +
				"  " + shop + "from: 10.1.0.7}\n" + rate + "  - {connect: probe, until: {probe.refused: '> 0'}}\n" + shopWorks,
			cause: harness.Cause{Kind: "rate", By: "connection_creation_rate", Step: 1}, names: `10\.1\.0\.7.*group probe`,
		},
		"a balancer gives all clients one address": {
			text: "clients: {shop: {count: 40, to: lb, from: 10.1.0.0/24, reconnect: java}}\n" + rate +
				"  - " + failsOn("connect: shop", "refused") + "\n" + behindBalancer,
			bind: 9092, port: 9092,
			cause: harness.Cause{Kind: "rate", By: "connection_creation_rate", Step: 1}, names: `node lb`,
		},
		"a leak holds an address, and waits too": {
			text: broker("max.connections.per.ip: 8") + "clients:\n  leak: {count: 12, from: 10.1.0.7, reconnect: java}\n" +
				"  " + shop + "from: 10.1.0.7}\nsteps:\n  - {connect: leak, until: {connected: 8}}\n" + shopWorks,
			cause: harness.Cause{Kind: "limit", By: "max.connections.per.ip"}, names: `leak holds 8`,
		},
		"two groups share a client ID": {
			text: broker("") + "clients:\n  quiet: {" + shipper + "}\n  wild: {" + shipper + ", every: 20ms, record-size: 10KiB}\n" +
				"steps: [{quota: {client-id: '<default>', producer_byte_rate: 20000}}, " +
				failsOn("connect: [quiet, wild]", "quiet.throttled") + "]\n",
			cause: harness.Cause{Kind: "quota", By: "producer_byte_rate", Step: 1}, names: `shipper.*wild sends`,
		},
		"the certificate lacks the balancer's name": {
			text: "clients: {" + shop + "from: 10.1.0.0/24, to: lb, listener: SSL, user: alice}}\nsteps:\n" + shopWorks + broker(""),
			bind: 9093, port: 9093,
			cause: harness.Cause{Kind: "certificate", By: "advertised.listeners"}, names: `through lb`,
		},
		"the balancer listens at another port": {
			text: "clients: {" + shop + "from: 10.1.0.0/24, to: lb}}\nsteps:\n" + shopWorks + behindBalancer,
			bind: 19092, port: 9092,
			cause: harness.Cause{Kind: "address", By: "advertised.listeners"}, names: `lb:9092`,
		},
	}
}

func TestACauseNamesItsCulprit(t *testing.T) {
	t.Parallel()
	for name, c := range culprits() {
		for _, target := range []string{onBrokerlab, onKafka} {
			t.Run(target+"/"+name, func(t *testing.T) {
				t.Parallel()
				needTarget(t, target)
				c.run(t, target)
			})
		}
	}
}

// needTarget makes a test on Apache Kafka a long one.
func needTarget(t *testing.T, target string) {
	t.Helper()
	if target == onKafka {
		kit.Long(t, "it starts Apache Kafka")
		harness.NeedKafka(t, "4.4.0")
		harness.HoldJVMSlot(t)
	}
}

func (c *culprit) run(t *testing.T, target string) {
	t.Helper()
	dir := t.TempDir()
	text := "name: s\nsubnets: {dc: {cidr: 10.1.0.0/24}}\ntopics: {t: {}}\n" + c.text
	if c.bind != 0 { // then the text ends with its nodes
		harness.NeedProgram(t, "haproxy")
		harness.WriteFile(t, dir, "lb.cfg", fmt.Sprintf("defaults\n mode tcp\n timeout connect 1m\n timeout client 5m\n"+
			" timeout server 5m\nlisten kafka\n bind :%d\n server b b:%d\n", c.bind, c.port))
		text += fmt.Sprintf("  lb: {kind: exec, cmd: [haproxy, -db, -f, lb.cfg], ports: [%d]}\n", c.bind)
	}
	code, r := harness.RunScenarios(t, harness.WriteFile(t, dir, "s.yaml", text), "--target", target)
	harness.ExpectOnlyCause(t, code, r, c.cause)
	steps := r.Scenarios[0].Steps
	if got := steps[len(steps)-1].Causes[0]; !regexp.MustCompile(c.names).MatchString(got) {
		t.Errorf("cause = %q, want a match of %s", got, c.names)
	}
}
