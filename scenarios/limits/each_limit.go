package limits

import (
	"context"
	"fmt"
	"strconv"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("Each limit", Label("limits"), func() {
	It("that is set to N admits exactly N connections", Label(kip.TLSLimit), func(ctx SpecContext) {
		const maxConnections = 7
		f := newFixture(ctx, "listener.name.internal.max.connections=1000",
			"listener.name.internal.max.connection.creation.rate=1000", "quota.window.num=2")
		groupFrom := func(addr, listener, user string, count int) fleet.Group {
			group := f.Group(clientNet, listener, user, count)
			group.Source = f.Network(clientNet).At(addr)
			return group
		}

		for _, limit := range []struct {
			key, listener, user string
			value               string
			// closes is true if the broker closes a connection over this limit, and false if it makes the connection
			// wait.
			closes bool
		}{
			{
				key:      "max.connections",
				listener: saslPlain,
				user:     "alice",
				value:    strconv.Itoa(maxConnections + int(f.adminConnections(ctx))),
			},
			{key: "listener.name.plaintext.max.connections", listener: plain, value: strconv.Itoa(maxConnections)},
			{
				key:      "listener.name.sasl_ssl.max.connections",
				listener: saslSSL,
				user:     "alice",
				value:    strconv.Itoa(maxConnections),
			},
			{key: "max.ssl.connections", listener: ssl, user: "bob", value: strconv.Itoa(maxConnections)},
			{key: "max.connections.per.ip", listener: plain, value: strconv.Itoa(maxConnections), closes: true},
			{key: "max.connections.per.ip.overrides", listener: ssl, user: "alice", value: "10.1.0.10:7", closes: true},
		} {
			if limit.key == "max.ssl.connections" && !stage.Checks(limit.key, stage.MaxSSL) {
				continue
			}
			By(fmt.Sprintf("%s admits %d clients, and not one more", limit.key, maxConnections))
			f.Set(ctx, limit.key+"="+limit.value)
			f.waitUntilApplied(ctx, limit.key, limit.value)
			connected := f.Connect(ctx, groupFrom("10.1.0.10", limit.listener, limit.user, maxConnections))
			extraClient := f.connectInBackground(ctx, fleet.Plan{
				Groups: []fleet.Group{groupFrom("10.1.0.10", limit.listener, limit.user, 1)},
			})

			if limit.closes {
				Eventually(extraClient.FirstError).WithContext(ctx).WithTimeout(timeout).Should(HaveOccurred(),
					"error of the extra client of listener %s, which the broker should refuse", limit.listener)
				// The broker may count the refused connection until just after it has closed it.
				f.expectCounts(ctx, connectionCounts{total: maxConnections, ssl: countTLS(connected.Up())})
			} else {
				f.expectAcceptorBlocked(ctx, limit.listener)
				expectWaiting(ctx, extraClient, 1)
			}
			Expect(f.readCounts(ctx).total).To(Equal(maxConnections),
				"client connections that the broker counts with %s=%s", limit.key, limit.value)

			By("one client disconnects, and " + limit.key + " admits another")
			disconnect(connected, 1, fleet.FIN)
			if limit.closes {
				f.expectCounts(ctx, connectionCounts{total: maxConnections - 1, ssl: countTLS(connected.Up())})
				extraClient = f.Connect(ctx, groupFrom("10.1.0.10", limit.listener, limit.user, 1))
			} else {
				expectConnected(ctx, extraClient, 1)
			}

			By("disconnecting all clients, and deleting " + limit.key)
			disconnectAll(fleet.FIN, connected, extraClient)
			f.Unset(ctx, limit.key)
			f.expectCounts(ctx, connectionCounts{})
		}

		By("connection rates delay the excess clients")
		for key, listener := range map[string]string{
			"max.connection.creation.rate":                        saslPlain,
			"listener.name.sasl_ssl.max.connection.creation.rate": saslSSL,
		} {
			f.Set(ctx, key+"=1")
			f.waitUntilApplied(ctx, key, "1")
			blockedBefore := 0.0
			if stage.Has(stage.Metrics) {
				blockedBefore = f.blockedNanos(ctx, listener)
			}
			// Four clients are more than a rate of 1 per second allows in two quota windows, so the acceptor has to
			// wait.
			clients := f.Fleet(ctx, f.Group(otherNet, listener, "alice", 4))
			Expect(clients.FirstError()).NotTo(HaveOccurred())
			f.expectBlockedTime(ctx, listener, BeNumerically(">", blockedBefore), "with "+key+"=1")
			f.Unset(ctx, key)
			disconnectAll(fleet.FIN, clients)
		}

		By("an address's rate closes the excess connections")
		f.limitIPRate(ctx, "10.1.0.11", 1)
		clients := f.Fleet(ctx, groupFrom("10.1.0.11", plain, stage.Nobody, 4))
		Expect(clients.FirstError()).To(HaveOccurred(),
			"first error of four clients from 10.1.0.11, whose connection_creation_rate is 1")
		f.expectClosed(ctx, "per_ip_rate", BeNumerically(">", 0))

		By("disconnecting all clients")
		disconnectAll(fleet.FIN, clients)
		f.expectNoClientsLeft(ctx)
	}, SpecTimeout(stage.Within(2*time.Minute)))
})

// waitUntilApplied waits until DescribeLimits shows that the broker applies the given value of a limit. Apache Kafka
// has no such request, so there it returns immediately and relies on the stage, which waits for each change.
func (f *fixture) waitUntilApplied(ctx context.Context, key, value string) {
	GinkgoHelper()
	if stage.Target().IsKafka() {
		return
	}
	Eventually(func() []string { return f.describeLimits(ctx) }).WithContext(ctx).WithTimeout(timeout).
		Should(ContainElement(key+"="+value), "limits that the broker applies (DescribeLimits)")
}

// askForLimits returns the broker's response to DescribeLimits.
func (f *fixture) askForLimits(ctx context.Context) *protocol.DescribeLimitsResponse {
	GinkgoHelper()
	req := protocol.NewPtrDescribeLimitsRequest()
	req.AddressLimit = 1000
	resp, ok := f.Ask(ctx, req).(*protocol.DescribeLimitsResponse)
	Expect(ok).To(BeTrue(), "whether the response is a DescribeLimits response")
	Expect(resp.ErrorCode).To(BeZero(), "error code of DescribeLimits (message %q)", errorText(resp.ErrorMessage))
	return resp
}

// describeLimits returns the limits that the broker currently applies, each as key=value. The value of a limit for a
// single address has the form address:number.
func (f *fixture) describeLimits(ctx context.Context) []string {
	GinkgoHelper()
	resp := f.askForLimits(ctx)
	var limits []string
	for i := range resp.Limits {
		l := &resp.Limits[i]
		prefix := ""
		if l.ListenerName != "" {
			prefix = serverconfig.Prefix(l.ListenerName)
		}
		limits = append(limits, fmt.Sprintf("%s%s=%d", prefix, l.Name, l.Value))
	}
	for i := range resp.Addresses {
		a := &resp.Addresses[i]
		limits = append(limits, fmt.Sprintf("max.connections.per.ip.overrides=%s:%d", a.Address, a.Max),
			fmt.Sprintf("connection_creation_rate=%s:%d", a.Address, a.Rate))
	}
	return limits
}
