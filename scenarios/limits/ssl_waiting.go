package limits

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("max.ssl.connections", Label("limits"), stage.Needs(stage.MaxSSL), func() {
	It("makes the next TLS client wait until another disconnects, while plaintext clients are served", Label(kip.TLSLimit), func(ctx SpecContext) {
		f := newFixture(ctx, "max.ssl.connections=2")
		monitor := f.monitorLimit(ctx, 2, ssl, saslSSL)

		By("two TLS clients fill the limit, and a third waits")
		connected := f.Connect(ctx, f.Group(clientNet, ssl, "alice", 2))
		waitingClient := f.connectOneInBackground(ctx, clientNet, ssl, "bob")
		f.expectAcceptorBlocked(ctx, ssl)

		By("plaintext clients are served meanwhile")
		for range 3 {
			plainClients := f.Connect(ctx, f.Group(clientNet, plain, stage.Nobody, 20),
				f.Group(otherNet, saslPlain, "alice", 20))
			disconnectAll(fleet.FIN, plainClients)
		}
		expectWaiting(ctx, waitingClient, 1)
		f.expectCounts(ctx, connectionCounts{total: 2, ssl: 2})

		By("one TLS client disconnects, and the third is admitted")
		disconnect(connected, 1, fleet.FIN)
		expectConnected(ctx, waitingClient, 1)
		Expect(waitingClient.Records()[0].TLS).To(BeNumerically(">", 0),
			"time until the third client's TLS handshake was done (0 means never)")
		monitor.finish(ctx, "")

		By("disconnecting all clients")
		disconnectAll(fleet.FIN, waitingClient, connected)
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(2*time.Minute)))
})
