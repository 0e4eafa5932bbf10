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
		p, err := loadGroup(t, c.config, "app: java-consumer, topic: t, "+c.group, "working: 2")
		g := NewWithT(t)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(p.Warnings).To(HaveLen(c.warnings), "%+v", c)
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
