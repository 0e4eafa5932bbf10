package limits

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// admissionTimes returns the times at which the clients got their first response, sorted and relative to the earliest.
func admissionTimes(clients *fleet.Fleet) []time.Duration {
	var times []time.Time
	records := clients.Records()
	for i := range records {
		// First is the time from the client's start to its first response, or 0 if there was no response.
		if r := &records[i]; r.First > 0 {
			times = append(times, r.Started.Add(r.First))
		}
	}
	slices.SortFunc(times, time.Time.Compare)
	offsets := make([]time.Duration, len(times))
	for i, t := range times {
		offsets[i] = t.Sub(times[0])
	}
	return offsets
}

// checkRate returns an error for the first client that was admitted too early: by time t, at most burst + rate*t
// clients may be admitted. The rate is per second, and the times are those that [admissionTimes] returns.
func checkRate(rate, burst int, times []time.Duration) error {
	for i, t := range times {
		admitted := i + 1
		allowed := float64(burst) + float64(rate)*t.Seconds()
		if float64(admitted) > allowed {
			return fmt.Errorf("%d were admitted within %v, but at most %.1f are allowed at %d per second",
				admitted, t, allowed, rate)
		}
	}
	return nil
}

var _ = Describe("A listener's max.connection.creation.rate", Label("limits"), func() {
	It("applies from the first connection, allows a burst of one window, and does not affect other listeners", func(ctx SpecContext) {
		const rate, windows = 10, 2
		f := newFixture(ctx, "listener.name.sasl_plaintext.max.connection.creation.rate=10", "quota.window.num=2")

		By("50 clients connect to the limited listener, and 50 to another")
		clients := f.connectInBackground(ctx, fleet.Plan{
			Groups: []fleet.Group{f.Group(clientNet, saslPlain, "alice", 50)},
		})
		unlimitedClients := f.Connect(ctx, f.Group(otherNet, plain, stage.Nobody, 50))
		expectConnected(ctx, clients, 50)

		By("only the limited listener delays its clients")
		times := admissionTimes(clients)
		Expect(checkRate(rate, windows*rate, times)).To(Succeed())
		Expect(clients.FirstError()).NotTo(HaveOccurred(),
			"clients of SASL_PLAINTEXT, whose rate should only delay them")
		f.expectBlockedTime(ctx, saslPlain, BeNumerically(">", time.Second.Nanoseconds()),
			"with 50 clients at a max.connection.creation.rate of 10")
		f.expectBlockedTime(ctx, plain, BeZero(), "although only SASL_PLAINTEXT has a rate limit")
		report.Attach(report.Figure{
			Name:  "time to admit 50 clients at 10 per second with two quota windows",
			Value: suitekit.Round(times[49].Seconds()),
			Unit:  "s",
		})
		firstBurst := slices.DeleteFunc(slices.Clone(times), func(t time.Duration) bool {
			return t > 800*time.Millisecond
		})
		report.Attach(report.Figure{
			Name: "clients admitted in the first burst", Note: "within 0.8 s; Kafka: 19",
			Value: float64(len(firstBurst)),
		})

		By("disconnecting all clients")
		disconnectAll(fleet.FIN, clients, unlimitedClients)
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(time.Minute)))

	It("allows a burst of ten seconds' worth with the default quota windows, as Kafka does", func(ctx SpecContext) {
		f := newFixture(ctx, "listener.name.sasl_plaintext.max.connection.creation.rate=10")

		By("90 clients connect without delay")
		// Connect in two batches, each of which fits in the queues of the three network threads. Otherwise the acceptor
		// could wait for a full queue, which also counts as blocked time.
		for range 2 {
			batch := f.Connect(ctx, f.Group(clientNet, saslPlain, "alice", 45))
			disconnectAll(fleet.FIN, batch)
		}
		f.expectBlockedTime(ctx, saslPlain, BeZero(), "although 90 clients are within the burst")
		f.expectNoClientsLeft(ctx)

		By("clients that run out of ports report it")
		network := f.Network(otherNet)
		network.SetPortRange(ctx, 20000, 20039) // 40 source ports
		group := f.Group(otherNet, plain, stage.Nobody, 1000)
		group.Source = network.At("10.2.0.7")
		group.From = nil
		err := f.NewFleet().Add(ctx, fleet.Plan{Groups: []fleet.Group{group}})
		shortage, ok := errors.AsType[*fleet.ShortageError](err)
		Expect(ok).To(BeTrue(), "whether 1,000 clients with 40 source ports fail with a shortage (error: %v)", err)
		Expect(shortage.Error()).To(ContainSubstring("ports from 10.2.0.7"),
			"error of 1,000 clients with 40 source ports")
		// Unlike Add above, a churn cannot know in advance how many ports it needs. So it starts, and each client that
		// gets no port ends with the Shortage outcome.
		group.Count = 1
		openedBefore := f.openedConnections(ctx, plain)
		storm, stop := f.startChurn(ctx, fleet.Churn{
			Plan: fleet.Plan{Groups: []fleet.Group{group}, Rate: 200}, Hold: time.Hour,
		}, timeout)
		Eventually(func() int { return storm.Stats().Begun }).WithContext(ctx).WithTimeout(timeout).
			Should(BeNumerically(">=", 60), "clients from 10.2.0.7 that have tried to connect")
		Eventually(func(eventually Gomega) {
			outcomes := storm.Stats().Outcomes
			eventually.Expect(outcomes[fleet.Up]).To(Equal(40),
				"connected clients from 10.2.0.7, which has 40 source ports (outcomes: %v)", outcomes)
			eventually.Expect(outcomes[fleet.Shortage]).To(BeNumerically(">=", 20),
				"clients from 10.2.0.7 that got no source port (outcomes: %v)", outcomes)
		}).WithContext(ctx).WithTimeout(timeout).Should(Succeed())
		Expect(f.openedConnections(ctx, plain)-openedBefore).To(BeEquivalentTo(40),
			"connections that the clients from 10.2.0.7 opened on listener PLAINTEXT")

		By("disconnecting all clients")
		stop()
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(time.Minute)))
})

var _ = Describe("A rate and a limit together", Label("limits"), func() {
	It("delay a client by the longer of the two waits, and its timeline shows which", func(ctx SpecContext) {
		f := newFixture(ctx, "max.connection.creation.rate=5", "listener.name.internal.max.connections=1000",
			"listener.name.internal.max.connection.creation.rate=1000")
		f.Set(ctx, fmt.Sprintf("max.connections=%d", 10+f.adminConnections(ctx)))

		By("clients fill max.connections, and one more waits")
		connected := f.Connect(ctx, f.Group(clientNet, plain, stage.Nobody, 10))
		waitingClient := f.connectOneInBackground(ctx, otherNet, plain, stage.Nobody)
		f.expectWaitBegun(ctx, plain)
		begin := time.Now()
		Consistently(waitingClient.UpCount).WithContext(ctx).WithTimeout(1500*time.Millisecond).
			Should(BeZero(), "clients that were served beyond max.connections instead of waiting for a slot")
		waited := time.Since(begin)

		By("one client disconnects, and the waiting one is admitted")
		disconnect(connected, 1, fleet.FIN)
		expectConnected(ctx, waitingClient, 1)
		if !suitekit.ChecksListExtension("what the connection waited for") {
			By("disconnecting all clients")
			disconnectAll(fleet.FIN, connected, waitingClient)
			f.expectNoClientsLeft(ctx)
			return
		}

		By("its timeline shows a wait for a slot, and none for the rate")
		events := f.timeline(ctx, waitingClient.Records()[0])
		eventNames := slices.Sorted(maps.Keys(events))
		Expect(eventNames).NotTo(ContainElement(protocol.EventWaitedRate),
			"events in the client's timeline (ten connections are within the burst at 5 per second)")
		Expect(eventNames).To(ContainElement(protocol.EventWaitedSlot), "events in the client's timeline")
		slotWait := events[protocol.EventWaitedSlot]
		Expect(slotWait.Limit).To(Equal("max.connections"), "limit for which the client waited, in its timeline")
		Expect(time.Duration(slotWait.Micros)*time.Microsecond).To(BeNumerically(">=", waited),
			"time for which the client waited for a slot, in its timeline")
		report.Attach(report.Figure{
			Name:  "waited for a slot",
			Value: float64(slotWait.Micros / 1000),
			Unit:  "ms",
			Note:  fmt.Sprintf("freed after %v", waited.Round(time.Millisecond)),
		})

		By("disconnecting all clients")
		disconnectAll(fleet.FIN, connected, waitingClient)
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(time.Minute)))
})

var _ = Describe("An address's connection_creation_rate", Label("limits"), func() {
	It("throttles and closes excess connections without counting them, and does not affect other addresses", func(ctx SpecContext) {
		const rate, windows = 10, 2
		f := newFixture(ctx, "quota.window.num=2")
		f.limitIPRate(ctx, "10.1.0.10", rate)
		monitor := f.monitorLimit(ctx, 200, plain)

		By("30 clients connect at once from the limited address, and 30 from others")
		tooFast := f.Group(clientNet, plain, stage.Nobody, 30)
		tooFast.Source = f.Network(clientNet).At("10.1.0.10")
		clients := f.connectInBackground(ctx, fleet.Plan{Groups: []fleet.Group{tooFast}})
		unlimitedClients := f.Connect(ctx, f.Group(otherNet, plain, stage.Nobody, 30))
		closedCount := func() int {
			s := clients.Stats()
			return s.Outcomes[fleet.ClosedByBroker] + s.Outcomes[fleet.Reset]
		}
		Eventually(func() int { return clients.UpCount() + closedCount() }).WithContext(ctx).WithTimeout(timeout).
			Should(Equal(30), "clients from 10.1.0.10 that were either admitted or closed by the broker")

		By("only the limited address loses connections")
		Expect(clients.UpCount()).To(And(BeNumerically(">=", rate), BeNumerically("<", 30)),
			"clients admitted from 10.1.0.10 at a connection_creation_rate of %d (30 in all)", rate)
		Expect(checkRate(rate, windows*rate, admissionTimes(clients))).To(Succeed())
		f.expectClosed(ctx, "per_ip_rate", closedCount())
		f.expectCounts(ctx, connectionCounts{total: 30 + clients.UpCount(), ssl: 0})
		stage.AllUp(unlimitedClients)
		f.expectBlockedTime(ctx, plain, BeZero(), "although an address's rate should never block it")
		report.Attach(report.Figure{
			Name:  "admitted of 30 simultaneous clients",
			Value: float64(clients.UpCount()),
			Note:  "10 per second, two quota windows",
		})

		By("deleting the quota admits all clients")
		f.SetIPRate(ctx, "10.1.0.10", -1) // A negative rate removes the quota.
		Eventually(func() error {
			lateClients := f.NewFleet()
			Expect(lateClients.Add(ctx, fleet.Plan{Groups: []fleet.Group{tooFast}})).To(Succeed())
			defer disconnectAll(fleet.FIN, lateClients)
			return lateClients.FirstError()
		}).WithContext(ctx).WithTimeout(timeout).Should(Succeed(), "30 simultaneous clients from 10.1.0.10")
		monitor.finish(ctx, "")

		By("disconnecting all clients")
		disconnectAll(fleet.FIN, clients, unlimitedClients)
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(time.Minute)))
})

// openedConnections returns how many connections the broker has accepted on a listener. For Apache Kafka, it returns
// the kernel's count of opened connections instead.
func (f *fixture) openedConnections(ctx context.Context, listener string) uint64 {
	GinkgoHelper()
	port := f.Port(ctx, listener)
	if stage.Target().IsKafka() {
		return port.Gauge.Opened
	}
	return f.Port(ctx, listener).Broker.Accepted
}

// limitIPRate sets the connection_creation_rate of an address, and waits until the broker has applied it.
func (f *fixture) limitIPRate(ctx context.Context, address string, rate int) {
	GinkgoHelper()
	f.SetIPRate(ctx, address, float64(rate))
	f.waitUntilApplied(ctx, "connection_creation_rate", address+":"+strconv.Itoa(rate))
}

// timeline returns the events that the broker recorded for a client's connection, by event name. If a name occurs more
// than once, only its last event is kept.
func (f *fixture) timeline(
	ctx context.Context, r fleet.Record,
) map[string]protocol.DescribeConnectionTimelineResponseEvent {
	GinkgoHelper()
	address := r.Local.Addr().String()
	req := protocol.NewPtrDescribeConnectionTimelineRequest()
	req.AddressFilter = &address
	req.ClientPort = int32(r.Local.Port())
	req.Most = 1 // return at most one connection
	resp, ok := f.Ask(ctx, req).(*protocol.DescribeConnectionTimelineResponse)
	Expect(ok).To(BeTrue(), "whether the response is a DescribeConnectionTimeline response")
	Expect(resp.ErrorCode).To(BeZero(),
		"error code of DescribeConnectionTimeline for %v (message %q)", r.Local, errorText(resp.ErrorMessage))
	Expect(resp.Connections).To(HaveLen(1), "connections that DescribeConnectionTimeline returns for %v", r.Local)
	events := map[string]protocol.DescribeConnectionTimelineResponseEvent{}
	for _, e := range resp.Connections[0].Events {
		events[e.Name] = e
	}
	return events
}
