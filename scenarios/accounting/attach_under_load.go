package accounting

import (
	"context"
	"net/netip"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/observe/kernel"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("The kernel's count", Label("accounting"), func() {
	It("includes both existing and new connections when it starts under load", Label(stage.NoTarget), func(ctx SpecContext) {
		stage.Alone() // This spec needs no lab, only the checks for leaks.
		stage.Need(ctx, kernel.Seeding)
		server := stage.Listen(ctx, "[::]:0")
		silentGroup := func(clientCount int, host, sources string) fleet.Group {
			return fleet.Group{
				Count: clientCount, Target: netip.AddrPortFrom(netip.MustParseAddr(host), server.Port()),
				Protocol:  fleet.Plaintext,
				Behaviour: fleet.Silent, Source: fleet.Loopback(netip.MustParsePrefix(sources)),
			}
		}
		existing := stage.NewFleet(ctx, silentGroup(stage.Scale(300), "127.0.0.1", "127.1.0.0/24"),
			silentGroup(stage.Scale(200), "::1", "::1/128"))
		stage.AllUp(existing)

		By("starting a churn of short connections")
		churning := stage.NewFleet(ctx)
		churnCtx, stop := context.WithCancel(ctx)
		waitForChurn := suitekit.ChurnInBackground(churnCtx, churning, fleet.Churn{
			Plan: fleet.Plan{
				Rate: 200, Groups: []fleet.Group{
					silentGroup(1, "127.0.0.1", "127.2.0.0/24"), silentGroup(1, "::1", "::1/128"),
				},
			},
			Hold: 100 * time.Millisecond, How: []fleet.How{fleet.FIN, fleet.RST}, Seed: uint64(GinkgoRandomSeed()),
		})
		Eventually(func() int { return churning.Stats().Connected }).WithContext(ctx).WithTimeout(20*time.Second).
			Should(BeNumerically(">", 20), "short connections opened so far")

		By("attaching the counter during the churn")
		begin := time.Now()
		counter := stage.Attach(ctx, server)
		attachTime := time.Since(begin)
		connectedAtAttach := churning.Stats().Connected
		Eventually(func() int { return churning.Stats().Connected }).WithContext(ctx).WithTimeout(20*time.Second).
			Should(BeNumerically(">", connectedAtAttach+20),
				"short connections opened so far (%d when the counter was attached)", connectedAtAttach)
		stop()
		waitForChurn()

		By("after the churn, the count equals the existing connections")
		Eventually(churning.UpCount).WithContext(ctx).WithTimeout(20*time.Second).Should(BeZero(),
			"short connections that are still open")
		clientCount := existing.Stats().Up
		Eventually(server.Held).WithContext(ctx).WithTimeout(20*time.Second).Should(Equal(clientCount),
			"connections that the server has open")
		Eventually(func() int64 { return counter.Port(ctx, server).Established }).
			WithContext(ctx).WithTimeout(20*time.Second).Should(BeEquivalentTo(clientCount),
			"established connections in the kernel's count")
		port := counter.Port(ctx, server)
		report.Attach(report.Figure{Name: "time to attach", Value: float64(attachTime.Milliseconds()), Unit: "ms"})
		report.Attach(report.Figure{Name: "connections that existed before attaching", Value: float64(port.Seeded)})
		report.Attach(report.Figure{
			Name: "connections lost while attaching", Value: float64(clientCount) - float64(port.Established),
		})
		Expect(port.Seeded).
			To(BeNumerically(">=", clientCount), "connections that the counter found when it was attached")
		Expect(port.Seeded+port.Opened-port.Closed).To(BeEquivalentTo(clientCount),
			"connections found when attaching (%d) plus those opened (%d) minus those closed (%d)",
			port.Seeded, port.Opened, port.Closed)
		Expect(counter.Sockets(ctx, server)).To(HaveLen(clientCount), "sockets in the kernel's list")
		Expect(counter.Report(ctx).Lost).To(BeEmpty(), "events that the kernel's count missed, per cause")

		By("closing the existing connections brings the count to zero")
		_, err := existing.CloseWhere(nil, fleet.FIN)
		Expect(err).NotTo(HaveOccurred())
		Eventually(func() int64 { return counter.Port(ctx, server).Established }).
			WithContext(ctx).WithTimeout(20*time.Second).Should(BeZero(),
			"established connections in the kernel's count")
	}, SpecTimeout(stage.Within(2*time.Minute)))
})
