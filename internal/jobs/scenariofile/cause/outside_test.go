package cause

import (
	"strings"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

const (
	balancerNode = "  lb: {kind: exec, cmd: [sleep, '9'], ports: [9092], addresses: [192.0.2.20]}\n"
	advertisesLB = "config: {advertised.listeners: 'PLAINTEXT://lb:9092'}"
	balancerLab  = causeLab + "nodes:\n" + balancerNode + "  broker1: {kind: broker, " + advertisesLB + "}\n"
	twoGroups    = "clients: {a: {count: 12, reconnect: java}, b: {count: 2, reconnect: java}}\n"
	connectBoth  = "{connect: [a, b], until: {connected: 100%}}"
)

// outsideExamples are those of the causes that lie in a balancer, the clients or a JVM.
func outsideExamples() []example {
	const behind = balancerLab + "clients: {a: {count: 4, to: lb}}\n"
	return []example{
		{
			name: "drops that the broker has not counted", find: faultyBalancers,
			lab: behind, steps: []string{connectGroup},
			observe: onBroker(Broker{Limits: fromBalancer(0)}),
			want:    "node lb [a] step 0",
		},
		{
			name: "most connections", find: excessConnections,
			lab: oneBroker + twoGroups, steps: []string{"{connect: [a, b], for: 1s, assert: {kernel.served: '< 10'}}"},
			observe: func(e *Evidence) {
				e.Groups[0].Open = 12
				e.Groups[1].Open = 2
				failAssert(e, 14)
			},
			want: "client count [a] step 0",
		},
		{
			name: "most attempts", find: excessAttempts,
			lab: oneBroker + twoGroups, steps: []string{connectBoth, "{stop: broker1, for: 3s, assert: {attempts: '< 200'}}"},
			observe: func(e *Evidence) {
				e.Groups[1].Counts[fleet.CountAttempts] = 900
				failAssert(e, 999)
			},
			want: "client reconnect [b] step 0",
		},
		{
			name: "one address for two brokers", find: sharedAddresses,
			lab: causeLab + "brokers: 2\ndefaults: {broker: {" + advertisesLB + "}}\nnodes:\n" + balancerNode +
				"clients: {a: {count: 2, to: lb, app: java-producer, topic: t}}\n",
			steps:   []string{connectGroup},
			observe: reports("NOT_LEADER_FOR_PARTITION"),
			want:    "address advertised.listeners [a] step 0",
		},
		{
			name: "a balancer's name that librdkafka misses in the certificate", find: failedLogins,
			lab: causeLab + "nodes: {lb: {kind: exec, cmd: x, ports: [9093]}, broker1: {kind: broker}}\n" +
				"clients: {a: {count: 2, to: lb, listener: SSL, app: librdkafka-producer, real: true, topic: t}}\n",
			steps:   []string{"{connect: a, until: {working: 2}}"},
			observe: reports("SSL handshake failed: certificate verify failed: broker certificate could not be verified"),
			want:    "certificate advertised.listeners [a] step 0",
		},
		{
			name: "a JVM without IPv6", find: unboundAddresses,
			lab: "name: s\nsubnets: {dc: {cidr: 'fd00:1::/64'}}\nclients: {a: {count: 2}}\n" +
				"nodes: {broker1: {kind: kafka, env: {KAFKA_OPTS: '-Da=b -Djava.net.preferIPv4Stack=true'}}}\n",
			steps:   []string{connectGroup},
			observe: func(e *Evidence) { e.Groups[0].History.Served = false },
			want:    "address KAFKA_OPTS [a] step 0",
		},
	}
}

// fromBalancer returns the limits of a broker with this many connections from the balancer.
func fromBalancer(connections int64) *Limits {
	return described(protocol.DescribeLimitsResponse{
		Addresses: []protocol.DescribeLimitsResponseAddress{{Address: "192.0.2.20", Connections: connections, Max: 1000}},
	})
}

// failAssert makes the step's first assertion fail with this value.
func failAssert(e *Evidence, value float64) {
	e.Unmet = []verdict.Unmet{{Condition: &e.Step.Assert[0], Result: &verdict.CheckResult{Outcome: outcome.Failed, Value: &value}}}
}

// selected returns the causes that a step with this evidence reports.
func selected(e *Evidence) string {
	causes, _ := (&verdict.Failure{Plan: e.Plan, Groups: e.Groups, Checks: e.Unmet}).SelectCauses(Find(e).All)
	var found []verdict.Finding
	for _, c := range causes {
		found = append(found, verdict.Finding{Cause: c})
	}
	return summarize(found)
}

func TestABalancerIsNamedOnlyIfItsTwoSidesCountDifferently(t *testing.T) {
	for name, c := range map[string]struct {
		dropped, open, arrived int
		reason                 string
		want                   bool
	}{
		"the broker closed none":     {dropped: 4, want: true},
		"the broker closed them":     {dropped: 4, reason: "idle"},
		"some have not arrived":      {open: 4, arrived: 2, want: true},
		"all have arrived":           {open: 4, arrived: 4},
		"the broker cannot read any": {dropped: 4, reason: "oversize_frame", want: true},
	} {
		e := inLastStep(t, balancerLab+"clients: {a: {count: 4, to: lb}}\n", connectGroup)
		e.Groups[0].Counts = map[fleet.Counter]int{fleet.CountDropped: c.dropped}
		e.Groups[0].Open = c.open
		e.Groups[0].Pending = map[fleet.Latency][]time.Duration{fleet.AdmissionLatency: {3 * time.Second}}
		e.Brokers["broker1"] = Broker{Limits: fromBalancer(int64(c.arrived))}
		if c.reason != "" {
			e.Closes.Add("broker1", c.reason, c.dropped)
		}
		if got := faultyBalancers(e); len(got) > 0 != c.want {
			t.Errorf("%s: findings = %q", name, summarize(got))
		}
	}
}

func TestABalancerIsNotNamedForWhatOthersMayHaveDone(t *testing.T) {
	const step = "{connect: [a, b], for: 1s, assert: {attempts: '< 9'}}"
	isStuck := func(e *Evidence, wait time.Duration) {
		e.Groups[0].Counts = nil
		e.Groups[0].Open = 4
		e.Groups[0].Pending = map[fleet.Latency][]time.Duration{fleet.AdmissionLatency: {wait}}
	}
	for name, c := range map[string]struct {
		group   string
		observe func(*Evidence)
	}{
		"a library's own reconnects":     {", app: java-producer, topic: t, real: true", func(*Evidence) {}},
		"connections that are under way": {"", func(e *Evidence) { isStuck(e, time.Millisecond) }},
		"packet loss": {"", func(e *Evidence) {
			isStuck(e, time.Minute)
			e.Network.Links = []netlab.LinkStatus{{Subnet: "dc", Link: topology.Link{LossPercent: 15}}}
		}},
		"applications on a slow link": {", app: java-producer, topic: t", func(e *Evidence) {
			isStuck(e, 1200*time.Millisecond)
			e.Network.Links = []netlab.LinkStatus{{Subnet: "dc", Link: topology.Link{RTT: 300 * time.Millisecond}}}
		}},
		"another group's protocol": {"", func(e *Evidence) { e.Closes.Add("broker1", "plaintext_on_tls", 4) }},
	} {
		e := inLastStep(t, balancerLab+"clients: {a: {count: 4, to: lb"+c.group+"}, b: {count: 1, to: broker1}}\n", step)
		e.Brokers["broker1"] = Broker{Limits: fromBalancer(0)}
		c.observe(e)
		if got := summarize(faultyBalancers(e)); got != "" {
			t.Errorf("%s: findings = %q, want none", name, got)
		}
	}
}

func TestAttemptsWithoutAFailureNameTheCountOfAGroupThatStarts(t *testing.T) {
	for group, want := range map[string]string{"a": "client count [a] step 0", "b": ""} {
		other := map[string]string{"a": "b", "b": "a"}[group]
		e := inLastStep(t, oneBroker+twoGroups, "{connect: "+other+", until: {connected: 100%}}",
			"{connect: "+group+", for: 1s, assert: {attempts: '< 5'}}")
		e.Groups[0].Counts = map[fleet.Counter]int{fleet.CountAttempts: 24}
		e.Groups[1].Counts = nil
		failAssert(e, 24)
		if got := summarize(excessAttempts(e)); got != want {
			t.Errorf("when %s starts, findings = %q, want %q", group, got, want)
		}
	}
}

func TestALimitIsTheCauseOfAttemptsAlsoAfterARestart(t *testing.T) {
	e := inLastStep(t, brokerWith("max.connections: 5")+natGroup, connectGroup,
		"{restart: broker1, for: 3s, assert: {attempts: '< 50'}}")
	e.Brokers["broker1"] = Broker{Limits: fullBroker()}
	failAssert(e, 99)
	if got, want := selected(e), "limit max.connections [a] step 0"; got != want {
		t.Errorf("causes = %q, want %q", got, want)
	}
}

func TestNoGroupIsNamedForOneBrokerOfSeveralThatItUses(t *testing.T) {
	e := inLastStep(t, twoBrokers+"clients: {a: {count: 18, to: [broker1, broker2]}, b: {count: 12, to: broker1}}\n",
		"{connect: [a, b], for: 1s, assert: {broker1.kernel.served: '<= 10'}}")
	e.Groups[0].Open = 18
	e.Groups[1].Open = 12
	failAssert(e, 21)
	if got := summarize(excessConnections(e)); got != "" {
		t.Errorf("findings = %q, want none", got)
	}
}

func TestABalancerIsNotNamedForWhatARestartDoes(t *testing.T) {
	e := inLastStep(t, balancerLab+"clients: {a: {count: 4, to: lb}}\n", connectGroup, "{restart: broker1}")
	e.Brokers["broker1"] = Broker{Limits: fromBalancer(0)}
	if got := summarize(faultyBalancers(e)); got != "" {
		t.Errorf("findings = %q, want none", got)
	}
}

func TestAnOutageIsTheCauseOfAttemptsUnlessTheBoundExpectsRetries(t *testing.T) {
	const outage = "node broker1 [a b] step 2"
	for bound, want := range map[string]string{"'< 200'": "client reconnect [b] step 0; " + outage, "0": outage} {
		e := inLastStep(t, oneBroker+twoGroups, connectBoth, "{stop: broker1, for: 3s, assert: {attempts: "+bound+"}}")
		e.Nodes["broker1"] = Node{IsStopped: true}
		e.Groups[1].Counts[fleet.CountAttempts] = 900
		failAssert(e, 999)
		if got := selected(e); got != want {
			t.Errorf("attempts: %s: causes = %q, want %q", bound, got, want)
		}
	}
}

func TestTooFewConnectionsAreNotBlamedOnTheLargestGroup(t *testing.T) {
	e := inLastStep(t, oneBroker+twoGroups, "{connect: [a, b], for: 1s, assert: {kernel.served: '> 20'}}")
	e.Groups[0].Open = 12
	failAssert(e, 12)
	if got := summarize(excessConnections(e)); got != "" {
		t.Errorf("findings = %q, want none", got)
	}
}

func TestAFullLimitNamesTheGroupThatHoldsIt(t *testing.T) {
	e := inLastStep(t, brokerWith("max.connections: 12")+twoGroups, connectBoth)
	holder := e.Groups[0]
	holder.Tally = &fleet.Tally{Started: true, Open: 12, Connected: 12}
	found := e.describeLimits(fullLimit("max.connections", "12"))
	if summarize(found) != "limit max.connections [b] step 0" || !strings.Contains(found[0].Text, "a holds 12") {
		t.Errorf("findings = %+v, want b kept out by the 12 connections of a", found)
	}
}

func TestAnObstacleThatTheClientsHavePassedIsNoCause(t *testing.T) {
	for opened, want := range map[int]string{0: "login protocol [a] step 0", 4: ""} {
		e := inLastStep(t, balancerLab+"clients: {a: {count: 4, to: lb, protocol: SASL_SSL, user: alice}}\n", connectGroup)
		e.Groups[0].Counts[fleet.CountOpened] = opened
		if got := summarize(failedLogins(e)); got != want {
			t.Errorf("with %d logins, findings = %q, want %q", opened, got, want)
		}
	}
}

func TestTheFileExplainsWhatKafkaDoesNotCount(t *testing.T) {
	kafkaWith := func(config string) string {
		return causeLab + "tls: {key-type: rsa-2048}\nnodes: {broker1: {kind: kafka, config: {" + config + "}}}\n"
	}
	const (
		cbc     = "ssl.enabled.protocols: TLSv1.2, ssl.cipher.suites: 'TLS_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA384"
		tls     = "clients: {a: {count: 2, listener: SSL}}\n"
		large   = "clients: {a: {count: 2, app: java-producer, real: true, topic: t, record-size: 100KiB, properties: {compression.type: "
		small   = "socket.request.max.bytes: 65536"
		expires = "clients: {a: {count: 2, listener: SASL_SSL, user: alice, mechanism: OAUTHBEARER, behaviour: metadata, " +
			"token-lifetime: 1s, reauthenticate: false}}\n"
	)
	for lab, want := range map[string]string{
		kafkaWith(cbc+"'") + tls: "certificate ssl.cipher.suites [a] step 0",
		kafkaWith(cbc+",TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256'") + tls:      "",
		kafkaWith(small) + large + "none}}}\n":                              "config socket.request.max.bytes [a] step 0",
		kafkaWith(small) + large + "gzip}}}\n":                              "",
		kafkaWith("sasl.enabled.mechanisms: 'PLAIN,OAUTHBEARER'") + expires: "client token-lifetime [a] step 0",
	} {
		e := inLastStep(t, lab, "{connect: a, for: 5s, assert: {attempts: '< 9'}}")
		ledger := verdict.NewLedger(e.Plan)
		ledger.Begin(e.Step)
		for _, at := range []time.Time{e.ReadAt, e.ReadAt.Add(5 * time.Second)} { // so that the clients have run for a time
			counts := map[fleet.Counter]int{fleet.CountAttempts: 99, fleet.CountDropped: 2}
			ledger.Add(verdict.Tallies{"a": {Started: true, Waiting: 2, Counts: counts}}, at)
		}
		e.Groups = ledger.Groups()
		if got := summarize(append(failedLogins(e), closedConnections(e)...)); got != want {
			t.Errorf("%s: findings = %q, want %q", lab, got, want)
		}
	}
}
