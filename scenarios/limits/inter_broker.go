package limits

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("The inter-broker listener", Label("limits"), func() {
	It("is exempt from max.ssl.connections, counts toward it, and evicts other connections", stage.Needs(stage.MaxSSL), Label(kip.TLSLimit), func(ctx SpecContext) {
		f := newFixtureWithListeners(ctx, []string{plain + "://:9092", ssl + "://:9093", saslSSL + "://:9095"},
			"inter.broker.listener.name=SSL", "max.ssl.connections=3")
		monitor := f.monitorLimit(ctx, 3, saslSSL)

		By("clients fill the limit, and inter-broker connections evict them")
		clients := f.Connect(ctx, f.Group(clientNet, saslSSL, "alice", 3))
		brokers := f.Connect(ctx, f.Group(otherNet, ssl, "bob", 4))
		expectConnected(ctx, clients, 0)
		stage.AllUp(brokers)
		f.expectCounts(ctx, connectionCounts{total: 4, ssl: 4})
		f.expectClosed(ctx, "evicted_max_ssl_connections", 3)

		By("a client waits until the count is below the limit")
		waitingClient := f.connectOneInBackground(ctx, clientNet, saslSSL, "bob")
		f.expectAcceptorBlocked(ctx, saslSSL)
		disconnect(brokers, 1, fleet.FIN)
		f.expectCounts(ctx, connectionCounts{total: 3, ssl: 3})
		expectWaiting(ctx, waitingClient, 1)
		disconnect(brokers, 1, fleet.FIN)
		expectConnected(ctx, waitingClient, 1)
		f.expectCounts(ctx, connectionCounts{total: 3, ssl: 3})
		monitor.finish(ctx, "clients")

		By("disconnecting all clients")
		disconnectAll(fleet.FIN, brokers, waitingClient)
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(2*time.Minute)))

	It("is admitted beyond max.connections, which evicts other connections", Label("kafka", kip.TLSLimit), func(ctx SpecContext) {
		f := newFixture(ctx, "max.connections=20", "listener.name.internal.max.connections=1000")
		adminCount := int(f.adminConnections(ctx))
		monitor := f.monitorLimit(ctx, 20, plain, ssl, saslPlain, saslSSL)

		By("clients fill the limit")
		clients := f.Connect(ctx, f.Group(clientNet, plain, stage.Nobody, 20-adminCount))
		f.expectCounts(ctx, connectionCounts{total: 20 - adminCount, ssl: 0})

		By("five inter-broker connections evict clients")
		brokers := f.Connect(ctx, f.Group(otherNet, internal, stage.Nobody, 5))
		// The five inter-broker connections leave 15 of the 20 slots.
		Eventually(clients.UpCount).WithContext(ctx).WithTimeout(timeout).
			Should(BeNumerically("<=", 15-adminCount), describeConnected(clients))
		f.expectCountsMatch(ctx, clients, brokers)
		stage.AllUp(brokers)
		// The margin of 3 is the number of network threads, which evict independently of each other.
		Expect(clients.UpCount()).To(BeNumerically(">", 15-adminCount-3),
			"clients of PLAINTEXT that were not evicted (each network thread evicts one at a time)")
		monitor.finish(ctx, "clients")

		By("disconnecting all clients")
		disconnectAll(fleet.FIN, clients, brokers)
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(2*time.Minute)))
})
