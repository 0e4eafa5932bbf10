package limits

import (
	"strconv"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A limit that is lowered", Label("limits"), func() {
	It("closes the least recently active TLS clients but no plaintext ones, and admits again when raised", stage.Needs(stage.MaxSSL), Label(kip.TLSLimit), func(ctx SpecContext) {
		// Use one network thread, because each thread evicts its own least recently active connections, as in Kafka.
		f := newFixture(ctx, "num.network.threads=1")
		plainClients := f.Connect(ctx, f.Group(clientNet, plain, stage.Nobody, 5),
			f.Group(clientNet, saslPlain, "bob", 5))
		tlsClients := f.Connect(ctx, f.Group(clientNet, ssl, "alice", 3))

		By("the TLS clients send requests, client 1 last")
		for _, id := range []int{2, 0, 1} {
			_, err := tlsClients.Call(ctx, id, metadataRequest())
			Expect(err).NotTo(HaveOccurred())
		}

		By("lowering the limit to 1 evicts the other two")
		f.Set(ctx, "max.ssl.connections=1")
		expectConnected(ctx, tlsClients, 1)
		Expect(tlsClients.Up()[0].ID).To(Equal(1),
			"ID of the TLS client that stays connected (client 1 was active most recently)")
		f.expectClosed(ctx, "evicted_max_ssl_connections", 2)
		stage.AllUp(plainClients)

		By("a new TLS client waits")
		monitor := f.monitorLimit(ctx, 1, ssl, saslSSL)
		waitingClient := f.connectOneInBackground(ctx, otherNet, ssl, "bob")
		f.expectAcceptorBlocked(ctx, ssl)
		expectWaiting(ctx, waitingClient, 1)
		f.expectCounts(ctx, connectionCounts{total: 11, ssl: 1})
		monitor.finish(ctx, "")

		By("raising the limit admits it")
		f.Set(ctx, "max.ssl.connections=10")
		expectConnected(ctx, waitingClient, 1)
		f.expectCounts(ctx, connectionCounts{total: 12, ssl: 2})
		stage.AllUp(plainClients)

		By("disconnecting all clients")
		disconnectAll(fleet.FIN, plainClients, tlsClients, waitingClient)
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(2*time.Minute)))

	It("evicts connections if it is broker-wide, and none if it is a listener's", func(ctx SpecContext) {
		f := newFixture(ctx, "listener.name.internal.max.connections=1000")
		clients := f.Connect(ctx, f.Group(clientNet, plain, stage.Nobody, 40), f.Group(clientNet, ssl, "alice", 60))

		By("lowering the listener's limit makes new clients wait, and evicts none")
		f.Set(ctx, "listener.name.ssl.max.connections=20")
		waitingClient := f.connectOneInBackground(ctx, otherNet, ssl, "bob")
		f.expectAcceptorBlocked(ctx, ssl)
		expectWaiting(ctx, waitingClient, 1)
		stage.AllUp(clients)
		f.expectCounts(ctx, connectionCounts{total: 100, ssl: 60})

		By("deleting the listener's limit admits the waiting client, which then disconnects")
		f.Unset(ctx, "listener.name.ssl.max.connections")
		expectConnected(ctx, waitingClient, 1)
		disconnectAll(fleet.FIN, waitingClient)
		f.expectCounts(ctx, connectionCounts{total: 100, ssl: 60})

		By("lowering the broker-wide limit evicts clients")
		adminCount := int(f.adminConnections(ctx))
		f.Set(ctx, "max.connections=50")
		Eventually(clients.UpCount).WithContext(ctx).WithTimeout(timeout).
			Should(BeNumerically("<=", 50-adminCount), describeConnected(clients))
		f.expectCountsMatch(ctx, clients)
		// Slightly too many clients may be evicted. As in Kafka, several network threads can see the last excess
		// connection at the same time, and each then evicts a connection. The margin allows for three threads
		// on each of four listeners.
		Expect(clients.UpCount()).To(BeNumerically(">", 50-adminCount-4*3),
			"clients that max.connections=50 did not evict (each network thread may evict one too many)")
		f.expectClosed(ctx, "evicted_max_connections", 100-clients.UpCount())

		By("disconnecting all clients")
		disconnectAll(fleet.FIN, clients)
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(2*time.Minute)))
})

var _ = Describe("max.connections that is lowered", Label("limits"), func() {
	It("closes the least recently active clients one by one until the limit is met", Label("kafka"), func(ctx SpecContext) {
		// Use one network thread, because each thread evicts its own least recently active connections.
		f := newFixture(ctx, "num.network.threads=1", "listener.name.internal.max.connections=1000")
		clients := f.Connect(ctx, f.Group(clientNet, plain, stage.Nobody, 6))

		By("the clients send requests in a known order")
		for _, id := range []int{4, 0, 3, 5, 2, 1} {
			_, err := clients.Call(ctx, id, metadataRequest())
			Expect(err).NotTo(HaveOccurred())
		}

		By("lowering the limit to 4 clients, then to 2")
		adminCount := int(f.adminConnections(ctx))
		for _, step := range []struct {
			limit int
			stay  []int
		}{{4, []int{3, 5, 2, 1}}, {2, []int{2, 1}}} {
			f.Set(ctx, "max.connections="+strconv.Itoa(step.limit+adminCount))
			expectConnected(ctx, clients, step.limit)
			Expect(connectedIDs(clients)).To(ConsistOf(step.stay),
				"IDs of the clients that stay connected when max.connections leaves %d slots", step.limit)
		}
		f.expectClosed(ctx, "evicted_max_connections", 4)

		By("disconnecting all clients")
		f.Unset(ctx, "max.connections")
		disconnectAll(fleet.FIN, clients)
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(time.Minute)))
})

// connectedIDs returns the IDs of the clients that are up.
func connectedIDs(clients *fleet.Fleet) []int {
	var ids []int
	records := clients.Up()
	for i := range records {
		ids = append(ids, records[i].ID)
	}
	return ids
}

// metadataRequest returns a Metadata request for no topics, which has no side effects.
func metadataRequest() kmsg.Request {
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 7
	req.Topics = []kmsg.MetadataRequestTopic{}
	return req
}

// countTLS returns how many of the clients use TLS.
func countTLS(records []fleet.Record) int {
	n := 0
	for i := range records {
		if records[i].Protocol.TLS() {
			n++
		}
	}
	return n
}
