package limits

import (
	"context"
	"fmt"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("AcceptorBlockedPercent", Label("limits"), stage.Needs(stage.MaxSSL, stage.Metrics), func() {
	It("rises only for the TLS listener that waited for a slot, once the wait is over", Label(kip.TLSLimit), func(ctx SpecContext) {
		f := newFixture(ctx, "max.ssl.connections=1")
		connected := f.Connect(ctx, f.Group(clientNet, ssl, "alice", 1))

		By("a second TLS client waits for a slot, while plaintext clients come and go")
		begin := time.Now()
		waitingClient := f.connectOneInBackground(ctx, clientNet, ssl, "bob")
		f.expectWaitBegun(ctx, ssl)
		blockedAt := time.Now()
		plainClients := f.Connect(ctx, f.Group(clientNet, plain, stage.Nobody, 50),
			f.Group(clientNet, saslPlain, "alice", 10))
		disconnectAll(fleet.FIN, plainClients)
		f.expectBlockedTime(ctx, ssl, BeZero(), "before the wait is over")
		waited := time.Since(blockedAt)

		By("the first client disconnects, and the wait is added to the SSL listener's metric")
		disconnectAll(fleet.FIN, connected)
		expectConnected(ctx, waitingClient, 1)
		Expect(f.blockedNanos(ctx, ssl)).
			To(And(BeNumerically(">=", waited.Nanoseconds()), BeNumerically("<=", time.Since(begin).Nanoseconds())),
				"nanoseconds for which the acceptor of listener SSL was blocked (AcceptorBlockedPercent) by one wait")
		for _, otherListener := range []string{internal, plain, saslPlain, saslSSL} {
			f.expectBlockedTime(ctx, otherListener, BeZero(), "although only a client of SSL waited")
		}

		By("disconnecting all clients")
		disconnectAll(fleet.FIN, waitingClient)
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(time.Minute)))

	It("counts waits at broker and listener limits, but not refusals at the per-IP limit", Label(kip.TLSLimit), func(ctx SpecContext) {
		f := newFixture(ctx, "listener.name.internal.max.connections=1000")
		for _, limit := range []struct {
			key   string
			value int64 // leaves one slot for the clients
		}{
			{"max.connections", 1 + f.adminConnections(ctx)},
			{"listener.name.plaintext.max.connections", 1},
		} {
			By("a second client waits because of " + limit.key)
			f.Set(ctx, fmt.Sprintf("%s=%d", limit.key, limit.value))
			connected := f.Connect(ctx, f.Group(clientNet, plain, stage.Nobody, 1))
			blockedBefore := f.blockedNanos(ctx, plain)
			waitingClient := f.connectOneInBackground(ctx, clientNet, plain, stage.Nobody)
			f.expectWaitBegun(ctx, plain)

			By("the first client disconnects, and the wait because of " + limit.key + " is added to the metric")
			disconnectAll(fleet.FIN, connected)
			expectConnected(ctx, waitingClient, 1)
			f.expectBlockedTime(ctx, plain, BeNumerically(">", blockedBefore), "after a wait for a connection slot")

			By("disconnecting the second client, and deleting " + limit.key)
			disconnectAll(fleet.FIN, waitingClient)
			f.Unset(ctx, limit.key)
			f.expectCounts(ctx, connectionCounts{})
		}

		By("three of ten clients are refused because of max.connections.per.ip")
		f.Set(ctx, "max.connections.per.ip=7")
		group := f.Group(clientNet, ssl, "alice", 10)
		group.Source = f.Network(clientNet).At("10.1.0.10")
		clients := f.Fleet(ctx, group)
		f.expectClosed(ctx, "per_ip_limit", 3)
		f.expectBlockedTime(ctx, ssl, BeZero(), "after refusals at max.connections.per.ip")

		By("disconnecting all clients")
		disconnectAll(fleet.FIN, clients)
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(time.Minute)))
})

// expectWaitBegun waits until the listener's acceptor has asked for a slot and got none. Only then does its blocked time
// run: [fixture.expectAcceptorBlocked] can already return between the accept and that request.
func (f *fixture) expectWaitBegun(ctx context.Context, listener string) {
	GinkgoHelper()
	f.expectAcceptorBlocked(ctx, listener)
	if stage.Target().IsKafka() {
		return // it has no DescribeLimits
	}
	Eventually(func() (waiting []string) {
		listeners := f.askForLimits(ctx).Listeners
		for i := range listeners {
			if listeners[i].Held != nil {
				waiting = append(waiting, listeners[i].ListenerName)
			}
		}
		return waiting
	}).WithContext(ctx).WithTimeout(timeout).
		Should(ContainElement(listener), "listeners whose acceptor waits for a limit (DescribeLimits)")
}
