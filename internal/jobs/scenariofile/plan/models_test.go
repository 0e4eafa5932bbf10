package plan

import (
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

func TestAModelHasTheRangesAndRulesOfItsLibrary(t *testing.T) {
	for group, accepted := range map[string]bool{
		"librdkafka-consumer, properties: {reconnect.backoff.ms: 15000}":                                  false,
		"librdkafka-consumer, properties: {reconnect.backoff.ms: 15000, reconnect.backoff.max.ms: 20000}": true,
		"librdkafka-consumer, properties: {reconnect.backoff.max.ms: 50}":                                 false,
		"librdkafka-consumer, properties: {socket.connection.setup.timeout.ms: 500}":                      false,
		"librdkafka-consumer, properties: {connections.max.idle.ms: 0}":                                   true,
		"librdkafka-consumer, properties: {connections.max.idle.ms: -1}":                                  false,
		"java-consumer, properties: {connections.max.idle.ms: -1, reconnect.backoff.ms: 0}":               true,
		"java-producer, properties: {delivery.timeout.ms: 5000}":                                          false,
		"java-producer, properties: {delivery.timeout.ms: 5000, request.timeout.ms: 2000}":                true,
	} {
		_, err := loadGroup(t, "", "topic: t, app: "+group, "working: 2")
		if (err == nil) != accepted || err != nil && !strings.Contains(err.Error(), "s.yaml:5:") {
			t.Errorf("%s: error = %v, want it accepted: %t", group, err, accepted)
		}
	}
}

func TestDelayNeedsAnApplication(t *testing.T) {
	_, err := loadGroup(t, "", "behaviour: produce, topic: t", `delay.max: "< 1s"`)
	NewWithT(t).Expect(err).To(MatchError(ContainSubstring("s.yaml:6:30: delay")))
}

func TestAModelledConsumerThatReachesAnIdleTimeoutGetsAWarning(t *testing.T) {
	for _, c := range []struct {
		config, link, group, step string
		warnings                  int
	}{
		{"", "idle-timeout: 4s", "java-consumer, every: 5s", "", 1},
		{"", "idle-timeout: 4s", "java-consumer, every: 3s", "", 0},
		{"", "idle-timeout: 4s", "java-consumer, every: 5s, real: true", "", 0},
		{"", "idle-timeout: 4s", "java-producer, every: 5s", "", 0},
		{"", "rtt: 1ms", "java-consumer, every: 5s", ", {link: {dc: {idle-timeout: 2s}}}", 1},
		{"connections.max.idle.ms: 3000", "rtt: 1ms", "java-consumer, every: 5s", "", 1},
	} {
		p := mustPlan(t, "name: s\nnodes: {broker1: {kind: broker, config: {"+c.config+"}}}\nsubnets: {dc: {cidr: 10.1.0.0/24, link: {"+c.link+"}}}\n"+
			"topics: {t: {}}\nclients: {a: {count: 1, topic: t, app: "+c.group+"}}\nsteps: [{connect: a, until: {working: 1}}"+c.step+"]\n")
		NewWithT(t).Expect(p.Warnings).To(HaveLen(c.warnings), "%+v", c)
	}
}

func TestPlanFindsAGroupsUntrustedCAsAndQuotas(t *testing.T) {
	g := NewWithT(t)
	p := mustPlan(t, `name: s
nodes: {broker1: {kind: broker, config: {listener.name.ssl.ssl.client.auth: required}}}
subnets: {dc: {cidr: 10.1.0.0/24}}
topics: {t: {}}
clients: {a: {count: 1, topic: t, app: java-producer, listener: SSL, user: alice}}
steps:
  - {connect: a, until: {working: 1}}
  - certificate: {user: alice, ca: new}
  - disconnect: a
  - connect: a
  - trust: {broker1: [lab, new]}
  - certificate: {node: broker1, ca: new}
  - quota: {client-id: "<default>", producer_byte_rate: 1}
  - quota: {user: alice, producer_byte_rate: 2, consumer_byte_rate: 3}
`)
	a := p.Group("a")
	for i, want := range [][]string{nil, nil, nil, {"ca:new since 2"}, nil, {"ca:new since 6"}} {
		g.Expect(obstaclesAfter(p, i+1)).To(Equal(want), "step %d", i+1)
	}
	for step, want := range map[int]float64{5: 0, 6: 1, 7: 2} {
		_, rate, _ := p.ByteRateQuota(p.Steps[step].After, a)
		g.Expect(rate).To(Equal(want), "step %d", step+1)
		g.Expect(p.newQuotaWindow(&p.Steps[step], a).Seconds()).To(Equal(11*min(want, 1)), "step %d", step+1)
	}
}

func TestABoundOnDelayBelowTheTimeBetweenRecordsIsUncheckedAfterAFault(t *testing.T) {
	for steps, unchecked := range map[string]int{
		`{pause: b, for: 4s}, {resume: b, assert: {delay.max: "< 1s"}}`: 1,
		`{restart: b, assert: {delay.max: "< 1s"}}`:                     1,
		`{restart: b, assert: {delay.max: "< 9s"}}`:                     0,
		`{restart: b, assert: {delay.p99: "< 1s"}}`:                     0,
		`{restart: b, assert: {delay.max: "> 1s"}}`:                     0,
		`{for: 9s, assert: {delay.max: "< 1s"}}, {restart: b}`:          0,
	} {
		p, err := loadCredentials(t, "", "app: java-producer, topic: t, every: 2s", steps)
		NewWithT(t).Expect(p, err).To(HaveField("Unchecked", HaveLen(unchecked)), steps)
	}
}
