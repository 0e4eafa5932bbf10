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
		Expect(before.Broker).NotTo(BeNil(), "the broker's own counts for listener SASL_PLAINTEXT")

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
		Eventually(shortLived.UpCount).WithContext(ctx).WithTimeout(20*time.Second).
			Should(BeZero(), "short-lived clients that are still connected")
		Eventually(listedIDs).WithContext(ctx).WithArguments(ctx, s).WithTimeout(20*time.Second).
			Should(BeEmpty(), "connections that are still listed")

		By("the kernel and the broker count each connection")
		var lifetimes []time.Duration
		for _, r := range shortLived.Records() {
			Expect(r.Err()).NotTo(HaveOccurred(), "client %d of %s", r.Index, r.Group)
			lifetimes = append(lifetimes, r.Ended.Sub(r.Started))
		}
		slices.Sort(lifetimes)
		Eventually(func() uint64 { return s.Port(ctx, "SASL_PLAINTEXT").Gauge.Closed - before.Gauge.Closed }).
			WithContext(ctx).WithTimeout(20*time.Second).
			Should(BeNumerically(">=", len(lifetimes)), "connections closed on SASL_PLAINTEXT (kernel's count)")
		after := s.Port(ctx, "SASL_PLAINTEXT")
		opened, closed := after.Gauge.Opened-before.Gauge.Opened, after.Gauge.Closed-before.Gauge.Closed
		Expect(after.Broker).NotTo(BeNil(), "the broker's own counts for listener SASL_PLAINTEXT")
		Expect(opened).To(BeEquivalentTo(len(lifetimes)), "connections opened on SASL_PLAINTEXT (kernel's count)")
		Expect(closed).To(BeEquivalentTo(len(lifetimes)), "connections closed on SASL_PLAINTEXT (kernel's count)")
		if stage.Checks("the broker's count of accepted connections", stage.History) {
			Expect(after.Broker.Accepted-before.Broker.Accepted).
				To(BeEquivalentTo(len(lifetimes)), "connections accepted on SASL_PLAINTEXT (broker's count)")
		}
		Expect(len(lifetimes)).To(BeNumerically(">", stage.Scale(100)), "clients that connected in %v", duration)

		By("the TIME_WAIT sockets are on the clients' side")
		brokerTimeWait, clientTimeWait := s.TimeWait(ctx, network, "SASL_PLAINTEXT")
		Expect(brokerTimeWait).To(BeZero(), "TIME_WAIT sockets on the broker's side, although the clients closed first")
		Expect(clientTimeWait).To(BeNumerically(">", len(lifetimes)/2),
			"TIME_WAIT sockets on the clients' side, which last for a minute")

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
