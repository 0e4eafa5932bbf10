package limits

import (
	"net/netip"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/kafkaversion/kip"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A listener that is added and removed while max.ssl.connections is reached", Label("limits"), stage.Needs(stage.MaxSSL), func() {
	It("keeps SslConnectionsCount exact, as SSL, then as PLAINTEXT, then as SSL again", Label(kip.TLSLimit), func(ctx SpecContext) {
		const port = 9096
		// protocols is the config without its last word, which is the protocol of the PARTNERS listener.
		protocols := "listener.security.protocol.map=INTERNAL:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,PARTNERS:"
		f := newFixtureWithListeners(ctx, standardListeners(), "max.ssl.connections=5", protocols+"SSL")
		partners := func(protocol, user string, count int) fleet.Group {
			group := f.Group(clientNet, protocol, user, count)
			group.Target = netip.AddrPortFrom(group.Target.Addr(), port)
			return group
		}
		monitor := f.monitorLimit(ctx, 5, ssl, saslSSL)
		staying := f.Connect(ctx, f.Group(otherNet, ssl, "alice", 2))

		for _, protocol := range []string{ssl, plain, ssl} {
			By("adding the listener as " + protocol)
			f.Set(ctx, protocols+protocol, "listeners="+strings.Join(standardListeners(), ",")+",PARTNERS://:9096")
			var partnerClients *fleet.Fleet
			user, partnerTLSCount := stage.Nobody, 0
			if protocol == ssl {
				user, partnerTLSCount = "bob", 3
			}
			Eventually(func() error { // Retry until the new listener accepts connections.
				partnerClients = f.NewFleet()
				Expect(partnerClients.Add(ctx, fleet.Plan{Groups: []fleet.Group{partners(protocol, user, 3)}})).
					To(Succeed())
				return partnerClients.FirstError()
			}).WithContext(ctx).WithTimeout(timeout).Should(Succeed())
			f.expectCounts(ctx, connectionCounts{total: 5, ssl: 2 + partnerTLSCount})
			var waitingClient *fleet.Fleet
			if protocol == ssl {
				waitingClient = f.connectInBackground(ctx, fleet.Plan{Groups: []fleet.Group{partners(ssl, "alice", 1)}})
				expectWaiting(ctx, waitingClient, 1)
			}

			By("removing the listener closes its connections")
			f.Unset(ctx, "listeners")
			Eventually(partnerClients.UpCount).WithContext(ctx).WithTimeout(timeout).
				Should(BeZero(), "its connections end with it")
			if waitingClient != nil {
				Eventually(func() error { return waitingClient.FirstError() }).WithContext(ctx).WithTimeout(timeout).
					Should(HaveOccurred(), "the waiting client is closed too")
			}
			f.expectCounts(ctx, connectionCounts{total: 2, ssl: 2})
			stage.AllUp(staying)
		}
		monitor.finish(ctx, "")

		By("disconnecting all clients: no slot has leaked")
		disconnectAll(fleet.FIN, staying)
		f.expectNoClientsLeft(ctx)
		f.expectAllSlotsFree(ctx, f.Group(otherNet, saslSSL, "alice", 5))
	}, SpecTimeout(stage.Within(2*time.Minute)))
})
