package listing

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("The list of connections", Label("listing"), func() {
	It("shows 5,000 sockets that never finish a handshake until they idle out, while others are served", Label(stage.Long), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/16", "10.2.0.0/24"),
			stage.Broker("connections.max.idle.ms=8000", "socket.listen.backlog.size=4096"))
		steady := s.Group("10.2.0.0/24", "SSL", "alice", 20)
		steady.Behaviour = fleet.Metadata
		steady.Every = 100 * time.Millisecond
		steadyClients := s.Fleet(ctx, steady)
		stage.AllUp(steadyClients)
		baseline := steadyClients.Latencies()[fleet.RequestLatency]

		By("sockets that never finish a handshake are listed, and new clients are still served")
		silent := s.Group("10.1.0.0/16", "SSL", stage.Nobody, stage.Scale(2500))
		silent.Behaviour = fleet.Silent
		silent.Principal = principalBeforeHandshake()
		halfHello := s.Group("10.1.0.0/16", "SSL", stage.Nobody, stage.Scale(2500))
		halfHello.Behaviour = fleet.HalfHello
		halfHello.Principal = principalBeforeHandshake()
		hostile := s.Fleet(ctx, silent, halfHello)
		Expect(hostile.FirstError()).NotTo(HaveOccurred())
		Eventually(func() []string {
			return differences(append(hostile.Up(), steadyClients.Up()...), s.Connections(ctx))
		}).
			WithContext(ctx).WithTimeout(30*time.Second).
			Should(BeEmpty(), "differences between the list and the silent and steady clients")
		report.Attach(report.Figure{Name: "listed at once", Value: float64(hostile.UpCount())})
		Expect(s.Reconcile(ctx)).To(stage.BeExplained())
		lateClients := s.Fleet(ctx, s.Group("10.2.0.0/24", "SSL", "bob", 20))
		Expect(lateClients.FirstError()).NotTo(HaveOccurred(), "new clients of SSL, while the silent sockets are open")

		By("the idle timeout closes them, and the steady clients stay")
		Eventually(hostile.UpCount).WithContext(ctx).WithTimeout(60*time.Second).
			Should(BeZero(), "silent sockets that are still connected with connections.max.idle.ms=8000")
		stage.AllUp(steadyClients)
		report.Attach(report.Figure{Name: "silent sockets", Value: float64(hostile.Stats().Connected)})
		report.Attach(report.Figure{
			Name: "other clients' request p99 before", Value: suitekit.P99Millis(baseline), Unit: "ms",
		})
		report.Attach(report.Figure{
			Name:  "other clients' request p99 overall",
			Value: suitekit.P99Millis(steadyClients.Latencies()[fleet.RequestLatency]),
			Unit:  "ms",
		})
		for _, r := range hostile.Records() {
			Expect(r.Outcome).To(BeElementOf(fleet.ClosedByBroker, fleet.Reset),
				"outcome of %s", suitekit.DescribeClient(&r))
		}
		expectClosed(ctx, s, "idle", BeNumerically(">=", hostile.Stats().Connected))
		Eventually(func() int { return len(s.Connections(ctx)) }).WithContext(ctx).WithTimeout(30*time.Second).
			Should(BeNumerically("<=", 40), "listed connections (at most the 20 steady and the 20 late clients remain)")
	}, SpecTimeout(stage.Within(3*time.Minute)))
})
