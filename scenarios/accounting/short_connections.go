package accounting

import (
	"context"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("The kernel's count", Label("accounting"), func() {
	It("includes every connection that is closed as soon as it opens", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/16", "fd00:1::/64"), stage.Broker("socket.listen.backlog.size=4096"))
		s.NeedKernel(ctx)
		before := s.Port(ctx, "PLAINTEXT").Gauge
		// The stage's own admin connections count too.
		adminCount := s.Own(ctx, "PLAINTEXT")

		By("clients connect and disconnect immediately, for four seconds")
		silent := s.Group("10.1.0.0/16", "PLAINTEXT", stage.Nobody, 1)
		silent.Behaviour = fleet.Silent
		requesting := s.Group("fd00:1::/64", "PLAINTEXT", stage.Nobody, 1)
		clients := s.NewFleet()
		churnCtx, stop := context.WithTimeout(ctx, 4*time.Second)
		defer stop()
		Expect(clients.Churn(churnCtx, fleet.Churn{
			Plan: fleet.Plan{Rate: float64(stage.Scale(800)), Groups: []fleet.Group{silent, requesting}},
			Hold: time.Nanosecond, How: []fleet.How{fleet.RST, fleet.FIN}, Seed: uint64(GinkgoRandomSeed()),
		})).To(Succeed())
		Eventually(clients.UpCount).WithContext(ctx).WithTimeout(20*time.Second).Should(BeZero(),
			"clients that are still connected")
		stats := clients.Stats()
		report.Attach(report.Figure{Name: "connections", Value: float64(stats.Connected)})
		Expect(stats.Connected).To(BeNumerically(">", stage.Scale(100)), "connections that the clients opened")

		By("the kernel counts each as opened and closed")
		Eventually(func() int64 { return s.Port(ctx, "PLAINTEXT").Gauge.Established }).
			WithContext(ctx).WithTimeout(30*time.Second).Should(Equal(adminCount),
			"established connections to PLAINTEXT in the kernel's count, with only admin connections left")
		after := s.Port(ctx, "PLAINTEXT")
		Expect(after.Gauge.Opened-before.Opened).To(BeEquivalentTo(stats.Connected),
			"connections to PLAINTEXT that the kernel counted as opened (with %d accept queue overflows)",
			after.Overflows)
		Expect(after.Gauge.Closed-before.Closed).
			To(BeEquivalentTo(stats.Connected), "connections to PLAINTEXT that the kernel counted as closed")
		Expect(s.Kernel(ctx).Lost).To(BeEmpty(), "events that the kernel's count missed, per cause")
	}, SpecTimeout(stage.Within(2*time.Minute)))

	It("matches the broker's after resets from one address, half of them in the TLS handshake", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24"), stage.Broker("socket.listen.backlog.size=4096"))
		s.NeedKernel(ctx)

		By("clients connect and reset, for three seconds")
		fullHandshake := s.Group("10.1.0.0/24", "SSL", "alice", 1)
		fullHandshake.Source = s.Network("10.1.0.0/24").At("10.1.0.99")
		halfHello := fullHandshake
		halfHello.Behaviour = fleet.HalfHello
		clients := s.NewFleet()
		churnCtx, stop := context.WithTimeout(ctx, 3*time.Second)
		defer stop()
		Expect(clients.Churn(churnCtx, fleet.Churn{
			Plan: fleet.Plan{Rate: float64(stage.Scale(350)), Groups: []fleet.Group{fullHandshake, halfHello}},
			Hold: time.Nanosecond, How: []fleet.How{fleet.RST}, Seed: uint64(GinkgoRandomSeed()),
		})).To(Succeed())
		Eventually(clients.UpCount).WithContext(ctx).WithTimeout(20*time.Second).Should(BeZero(),
			"clients that are still connected")
		connected := clients.Stats().Connected
		Expect(connected).To(BeNumerically(">", 0), "connections that the clients opened")
		report.Attach(report.Figure{Name: "connections", Value: float64(connected)})

		By("the kernel's and the broker's counts agree")
		Eventually(func() int { return len(s.Connections(ctx)) }).WithContext(ctx).WithTimeout(30*time.Second).
			Should(BeZero(), "listed connections")
		Eventually(func() int64 { return s.Port(ctx, "SSL").Gauge.Established }).
			WithContext(ctx).WithTimeout(30*time.Second).Should(BeZero(),
			"established connections to SSL in the kernel's count")
		port := s.Port(ctx, "SSL")
		Expect(port.Gauge.Opened).To(BeEquivalentTo(connected), "connections to SSL that the kernel counted as opened")
		Expect(port.Gauge.Closed).To(BeEquivalentTo(connected), "connections to SSL that the kernel counted as closed")
		Expect(port.Broker).NotTo(BeNil(), "the broker's own counts for SSL in DescribeKernel")
		Expect(port.Broker.Accepted).To(BeNumerically("<=", connected),
			"connections to SSL that the broker accepted (some are gone before that)")
		Expect(port.Broker.Closed).To(Equal(port.Broker.Accepted),
			"connections to SSL that the broker closed, compared with those that it accepted")
		Expect([]int64{port.Broker.Listed, port.Broker.Handshaking, port.Broker.Held, port.Broker.Queued}).
			To(Equal([]int64{0, 0, 0, 0}), "the broker's listed, handshaking, held and queued connections to SSL")
		Expect(s.Reconcile(ctx)).To(stage.BeExplained())
	}, SpecTimeout(stage.Within(2*time.Minute)))
})
