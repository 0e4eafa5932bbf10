package listing

import (
	"context"
	"slices"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("Clients that are re-created for each request", Label("listing"), func() {
	It("are counted exactly at 100 per second, with their lifetime and TIME_WAIT sockets", Label(stage.Long), func(ctx SpecContext) {
		const network, duration = "10.1.0.0/16", 5 * time.Second
		s := stage.New(ctx, stage.Subnet(network), stage.Broker("socket.listen.backlog.size=4096"))
		s.NeedKernel(ctx)
		adminClient := s.Group(network, "SASL_PLAINTEXT", "alice", 1)
		adminClient.ClientID = "reconciler"
		adminClient.Software = "adminclient"
		before := s.Port(ctx, "SASL_PLAINTEXT")
		Expect(before.Broker).NotTo(BeNil())

		By("clients connect, authenticate and disconnect, for five seconds")
		shortLived := s.NewFleet()
		begin := time.Now()
		churnCtx, stop := context.WithTimeout(ctx, duration)
		defer stop()
		Expect(shortLived.Churn(churnCtx, fleet.Churn{
			Plan: fleet.Plan{Rate: float64(stage.Scale(100)), Groups: []fleet.Group{adminClient}},
			Hold: time.Nanosecond, How: []fleet.How{fleet.FIN}, Seed: uint64(GinkgoRandomSeed()),
		})).To(Succeed())
		took := time.Since(begin)
		Eventually(shortLived.UpCount).WithContext(ctx).WithTimeout(20 * time.Second).Should(BeZero())
		Eventually(s.Connections).WithContext(ctx).WithTimeout(20 * time.Second).Should(BeEmpty())

		By("the kernel and the broker count each connection")
		var lifetimes []time.Duration
		for _, r := range shortLived.Records() {
			Expect(r.Err()).NotTo(HaveOccurred())
			lifetimes = append(lifetimes, r.Ended.Sub(r.Started))
		}
		slices.Sort(lifetimes)
		Eventually(func() uint64 { return s.Port(ctx, "SASL_PLAINTEXT").Gauge.Closed - before.Gauge.Closed }).
			WithContext(ctx).WithTimeout(20*time.Second).
			Should(BeNumerically(">=", len(lifetimes)), "closed, as the kernel counts")
		after := s.Port(ctx, "SASL_PLAINTEXT")
		opened, closed := after.Gauge.Opened-before.Gauge.Opened, after.Gauge.Closed-before.Gauge.Closed
		Expect(after.Broker).NotTo(BeNil())
		Expect(opened).To(BeEquivalentTo(len(lifetimes)), "opened, as the kernel counts")
		Expect(closed).To(BeEquivalentTo(len(lifetimes)), "closed, as the kernel counts")
		if stage.Checks("the broker's count of accepted connections", stage.History) {
			Expect(after.Broker.Accepted-before.Broker.Accepted).
				To(BeEquivalentTo(len(lifetimes)), "accepted by the broker")
		}
		Expect(len(lifetimes)).To(BeNumerically(">", stage.Scale(100)))

		By("the TIME_WAIT sockets are on the clients' side")
		brokerTimeWait, clientTimeWait := s.TimeWait(ctx, network, "SASL_PLAINTEXT")
		Expect(brokerTimeWait).To(BeZero(), "the clients closed first")
		Expect(clientTimeWait).To(BeNumerically(">", len(lifetimes)/2), "none expires within a minute")

		report.Attach(report.Figure{Name: "opens", Value: suitekit.Round(float64(opened) / took.Seconds()), Unit: "/s"})
		report.Attach(report.Figure{
			Name:  "median lifetime",
			Value: milliseconds(lifetimes[len(lifetimes)/2]),
			Unit:  "ms",
			Note:  "from the client's SYN to its FIN",
		})
		report.Attach(report.Figure{Name: "TIME_WAIT at the broker", Value: float64(brokerTimeWait)})
		report.Attach(report.Figure{
			Name: "TIME_WAIT at the clients", Value: float64(clientTimeWait), Note: "of " + network,
		})
	}, SpecTimeout(stage.Within(time.Minute)))
})
