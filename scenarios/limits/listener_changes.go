package limits

import (
	"context"
	"net/netip"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A listener that is added and removed while max.ssl.connections is reached", Label("limits"), stage.Needs(stage.MaxSSL), func() {
	It("keeps SslConnectionsCount exact, as SSL, then as PLAINTEXT, then as SSL again", Label(kip.TLSLimit), func(ctx SpecContext) {
		const port = 9096
		f := newFixture(ctx, "max.ssl.connections=5")
		// These include the listeners that the lab adds, such as that of Kafka's controller.
		listeners := f.describedConfig(ctx, "listeners")
		protocols := f.describedConfig(ctx, "listener.security.protocol.map")
		partners := func(protocol, user string, count int) fleet.Group {
			group := f.Group(clientNet, protocol, user, count)
			group.Target = netip.AddrPortFrom(group.Target.Addr(), port)
			return group
		}
		monitor := f.monitorLimit(ctx, 5, ssl, saslSSL)
		staying := f.Connect(ctx, f.Group(otherNet, ssl, "alice", 2))

		for _, protocol := range []string{ssl, plain, ssl} {
			By("adding the listener as " + protocol)
			f.Set(ctx, "listener.security.protocol.map="+protocols+",PARTNERS:"+protocol,
				"listeners="+listeners+",PARTNERS://:9096")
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
			if canCheckMetrics("SslConnectionsCount") {
				f.expectCounts(ctx, connectionCounts{total: 5, ssl: 2 + partnerTLSCount})
			}
			var waitingClient *fleet.Fleet
			if protocol == ssl && suitekit.ChecksBeyond(kip.TLSLimit, "a waiting client whose listener is removed") {
				waitingClient = f.connectInBackground(ctx, fleet.Plan{Groups: []fleet.Group{partners(ssl, "alice", 1)}})
				expectWaiting(ctx, waitingClient, 1)
			}
			nextTLSClient := f.connectOneInBackground(ctx, otherNet, saslSSL, "bob")
			if protocol == ssl {
				By("the new listener's clients fill the limit, so the next TLS client waits")
				f.expectAcceptorBlocked(ctx, saslSSL)
				expectWaiting(ctx, nextTLSClient, 1)
			} else {
				By("the new listener's clients take no TLS slot, so the next TLS client is admitted")
				expectConnected(ctx, nextTLSClient, 1)
			}

			By("removing the listener closes its connections")
			f.Unset(ctx, "listeners")
			Eventually(partnerClients.UpCount).WithContext(ctx).WithTimeout(timeout).
				Should(BeZero(), "clients of the removed listener PARTNERS that are still connected")
			if waitingClient != nil {
				Eventually(func() error { return waitingClient.FirstError() }).WithContext(ctx).WithTimeout(timeout).
					Should(HaveOccurred(), "error of the client that waited on the removed listener PARTNERS")
			}

			By("without the listener, the next TLS client is served, and the first two stay connected")
			expectConnected(ctx, nextTLSClient, 1)
			disconnectAll(fleet.FIN, nextTLSClient)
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

// describedConfig returns the value of a broker config from DescribeConfigs.
func (f *fixture) describedConfig(ctx context.Context, key string) string {
	GinkgoHelper()
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: f.Node().Config["node.id"], ConfigNames: []string{key},
	}}
	resp, err := req.RequestWith(ctx, f.Of(nil))
	Expect(err).NotTo(HaveOccurred())
	Expect(resp.Resources).To(HaveLen(1), "resources in the DescribeConfigs response")
	configs := resp.Resources[0].Configs
	Expect(configs).To(HaveLen(1), "configs that DescribeConfigs returns for %s", key)
	Expect(configs[0].Value).NotTo(BeNil(), "value that DescribeConfigs returns for %s", key)
	return *configs[0].Value
}
