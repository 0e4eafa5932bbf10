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
	It("is shared by the SSL and SASL_SSL listeners", Label(kip.TLSLimit), func(ctx SpecContext) {
		f := newFixture(ctx, "max.ssl.connections=4")
		monitor := f.monitorLimit(ctx, 4, ssl, saslSSL)

		By("two clients on each listener fill the limit, and one more waits on each")
		sslClients := f.Connect(ctx, f.Group(clientNet, ssl, "alice", 2))
		saslClients := f.Connect(ctx, f.Group(clientNet, saslSSL, "bob", 2))
		waitingSSL := f.connectOneInBackground(ctx, otherNet, ssl, "bob")
		waitingSASL := f.connectOneInBackground(ctx, otherNet, saslSSL, "alice")
		f.expectAcceptorBlocked(ctx, ssl)
		f.expectAcceptorBlocked(ctx, saslSSL)
		f.expectCounts(ctx, connectionCounts{total: 4, ssl: 4})
		Expect(f.Reconcile(ctx)).To(stage.BeExplained())

		By("a client of either listener disconnects, and a waiting one is admitted")
		disconnect(sslClients, 1, fleet.FIN)
		const admitted = "waiting TLS clients that were admitted after %s disconnected"
		newlyAdmitted := func() int { return waitingSSL.UpCount() + waitingSASL.UpCount() }
		Eventually(newlyAdmitted).WithContext(ctx).WithTimeout(timeout).Should(Equal(1), admitted, "one client")
		f.expectCounts(ctx, connectionCounts{total: 4, ssl: 4})
		Expect(newlyAdmitted()).To(Equal(1), admitted, "one client")
		disconnect(saslClients, 1, fleet.RST)
		Eventually(newlyAdmitted).WithContext(ctx).WithTimeout(timeout).Should(Equal(2), admitted, "two clients")
		f.expectCounts(ctx, connectionCounts{total: 4, ssl: 4})
		monitor.finish(ctx, "")

		By("disconnecting all clients")
		disconnectAll(fleet.FIN, sslClients, saslClients, waitingSSL, waitingSASL)
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(2*time.Minute)))
})
