package quotas

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/lab/labclient"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

const (
	subnet = "10.1.0.0/21"
	topic  = "events"

	limitedUser = "alice" // the user with a quota
	otherUser   = "bob"

	produceQuota = "producer_byte_rate"
	fetchQuota   = "consumer_byte_rate"

	// timeout bounds each wait for an expected state, and each client's setup and requests. It is long because Apache
	// Kafka is slow at its first thousand TLS handshakes.
	timeout      = 2 * time.Minute
	pollInterval = 50 * time.Millisecond
)

// fixture holds a broker and groups of TLS clients. Like Kafka's own clients, they pause for the throttle time in a
// response before they send again.
type fixture struct {
	*stage.Stage

	clients *fleet.Population
	// tallies holds each group's counters since the last call of resetTallies, by group name.
	tallies map[string]*fleet.Tally
}

// newFixture starts a broker whose quota window consists of the given number of one-second samples.
func newFixture(ctx SpecContext, samples int, options ...stage.Option) *fixture {
	GinkgoHelper()
	options = append(options, stage.Subnet(subnet),
		stage.Broker(fmt.Sprint("quota.window.num=", samples), "socket.listen.backlog.size=4096"))
	s := stage.New(ctx, options...)
	s.CreateTopic(ctx, topic, 1)
	const jitterSeed = 1
	clients := fleet.NewPopulation(s.NewFleet(), jitterSeed)
	return &fixture{Stage: s, clients: clients, tallies: map[string]*fleet.Tally{}}
}

// clientGroup describes a group of clients. All groups have the same client ID, so the broker can distinguish them only
// by user.
type clientGroup struct {
	name, user      string
	count           int
	behaviour       fleet.Behaviour
	requestInterval time.Duration
	recordSize      int
}

// connect starts a group of clients and waits until all of them are connected.
func (f *fixture) connect(ctx context.Context, group clientGroup) {
	GinkgoHelper()
	g := f.Group(subnet, "SSL", group.user, group.count)
	g.Name = group.name
	g.ClientID = "app"
	g.Topic = topic
	g.Behaviour = group.behaviour
	g.Every = group.requestInterval
	g.RecordSize = group.recordSize
	Expect(f.clients.Connect(fleet.Cohort{
		Group: g, Targets: []fleet.Target{{Name: f.Name(), Address: g.Target}},
		Reconnect: fleet.Reconnect{Setup: timeout, Request: timeout},
	})).To(Succeed())
	Eventually(ctx, func() int { return f.tally(group.name).Connected }).WithTimeout(timeout).WithPolling(pollInterval).
		Should(Equal(group.count), "connected clients of the group %q", group.name)
}

// tally collects the latest counters of all groups, and returns the named group's totals since the last call of
// [fixture.resetTallies].
func (f *fixture) tally(group string) *fleet.Tally {
	GinkgoHelper()
	latest, err := f.clients.Take()
	Expect(err).NotTo(HaveOccurred())
	for name, tally := range latest {
		if f.tallies[name] == nil {
			f.tallies[name] = fleet.NewTally()
		}
		f.tallies[name].Extend(tally)
	}
	Expect(slices.Sorted(maps.Keys(f.tallies))).To(ContainElement(group), "client groups that have counters")
	return f.tallies[group]
}

// resetTallies discards the counters of all groups, including those that have not been collected yet.
func (f *fixture) resetTallies() {
	GinkgoHelper()
	_, err := f.clients.Take()
	Expect(err).NotTo(HaveOccurred())
	clear(f.tallies)
}

// waitForCount waits until a group's counter has reached n.
func (f *fixture) waitForCount(ctx context.Context, group string, counter fleet.Counter, n int) {
	GinkgoHelper()
	Eventually(ctx, func() int {
		return f.tally(group).Counts[counter]
	}).WithTimeout(timeout).WithPolling(pollInterval).
		Should(BeNumerically(">=", n), "%s of the group %q", counterName(counter), group)
}

// counterName returns the noun for what a counter counts.
func counterName(counter fleet.Counter) string {
	if counter == fleet.CountThrottled {
		return "throttled responses"
	}
	return string(counter)
}

// runWithoutErrors lets the clients run for d. It fails the spec if one of the groups has had an error or lost a
// connection since the last call of [fixture.resetTallies].
func (f *fixture) runWithoutErrors(ctx context.Context, d time.Duration, groups ...string) {
	GinkgoHelper()
	Consistently(ctx, func(g Gomega) {
		for _, group := range groups {
			tally := f.tally(group)
			g.Expect(tally.Counts[fleet.CountErrors]+tally.Counts[fleet.CountDropped]).To(BeZero(),
				"error responses and lost connections of the group %q (last error: %q)", group, tally.LastError)
		}
	}).WithTimeout(d).WithPolling(pollInterval).Should(Succeed())
}

// setQuota sets a quota of [limitedUser] to a rate in bytes per second, or removes the quota if the rate is -1. Apache
// Kafka may apply the change only shortly after this function returns.
func (f *fixture) setQuota(ctx context.Context, quotaKey string, rate float64) {
	GinkgoHelper()
	// Of(nil) sends the request through the stage's admin client.
	result, err := labclient.AlterQuota(ctx, f.Of(nil), labclient.Quota("user", limitedUser, quotaKey, rate))
	Expect(err).NotTo(HaveOccurred())
	Expect(result.Code).To(BeZero(), "error code of AlterClientQuotas for %s=%.0f of user %s (error message %q)",
		quotaKey, rate, limitedUser, result.Text)
}
