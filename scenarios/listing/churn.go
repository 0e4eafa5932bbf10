package listing

import (
	"context"
	"fmt"
	"slices"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// snapshot holds one list of connections, with the times at which it was requested and received.
type snapshot struct {
	requested, received time.Time
	rows                []admin.ClientConnection
}

// takeSnapshot lists the broker's connections, and records when the request was sent and the response arrived.
func takeSnapshot(ctx context.Context, s *stage.Stage) snapshot {
	GinkgoHelper()
	requested := time.Now()
	rows := s.Connections(ctx)
	return snapshot{requested: requested, received: time.Now(), rows: rows}
}

// contradictions returns one message for each row of the snapshot that is invalid, is a duplicate or has no client, and
// for each client that is missing from the snapshot. It ignores differences that are explained by a client connecting
// or disconnecting during the list request. closeLag is how long the broker may take to notice a disconnect.
func (s *snapshot) contradictions(clients []fleet.Record, closeLag time.Duration) []string {
	var problems []string
	// Ports can be reused, so a client is identified by its endpoint and the time during which it was connected.
	byEndpoint := map[endpoint][]*fleet.Record{}
	for i := range clients {
		key := endpoint{clients[i].Local, clients[i].Listener}
		byEndpoint[key] = append(byEndpoint[key], &clients[i])
	}
	listed := map[endpoint]bool{}
	for i := range s.rows {
		address, err := clientAddress(&s.rows[i])
		if err != nil {
			problems = append(problems, err.Error())
			continue
		}
		rowEndpoint := endpoint{address, s.rows[i].ListenerName}
		if listed[rowEndpoint] {
			problems = append(problems, fmt.Sprintf("%v is listed twice", rowEndpoint))
		}
		listed[rowEndpoint] = true
		hadClient := slices.ContainsFunc(byEndpoint[rowEndpoint], func(c *fleet.Record) bool {
			startedBeforeResponse := c.Started.Before(s.received)
			mayStillBeListed := c.Ended.IsZero() || c.Ended.Add(closeLag).After(s.requested)
			return startedBeforeResponse && mayStillBeListed
		})
		if !hadClient {
			problems = append(problems, fmt.Sprintf("%v is listed but no client had that address then", rowEndpoint))
		}
	}
	for i := range clients {
		c := &clients[i]
		upBeforeRequest := c.Ready > 0 && c.Started.Add(c.Ready).Before(s.requested)
		upAfterResponse := c.Ended.IsZero() || c.Ended.After(s.received)
		if upBeforeRequest && upAfterResponse && !listed[endpoint{c.Local, c.Listener}] {
			problems = append(problems, fmt.Sprintf("%v (%s) was up all the time but is not listed", c.Local, c.Group))
		}
	}
	return problems
}

var _ = Describe("The list of connections", Label("listing"), func() {
	It("differs from clients and kernel only by connections in transit, at 300 new connections per second", Label(stage.Long, kip.Listing), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet(subnets()...), stage.Broker("socket.listen.backlog.size=4096"))
		steady := s.Fleet(ctx, mixedGroups(ctx, s, stage.Scale(200))...)
		stage.AllUp(steady)

		By("taking lists while other clients connect and disconnect")
		const (
			duration = 8 * time.Second
			hold     = 500 * time.Millisecond
			lag      = 5 * time.Second
		)
		churning := s.NewFleet()
		churnCtx, stop := context.WithTimeout(ctx, duration)
		defer stop()
		plan := fleet.Plan{Rate: float64(stage.Scale(300)), Groups: mixedGroups(ctx, s, 200)}
		waitForChurn := suitekit.ChurnInBackground(churnCtx, churning, fleet.Churn{
			Plan: plan, Hold: hold, How: []fleet.How{fleet.FIN, fleet.RST}, Seed: uint64(GinkgoRandomSeed()),
		})
		var snapshots []snapshot
		reconciled := 0
		for churnCtx.Err() == nil {
			snapshots = append(snapshots, takeSnapshot(ctx, s))
			Expect(s.Reconcile(ctx)).To(stage.BeExplained())
			reconciled++
		}
		waitForChurn()

		By("comparing each list with the clients' records")
		clients := append(steady.Records(), churning.Records()...)
		stats := churning.Stats()
		report.Attach(report.Figure{
			Name: "connections per second", Value: float64(stats.Connected) / duration.Seconds(),
		})
		report.Attach(report.Figure{Name: "lists compared", Value: float64(len(snapshots))})
		report.Attach(report.Figure{Name: "reconciliations with the kernel", Value: float64(reconciled)})
		Expect(stats.Connected).To(BeNumerically(">", stage.Scale(100)), "connections opened in %v of churn", duration)
		for i := range snapshots {
			Expect(snapshots[i].contradictions(clients, lag)).To(BeEmpty(),
				"differences between list %d of %d and the clients of that moment", i+1, len(snapshots))
		}

		By("after the churn, only the steady clients are listed and counted")
		Eventually(func() []string { return differences(append(steady.Up(), churning.Up()...), s.Connections(ctx)) }).
			WithContext(ctx).WithTimeout(30*time.Second).
			Should(BeEmpty(), "differences between the list and the connected clients")
		Eventually(func() int { return churning.Stats().Up }).WithContext(ctx).WithTimeout(30*time.Second).
			Should(BeZero(), "clients of the churn that are still connected")
		Eventually(func() []string { return differences(steady.Up(), s.Connections(ctx)) }).
			WithContext(ctx).WithTimeout(30*time.Second).
			Should(BeEmpty(), "differences between the list and the steady clients")
		stage.AllUp(steady)
		for _, r := range churning.Records() {
			Expect(r.Err()).NotTo(HaveOccurred(), "client %d of %s", r.Index, r.Group)
		}
		if s.KernelExact(ctx) {
			staying := steady.Up()
			Eventually(func() []string { return countDifferences(staying, s.KernelByClient(ctx)) }).
				WithContext(ctx).WithTimeout(30*time.Second).
				Should(BeEmpty(), "differences between the kernel's counts and the steady clients")
		}
		Expect(s.Reconcile(ctx)).To(stage.BeExplained())
	}, SpecTimeout(stage.Within(3*time.Minute)))
})
