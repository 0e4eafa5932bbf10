package listing

import (
	"math"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A listed connection", Label("listing"), func() {
	It("is removed after connections.max.idle.ms without traffic, and a busy one stays", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24"), stage.Broker("connections.max.idle.ms=2000"))
		idle := s.Fleet(ctx,
			s.Group("10.1.0.0/24", "PLAINTEXT", stage.Nobody, 10),
			s.Group("10.1.0.0/24", "SSL", "alice", 10),
			s.Group("10.1.0.0/24", "SASL_SSL", "bob", 10),
		)
		busy := s.Group("10.1.0.0/24", "SSL", "bob", 10)
		busy.Behaviour = fleet.Metadata
		busy.Every = 200 * time.Millisecond
		busyClients := s.Fleet(ctx, busy)
		stage.AllUp(busyClients)
		Expect(idle.FirstError()).NotTo(HaveOccurred())

		By("the broker closes the idle clients")
		Eventually(func() int { return idle.Stats().Up }).WithContext(ctx).WithTimeout(30*time.Second).
			Should(BeZero(), "idle clients that are still connected with connections.max.idle.ms=2000")
		for _, r := range idle.Records() {
			Expect(r.Outcome).To(Equal(fleet.ClosedByBroker), "outcome of %s", suitekit.DescribeClient(&r))
			Expect(r.Ended.Sub(r.Started)).To(BeNumerically(">=", 2*time.Second),
				"time for which %s was connected", suitekit.DescribeClient(&r))
		}

		By("only the busy clients are still listed")
		Eventually(func() []string { return differences(busyClients.Up(), s.Connections(ctx)) }).
			WithContext(ctx).WithTimeout(20*time.Second).
			Should(BeEmpty(), "differences between the list and the busy clients")
		stage.AllUp(busyClients)
		expectClosed(ctx, s, "idle", BeNumerically(">=", 30))
	}, SpecTimeout(stage.Within(2*time.Minute)))

	It("is removed at the idle timeout when its client disappeared without a packet", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24", "fd00:1::/64"), stage.Broker("connections.max.idle.ms=3000"))
		clients := s.Fleet(ctx,
			s.Group("10.1.0.0/24", "PLAINTEXT", stage.Nobody, 10),
			s.Group("fd00:1::/64", "SSL", "alice", 10),
		)
		stage.AllUp(clients)
		records := clients.Up()

		By("the clients disappear, and are still listed")
		n, err := clients.CloseWhere(nil, fleet.Vanish)
		Expect(err).NotTo(HaveOccurred())
		Expect(n).To(Equal(20), "clients that were still connected before they disappeared")
		Expect(differences(records, s.Connections(ctx))).To(BeEmpty(),
			"differences between the list and the clients, which the broker cannot know to be gone yet")

		By("the idle timeout removes them")
		Eventually(listedIDs).WithContext(ctx).WithArguments(ctx, s).WithTimeout(30*time.Second).
			Should(BeEmpty(), "connections that are still listed with connections.max.idle.ms=3000")
		Expect(s.Reconcile(ctx)).To(stage.BeExplained())
		expectClosed(ctx, s, "idle", BeNumerically(">=", 20))
	}, SpecTimeout(stage.Within(2*time.Minute)))

	It("stays, with its age, until the idle timeout when its client's network is partitioned", Label(stage.Long), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24", "10.2.0.0/24"),
			stage.Broker("connections.max.idle.ms=6000", "socket.listen.backlog.size=4096"))
		count := stage.Scale(2000)
		if stage.Target().IsKafka() {
			// Use fewer clients, because an idle Kafka network thread expires only one connection every 300 ms.
			count = stage.Scale(100)
		}
		partitioned := s.Fleet(ctx, s.Group("10.1.0.0/24", "PLAINTEXT", stage.Nobody, count))
		stage.AllUp(partitioned)
		group := s.Group("10.2.0.0/24", "SSL", "alice", 5)
		group.Behaviour = fleet.Metadata
		group.Every = time.Second
		reachableClients := s.Fleet(ctx, group)
		records := partitioned.Up()

		By("partitioning one subnet: its clients stay listed, with their idle time")
		s.CutOff(ctx, "10.1.0.0/24")
		Expect(differences(append(records, reachableClients.Up()...), s.Connections(ctx))).To(BeEmpty(),
			"differences between the list and the partitioned and reachable clients")
		partitionedAt := time.Now()
		Eventually(func() int64 {
			rows := s.Describe(ctx, admin.DescribeFilter{Address: new("10.1.0.0/24")})
			if len(rows) == 0 {
				return 0
			}
			minIdleMillis := int64(math.MaxInt64)
			for i := range rows {
				minIdleMillis = min(minIdleMillis, rows[i].IdleMillis)
			}
			return minIdleMillis
		}).WithContext(ctx).WithTimeout(30*time.Second).Should(BeNumerically(">", 1000),
			"shortest idle time in ms of the listed connections from 10.1.0.0/24 (0 if none is listed)")

		By("the idle timeout removes them, and the other clients stay")
		Eventually(func() []string { return differences(reachableClients.Up(), s.Connections(ctx)) }).
			WithContext(ctx).WithTimeout(60*time.Second).
			Should(BeEmpty(), "differences between the list and the reachable clients")
		Expect(time.Since(partitionedAt)).To(BeNumerically(">", time.Second),
			"time from the partition until its clients were no longer listed")
		stage.AllUp(reachableClients)
		Expect(s.Reconcile(ctx)).To(stage.BeExplained())
		if s.KernelExact(ctx) && suitekit.ChecksListExtension("kernel reconcile --bootstrap-server") {
			By("brokerlab kernel reconcile explains sockets whose close is not acknowledged")
			Expect(s.Command(ctx, "kernel", "reconcile", "--bootstrap-server", "broker:9092")).
				To(ContainSubstring("CLOSING"), "output of `kernel reconcile`")
		}

		By("the broker counts the partitioned clients as idle")
		expectClosed(ctx, s, "idle", BeNumerically(">=", count))
	}, SpecTimeout(stage.Within(3*time.Minute)))
})
