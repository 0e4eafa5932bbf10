package accounting

import (
	"runtime"
	"sync/atomic"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("The kernel's count", Label("accounting"), func() {
	It("includes clients that disconnect before the broker accepts them, and then drops them", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24"), stage.Broker("socket.listen.backlog.size=4096"))
		s.NeedKernel(ctx)
		before := s.Port(ctx, "SSL")
		// The stage's own admin connections count too.
		adminCount := s.Own(ctx, "SSL")
		descriptors := s.BrokerFiles(ctx)

		By("clients connect and disconnect while the broker is frozen")
		thaw := s.Freeze(ctx)
		silent := s.Group("10.1.0.0/24", "SSL", stage.Nobody, stage.Scale(500))
		silent.Behaviour = fleet.Silent
		halfHello := silent
		halfHello.Behaviour = fleet.HalfHello
		clients := s.Fleet(ctx, silent, halfHello)
		Expect(clients.FirstError()).NotTo(HaveOccurred(), "connecting to the accept queue of the frozen broker")
		// Clients with an even ID reset their connections, and the others close theirs.
		for i, how := range []fleet.How{fleet.RST, fleet.FIN} {
			_, err := clients.CloseWhere(func(r fleet.Record) bool { return r.ID%2 == i }, how)
			Expect(err).NotTo(HaveOccurred())
		}

		By("the broker resumes: each connection is counted as opened and closed, and none is left")
		thaw()
		type gauges struct{ established, undecided, tls, served int64 }
		Eventually(func() gauges {
			g := s.Port(ctx, "SSL").Gauge
			return gauges{established: g.Established, undecided: g.Undecided, tls: g.TLS, served: g.Served}
		}).WithContext(ctx).WithTimeout(30*time.Second).
			Should(Equal(gauges{established: adminCount}), "the kernel's connection counts for the SSL listener")
		after := s.Port(ctx, "SSL")
		Expect(after.Gauge.Opened-before.Gauge.Opened).
			To(BeEquivalentTo(clients.Stats().Connected), "connections to SSL that the kernel counted as opened")
		Expect(after.Gauge.Closed-before.Gauge.Closed).
			To(BeEquivalentTo(clients.Stats().Connected), "connections to SSL that the kernel counted as closed")
		Eventually(func() int { return len(s.Connections(ctx)) }).WithContext(ctx).WithTimeout(30*time.Second).
			Should(BeZero(), "listed connections")
		Eventually(s.BrokerFiles).WithArguments(ctx).WithContext(ctx).WithTimeout(30*time.Second).
			Should(BeNumerically("<=", descriptors),
				"the broker's file descriptors, compared with before the clients connected")
		Expect(s.Reconcile(ctx)).To(stage.BeExplained())
	}, SpecTimeout(stage.Within(time.Minute)))

	It("shows the accept queue's high-water mark and its overflows", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24"), stage.Broker("socket.listen.backlog.size=20"))
		s.NeedKernel(ctx)

		By("100 clients overflow the accept queue of a frozen broker")
		thaw := s.Freeze(ctx)
		g := s.Group("10.1.0.0/24", "PLAINTEXT", stage.Nobody, 100)
		clients := s.NewFleet()
		var allAdded atomic.Bool
		go func() {
			defer GinkgoRecover()
			defer allAdded.Store(true)
			Expect(clients.Add(ctx, fleet.Plan{Groups: []fleet.Group{g}})).To(Succeed())
		}()
		Eventually(func() int { return clients.Stats().Begun }).WithContext(ctx).WithTimeout(20*time.Second).
			Should(Equal(100), "clients that have begun to connect")
		Eventually(func() int64 { return s.Listener(ctx, "PLAINTEXT").Queue }).
			WithContext(ctx).WithTimeout(20*time.Second).
			Should(And(BeNumerically(">", 20), BeNumerically("<=", 21+runtime.NumCPU())),
				"connections in the accept queue of PLAINTEXT (its backlog of 20 plus one, and up to one more per CPU)")
		Eventually(func() int64 { return s.Listener(ctx, "PLAINTEXT").Drops }).
			WithContext(ctx).WithTimeout(20*time.Second).
			Should(BeNumerically(">", 0), "connection attempts that the listening socket of PLAINTEXT dropped")

		By("the broker resumes and serves them all, and the overflows are counted")
		thaw()
		Eventually(allAdded.Load).WithContext(ctx).WithTimeout(time.Minute).
			Should(BeTrue(), "whether all 100 clients have finished connecting")
		stage.AllUp(clients)
		port := s.Port(ctx, "PLAINTEXT")
		Expect(port.Backlog).To(BeEquivalentTo(20), "backlog that the kernel reports for PLAINTEXT")
		Expect(port.AcceptQueue).To(BeZero(), "connections left in the accept queue of PLAINTEXT")
		Expect(port.Overflows).To(BeNumerically(">", 0), "overflows of the accept queue of PLAINTEXT")
		report.Attach(report.Figure{
			Name:  "dropped because the accept queue was full",
			Value: float64(port.Overflows),
			Note:  "each client retries",
		})
		Expect(s.Reconcile(ctx)).To(stage.BeExplained())
	}, SpecTimeout(stage.Within(2*time.Minute)))
})
