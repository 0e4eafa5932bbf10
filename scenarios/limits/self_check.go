package limits

import (
	"fmt"
	"strconv"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A broker that admits one connection too many", Label("limits"), func() {
	It("is caught by the kernel's high-water mark, for each limit", func(ctx SpecContext) {
		const monitoredLimit = 20
		f := newFixture(ctx, "listener.name.internal.max.connections=1000")

		for _, limit := range []struct {
			key        string
			listeners  []string
			groups     []fleet.Group
			adminCount int // the stage's admin connections, which count toward this limit too
		}{
			{
				"max.ssl.connections",
				[]string{ssl, saslSSL},
				[]fleet.Group{f.Group(clientNet, ssl, stage.Nobody, 30), f.Group(otherNet, saslSSL, "alice", 30)},
				0,
			},
			{
				"listener.name.sasl_plaintext.max.connections",
				[]string{saslPlain},
				[]fleet.Group{f.Group(clientNet, saslPlain, "bob", 60)},
				0,
			},
			{
				"max.connections",
				[]string{plain, ssl, saslPlain, saslSSL},
				[]fleet.Group{f.Group(clientNet, plain, stage.Nobody, 30), f.Group(otherNet, saslSSL, "alice", 30)},
				int(f.adminConnections(ctx)),
			},
		} {
			if limit.key == "max.ssl.connections" && !stage.Checks(limit.key, stage.MaxSSL) {
				continue
			}
			for _, slots := range []int{monitoredLimit, monitoredLimit + 1} {
				By(fmt.Sprintf("%s admits %d connections, and the monitor allows %d", limit.key, slots, monitoredLimit))
				f.Set(ctx, limit.key+"="+strconv.Itoa(slots+limit.adminCount))
				monitor := f.monitorLimit(ctx, monitoredLimit, limit.listeners...)
				clients := f.connectInBackground(ctx, fleet.Plan{Groups: limit.groups})
				expectConnected(ctx, clients, slots)
				disconnect(clients, 5, fleet.RST)
				expectConnected(ctx, clients, slots)

				if slots == monitoredLimit {
					Expect(monitor.allViolations(ctx)).To(BeEmpty(), "violations that the monitor found")
				} else {
					Expect(monitor.allViolations(ctx)).
						To(ContainElement(fmt.Sprintf("served: the kernel saw %d at one instant over a limit of %d",
							monitoredLimit+1, monitoredLimit)), "violations that the monitor found")
				}

				By("disconnecting all clients, and deleting " + limit.key)
				monitor.stopSampling()
				monitor.witness.Close()
				Expect(clients.Close()).To(Succeed(), "closing of the connected and the waiting clients")
				f.Unset(ctx, limit.key)
				f.expectNoClientsLeft(ctx)
			}
		}
	}, SpecTimeout(stage.Within(2*time.Minute)))
})
