package accounting

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("Every gauge of the kernel's count", Label("accounting"), func() {
	It("returns to zero however clients disconnect, and closed equals opened", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24", "fd00:1::/64"), stage.Broker("connections.max.idle.ms=3000",
			"socket.listen.backlog.size=4096"))
		s.NeedKernel(ctx)

		By("connecting clients of every kind to every listener")
		users := map[string]string{
			"PLAINTEXT": stage.Nobody, "SSL": "alice", "SASL_PLAINTEXT": "bob", "SASL_SSL": "alice",
		}
		var groups []fleet.Group
		for listener, user := range users {
			for _, prefix := range []string{"10.1.0.0/24", "fd00:1::/64"} {
				groups = append(groups, s.Group(prefix, listener, user, stage.Scale(30)))
				silent := s.Group(prefix, listener, user, 4)
				silent.Behaviour = fleet.Silent
				halfHello := silent
				halfHello.Behaviour = fleet.HalfHello
				groups = append(groups, silent, halfHello)
			}
		}
		clients := s.Fleet(ctx, groups...)
		connected := clients.Stats().Connected

		By("a quarter of the clients close their connections, and a quarter reset them")
		// Of every four clients, the first closes its connection and the second resets it.
		for i, how := range []fleet.How{fleet.FIN, fleet.RST} {
			_, err := clients.CloseWhere(func(r fleet.Record) bool { return r.ID%4 == i }, how)
			Expect(err).NotTo(HaveOccurred())
		}

		By("the broker closes the rest at the idle timeout")
		Eventually(clients.UpCount).WithContext(ctx).WithTimeout(40*time.Second).Should(BeZero(),
			"clients that are still connected, with connections.max.idle.ms=3000")

		By("the gauges count only the stage's admin connections")
		type gauges struct{ established, tls, plaintext, undecided, unknown, served, servedTLS int64 }
		for listener := range users {
			adminCount := s.Own(ctx, listener) // the stage's own admin connections
			Eventually(func() gauges {
				g := s.Port(ctx, listener).Gauge
				return gauges{
					established: g.Established, tls: g.TLS, plaintext: g.Plaintext, undecided: g.Undecided,
					unknown: g.Unknown, served: g.Served, servedTLS: g.ServedTLS,
				}
			}).WithContext(ctx).WithTimeout(40*time.Second).
				Should(Equal(gauges{established: adminCount, plaintext: adminCount, served: adminCount}),
					"the kernel's connection counts for the %s listener", listener)
		}

		By("the kernel counted every client as closed, and missed no event")
		kernel := s.Kernel(ctx)
		adminCount := kernel.Group.Established
		Expect(kernel.Group.Opened-kernel.Group.Closed).To(BeEquivalentTo(adminCount),
			"opened (%d) minus closed (%d) connections on all listeners, compared with the established ones",
			kernel.Group.Opened, kernel.Group.Closed)
		Expect(kernel.Group.Closed).
			To(BeNumerically(">=", connected), "connections that the kernel counted as closed on all listeners")
		Expect(s.KernelByClient(ctx)).To(BeEmpty(), "established connections per client address in the kernel's count")
		Expect(kernel.Lost).To(BeEmpty(), "events that the kernel's count missed, per cause")
	}, SpecTimeout(stage.Within(3*time.Minute)))
})
