package limits

import (
	"fmt"
	"time"

	. "github.com/onsi/ginkgo/v2"

	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("Two limits that are full", Label("limits"), stage.Needs(stage.MaxSSL), func() {
	It("keep a TLS client waiting when a plaintext one leaves, until a TLS one does", Label(kip.TLSLimit), func(ctx SpecContext) {
		f := newFixture(ctx, "listener.name.internal.max.connections=1000")
		f.Set(ctx, fmt.Sprintf("max.connections=%d", 5+f.adminConnections(ctx)), "max.ssl.connections=2")
		monitor := f.monitorLimit(ctx, 2, ssl, saslSSL)

		By("clients fill both limits, and one more TLS client waits")
		tlsClients := f.Connect(ctx, f.Group(clientNet, ssl, "alice", 2))
		plainClients := f.Connect(ctx, f.Group(clientNet, plain, stage.Nobody, 3))
		waitingTLS := f.connectOneInBackground(ctx, otherNet, saslSSL, "bob")
		f.expectAcceptorBlocked(ctx, saslSSL)
		f.expectCounts(ctx, connectionCounts{total: 5, ssl: 2})

		By("a plaintext client disconnects, and only a plaintext client can take its slot")
		disconnect(plainClients, 1, fleet.FIN)
		f.expectCounts(ctx, connectionCounts{total: 4, ssl: 2})
		// max.connections now has a free slot for a plaintext client, but max.ssl.connections has none for the waiting
		// TLS client.
		replacement := f.Connect(ctx, f.Group(otherNet, plain, stage.Nobody, 1))
		expectWaiting(ctx, waitingTLS, 1)

		By("the same holds for a plaintext client that is already waiting")
		waitingPlain := f.connectOneInBackground(ctx, otherNet, plain, stage.Nobody)
		f.expectAcceptorBlocked(ctx, plain)
		disconnect(replacement, 1, fleet.FIN)
		expectConnected(ctx, waitingPlain, 1)
		expectWaiting(ctx, waitingTLS, 1)

		By("a TLS client disconnects, and the waiting TLS client is admitted")
		disconnect(tlsClients, 1, fleet.FIN)
		expectConnected(ctx, waitingTLS, 1)
		f.expectCounts(ctx, connectionCounts{total: 5, ssl: 2})
		monitor.finish(ctx, "TLS")

		By("disconnecting all clients")
		disconnectAll(fleet.FIN, tlsClients, plainClients, waitingTLS, waitingPlain)
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(time.Minute)))
})

var _ = Describe("max.ssl.connections", Label("limits"), stage.Needs(stage.MaxSSL), func() {
	It("reserves no slots: plaintext clients can use all of max.connections", Label(kip.TLSLimit), func(ctx SpecContext) {
		f := newFixture(ctx, "listener.name.internal.max.connections=1000")
		f.Set(ctx, fmt.Sprintf("max.connections=%d", 10+f.adminConnections(ctx)), "max.ssl.connections=5")

		By("plaintext clients take all ten slots, and the first TLS client waits")
		plainClients := f.Connect(ctx, f.Group(clientNet, plain, stage.Nobody, 10))
		waitingTLS := f.connectOneInBackground(ctx, otherNet, ssl, "bob")
		f.expectAcceptorBlocked(ctx, ssl)
		f.expectCounts(ctx, connectionCounts{total: 10, ssl: 0})

		By("a plaintext client disconnects, and the TLS client is admitted")
		disconnect(plainClients, 1, fleet.FIN)
		expectConnected(ctx, waitingTLS, 1)

		By("disconnecting all clients")
		disconnectAll(fleet.FIN, plainClients, waitingTLS)
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(time.Minute)))
})
