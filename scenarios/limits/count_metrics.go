package limits

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("ConnectionsCount and SslConnectionsCount", Label("limits"), stage.Needs(stage.MaxSSL, stage.Metrics), func() {
	It("are exact after connects, closes, resets, failed handshakes, refusals and throttling", Label(kip.TLSLimit), func(ctx SpecContext) {
		f := newFixture(ctx, "max.connections.per.ip.overrides=10.1.200.1:1",
			"quota.window.num=2", "max.ssl.connections=1000")
		f.expectCounts(ctx, connectionCounts{})

		By("clients connect")
		tlsClients := f.Connect(ctx, f.Group(clientNet, ssl, "alice", 3), f.Group(clientNet, saslSSL, "bob", 3))
		plainClients := f.Connect(ctx, f.Group(clientNet, plain, stage.Nobody, 4),
			f.Group(clientNet, saslPlain, "bob", 2))
		f.expectCounts(ctx, connectionCounts{total: 12, ssl: 6})

		By("some clients close their connections, and some reset them")
		disconnect(tlsClients, 1, fleet.FIN)
		disconnect(plainClients, 1, fleet.FIN)
		f.expectCounts(ctx, connectionCounts{total: 10, ssl: 5})
		disconnect(tlsClients, 2, fleet.RST)
		disconnect(plainClients, 2, fleet.RST)
		f.expectCounts(ctx, connectionCounts{total: 6, ssl: 3})

		By("TLS handshakes fail on the client's side and on the broker's")
		wrongServerName := f.Group(clientNet, ssl, "alice", 5)
		wrongServerName.TLS.ServerName = "somebody.else"
		garbage := f.Group(clientNet, saslSSL, "alice", 5)
		garbage.Behaviour = fleet.Raw
		garbage.Payload = []byte("GET / HTTP/1.1\r\n\r\n")
		failing := f.Fleet(ctx, wrongServerName, garbage)
		Eventually(failing.UpCount).WithContext(ctx).WithTimeout(timeout).Should(BeZero(), describeConnected(failing))
		Eventually(f.Closed).WithArguments(ctx).WithContext(ctx).WithTimeout(timeout).Should(And(
			HaveKeyWithValue("tls_failed", 5), HaveKeyWithValue("plaintext_on_tls", 5)),
			"the broker's counts of connections per close reason")
		f.expectCounts(ctx, connectionCounts{total: 6, ssl: 3})

		By("an address reaches its limit")
		limitedGroup := f.Group(clientNet, ssl, "alice", 1)
		limitedGroup.Source = f.Network(clientNet).At("10.1.200.1")
		admittedClient := f.Connect(ctx, limitedGroup)
		f.expectCounts(ctx, connectionCounts{total: 7, ssl: 4})
		limitedGroup.Count = 3
		refused := f.Fleet(ctx, limitedGroup)
		records := refused.Records()
		Expect(records).NotTo(BeEmpty(), "further clients from 10.1.200.1 that tried to connect")
		for _, r := range records {
			Expect(r.Outcome).To(BeElementOf(fleet.ClosedByBroker, fleet.Reset),
				"outcome of %s, which is over max.connections.per.ip.overrides", suitekit.DescribeClient(&r))
		}
		f.expectClosed(ctx, "per_ip_limit", 3)
		f.expectCounts(ctx, connectionCounts{total: 7, ssl: 4})
		disconnectAll(fleet.FIN, admittedClient)
		f.expectCounts(ctx, connectionCounts{total: 6, ssl: 3})

		By("an address exceeds its rate: throttled connections are not counted")
		f.limitIPRate(ctx, "10.1.200.2", 1)
		tooFast := f.Group(clientNet, saslSSL, "bob", 8)
		tooFast.Source = f.Network(clientNet).At("10.1.200.2")
		throttled := f.connectInBackground(ctx, fleet.Plan{Groups: []fleet.Group{tooFast}})
		Eventually(func(eventually Gomega) {
			port := f.Port(ctx, saslSSL)
			current := f.readCounts(ctx)
			eventually.Expect(port.Broker.Held).To(BeNumerically(">", 0),
				"throttled connections that the acceptor of listener SASL_SSL holds")
			// Three earlier TLS clients remain, and the rate admits at most two more.
			eventually.Expect(current.ssl).To(BeNumerically("<=", 3+2),
				"SslConnectionsCount while %d connections are throttled", port.Broker.Held)
		}).WithContext(ctx).WithTimeout(timeout).WithPolling(5 * time.Millisecond).Should(Succeed())
		admittedCount := 0
		Eventually(func() int {
			stats := throttled.Stats()
			admittedCount = stats.Up
			return stats.Up + stats.Outcomes[fleet.ClosedByBroker] + stats.Outcomes[fleet.Reset]
		}).WithContext(ctx).WithTimeout(timeout).
			Should(Equal(8), "clients from 10.1.200.2 that were either admitted, or throttled and closed")
		Expect(admittedCount).To(BeNumerically("<=", 2),
			"clients admitted from 10.1.200.2 at a connection_creation_rate of 1 with two quota windows")
		f.expectClosed(ctx, "per_ip_rate", 8-admittedCount)
		f.expectCounts(ctx, connectionCounts{total: 6 + admittedCount, ssl: 3 + admittedCount})

		By("disconnecting all clients")
		disconnectAll(fleet.FIN, tlsClients, plainClients, throttled)
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(2*time.Minute)))
})
