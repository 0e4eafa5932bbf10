package plan

import (
	"testing"

	. "github.com/onsi/gomega"
)

func TestGroupSettingsThatNothingTestsGetAWarning(t *testing.T) {
	const modern = "subscribe: true, properties: {group.protocol: consumer}"
	for _, c := range []struct {
		config, group string
		warnings      int
	}{
		{"", "real: true, properties: {session.timeout.ms: 6000}", 1},
		{"", "subscribe: true, properties: {session.timeout.ms: 6000}", 0},
		{"group.min.session.timeout.ms: 60000", "real: false", 1},
		{"group.min.session.timeout.ms: 60000", "subscribe: true", 0},
		{"group.min.session.timeout.ms: 60000", modern, 1},
		{"group.consumer.session.timeout.ms: 50000", "subscribe: true", 1},
		{"group.consumer.session.timeout.ms: 50000", modern, 0},
	} {
		p := mustPlan(t, "name: s\nnodes: {broker1: {kind: broker, config: {"+c.config+"}}}\nsubnets: {dc: {cidr: 10.1.0.0/24}}\ntopics: {t: {}}\n"+
			"clients: {a: {count: 1, topic: t, app: java-consumer, "+c.group+"}}\nsteps: [{connect: a, until: {working: 1}}]\n")
		NewWithT(t).Expect(p.Warnings).To(HaveLen(c.warnings), "%+v", c)
	}
}

func TestWhatNeedsASubscriberIsRefusedWithoutOne(t *testing.T) {
	for _, c := range [][2]string{
		{"app: java-consumer, real: true", "rebalances: 1"},
		{"app: java-consumer, properties: {session.timeout.ms: 6000}", "working: 2"},
		{"app: java-producer, subscribe: true", "working: 2"},
		{"app: java-consumer, subscribe: maybe", "working: 2"},
		{"behaviour: consume, subscribe: true", "connected: 2"},
	} {
		_, err := loadGroup(t, "", "topic: t, "+c[0], c[1])
		NewWithT(t).Expect(err).To(MatchError(ContainSubstring("subscribe")), c[0])
	}
	_, err := loadGroup(t, "", "topic: t, app: java-consumer, subscribe: true, real: false", "working: 2")
	NewWithT(t).Expect(err).To(MatchError(ContainSubstring("real: false")))
}
