package quotas

import (
	"context"
	"fmt"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/labclient"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

const (
	subnet = "10.1.0.0/21"
	topic  = "events"

	limited   = "alice" // the user with a quota
	unlimited = "bob"

	produceQuota = "producer_byte_rate"
	fetchQuota   = "consumer_byte_rate"

	// timeout bounds each wait for a state. Apache Kafka is slow at its first thousand TLS handshakes.
	timeout = 2 * time.Minute
	poll    = 50 * time.Millisecond
)

// tenants is a broker with groups of TLS clients that wait out their throttle times, as Kafka's own clients do.
type tenants struct {
	*stage.Stage

	clients *fleet.Population
	tallies map[string]*fleet.Tally // by group, since the last reset
}

// newTenants starts a broker whose quota window has so many samples of one second.
func newTenants(ctx SpecContext, samples int, options ...stage.Option) *tenants {
	GinkgoHelper()
	s := stage.New(ctx, append(options, stage.Subnet(subnet),
		stage.Broker(fmt.Sprint("quota.window.num=", samples), "socket.listen.backlog.size=4096"))...)
	s.CreateTopic(ctx, topic, 1)
	return &tenants{Stage: s, clients: fleet.NewPopulation(s.NewFleet(), 1), tallies: map[string]*fleet.Tally{}}
}

// load describes a group of clients. All groups have the same client ID, so only the user tells them apart.
type load struct {
	name, user string
	count      int
	behaviour  fleet.Behaviour
	every      time.Duration
	recordSize int
}

// start connects a group and waits until all of it is connected.
func (t *tenants) start(ctx context.Context, l load) {
	GinkgoHelper()
	g := t.Group(subnet, "SSL", l.user, l.count)
	g.Name, g.ClientID, g.Topic, g.Behaviour, g.Every, g.RecordSize = l.name, "app", topic, l.behaviour, l.every, l.recordSize
	Expect(t.clients.Connect(fleet.Cohort{
		Group: g, Targets: []fleet.Target{{Name: t.Name(), Address: g.Target}}, Reconnect: fleet.Reconnect{Setup: timeout, Request: timeout},
	})).To(Succeed())
	Eventually(ctx, func() int { return t.tally(l.name).Connected }).WithTimeout(timeout).WithPolling(poll).Should(Equal(l.count), "connected clients of "+l.name)
}

// tally returns what a group has seen since the last reset.
func (t *tenants) tally(group string) *fleet.Tally {
	GinkgoHelper()
	latest, err := t.clients.Take()
	Expect(err).NotTo(HaveOccurred())
	for name, tally := range latest {
		if t.tallies[name] == nil {
			t.tallies[name] = fleet.NewTally()
		}
		t.tallies[name].Extend(tally)
	}
	Expect(t.tallies).To(HaveKey(group))
	return t.tallies[group]
}

func (t *tenants) reset() {
	GinkgoHelper()
	_, err := t.clients.Take()
	Expect(err).NotTo(HaveOccurred())
	clear(t.tallies)
}

// await waits until a counter of a group has reached n.
func (t *tenants) await(ctx context.Context, group string, counter fleet.Counter, n int) {
	GinkgoHelper()
	Eventually(ctx, func() int { return t.tally(group).Counts[counter] }).WithTimeout(timeout).WithPolling(poll).
		Should(BeNumerically(">=", n), "%s of %s", counter, group)
}

// watch lets the clients run for d, and fails if one of the groups gets an error or loses a connection meanwhile.
func (t *tenants) watch(ctx context.Context, d time.Duration, groups ...string) {
	GinkgoHelper()
	Consistently(ctx, func(g Gomega) {
		for _, group := range groups {
			tally := t.tally(group)
			g.Expect(tally.Counts[fleet.CountErrors]+tally.Counts[fleet.CountDropped]).To(BeZero(), "%s: %s", group, tally.LastError)
		}
	}).WithTimeout(d).WithPolling(poll).Should(Succeed())
}

// setQuota sets a quota of the limited user, in bytes per second. -1 removes it. Apache Kafka applies it a moment later.
func (t *tenants) setQuota(ctx context.Context, name string, rate float64) {
	GinkgoHelper()
	Expect(labclient.AlterQuota(ctx, t.Of(nil), labclient.Quota("user", limited, name, rate))).To(HaveField("Code", BeZero()))
}
