package limits

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("AcceptorBlockedPercent", Label("limits"), stage.Needs(stage.MaxSSL, stage.Metrics), func() {
	It("rises only for the TLS listener that waited for a slot, once the wait is over", func(ctx SpecContext) {
		f := newFixture(ctx, "max.ssl.connections=1")
		connected := f.Connect(ctx, f.Group(clientNet, ssl, "alice", 1))

		By("a second TLS client waits for a slot, while plaintext clients come and go")
		begin := time.Now()
		waitingClient := f.connectOneInBackground(ctx, clientNet, ssl, "bob")
		f.expectAcceptorBlocked(ctx, ssl)
		blockedAt := time.Now()
		plainClients := f.Connect(ctx, f.Group(clientNet, plain, stage.Nobody, 50),
			f.Group(clientNet, saslPlain, "alice", 10))
		disconnectAll(fleet.FIN, plainClients)
		Expect(f.blockedNanos(ctx, ssl)).To(BeZero(), "it still waits")
		waited := time.Since(blockedAt)

		By("the first client disconnects, and the wait is added to the SSL listener's metric")
		disconnectAll(fleet.FIN, connected)
		expectConnected(ctx, waitingClient, 1)
		Expect(f.blockedNanos(ctx, ssl)).
			To(And(BeNumerically(">=", waited.Nanoseconds()), BeNumerically("<=", time.Since(begin).Nanoseconds())))
		for _, otherListener := range []string{internal, plain, saslPlain, saslSSL} {
			Expect(f.blockedNanos(ctx, otherListener)).To(BeZero(), otherListener)
		}

		By("disconnecting all clients")
		disconnectAll(fleet.FIN, waitingClient)
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(time.Minute)))
})
