package listing

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// Steady clients and churning clients use separate subnets, so that the steady ones can be compared exactly during the
// churn.
const (
	steadyNet4, steadyNet6 = "10.1.0.0/16", "fd00:1::/64"
	churnNet4, churnNet6   = "10.2.0.0/16", "fd00:2::/64"
)

// mixedGroupsWithSilent returns groups with about clientCount clients in total, split evenly over the subnets, with at
// least ten in each subnet. Of every ten clients, two use plaintext, three mutual TLS and three SASL_SSL, and two send
// nothing.
func mixedGroupsWithSilent(s *stage.Stage, clientCount int, prefixes ...string) []fleet.Group {
	tenth := max(1, clientCount/len(prefixes)/10)
	var groups []fleet.Group
	for _, prefix := range prefixes {
		scram := s.Group(prefix, "SASL_SSL", "carol", tenth)
		scram.Mechanism = fleet.ScramSHA256
		active := []fleet.Group{
			s.Group(prefix, "PLAINTEXT", stage.Nobody, 2*tenth),
			s.Group(prefix, "SSL", "alice", 2*tenth), s.Group(prefix, "SSL", "bob", tenth),
			s.Group(prefix, "SASL_SSL", "bob", 2*tenth), scram,
		}
		for i := range active {
			active[i].Software = "mixed"
			active[i].SoftwareVersion = string(rune('1' + i)) // "1", "2" and so on
		}
		silentPlain := s.Group(prefix, "PLAINTEXT", stage.Nobody, tenth)
		silentTLS := s.Group(prefix, "SSL", stage.Nobody, tenth)
		silentPlain.Behaviour = fleet.Silent
		silentPlain.Name = "silent at " + silentPlain.Name
		silentTLS.Behaviour = fleet.Silent
		silentTLS.Name = "silent at " + silentTLS.Name
		silentTLS.Principal = principalBeforeHandshake()
		groups = append(groups, append(active, silentPlain, silentTLS)...)
	}
	return groups
}

// isChurnAddress reports whether a is in one of the subnets of the churning clients.
func isChurnAddress(a netip.Addr) bool {
	return netip.MustParsePrefix(churnNet4).Contains(a) || netip.MustParsePrefix(churnNet6).Contains(a)
}

// expectSteadyClientsMatch compares the steady clients with the listed rows, field by field, and with the kernel's
// count for each address. It ignores connections from the churn subnets. It also reconciles the broker's current list
// with the kernel's count.
func expectSteadyClientsMatch(
	ctx context.Context, s *stage.Stage, steady []fleet.Record, rows []admin.ClientConnection,
) {
	GinkgoHelper()
	rows = slices.DeleteFunc(slices.Clone(rows), func(r admin.ClientConnection) bool {
		from, _ := clientAddress(&r) // A row with an invalid address is kept, so that the comparison below reports it.
		return isChurnAddress(from.Addr())
	})
	Expect(differences(steady, rows)).To(BeEmpty(), "differences between the list and the steady clients")
	kernelCounts := s.KernelByClient(ctx)
	maps.DeleteFunc(kernelCounts, func(a netip.Addr, _ int64) bool { return isChurnAddress(a) })
	Expect(countDifferences(steady, kernelCounts)).To(BeEmpty(),
		"differences between the kernel's counts and the steady clients")
	reconciled := s.Reconcile(ctx)
	Expect(reconciled).NotTo(BeEmpty(), "listeners whose connections were compared with the kernel's count")
	Expect(reconciled).To(stage.BeExplained())
}

var _ = Describe("The list of connections", Label("listing"), func() {
	It("agrees with the records of 3,000 mixed and silent clients and with the kernel, also under churn", Label(stage.Long), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet(steadyNet4, steadyNet6, churnNet4, churnNet6),
			stage.Broker("socket.listen.backlog.size=4096"))
		s.NeedKernel(ctx)
		s.Scram(ctx, "carol", fleet.ScramSHA256)

		By("connecting the steady clients, and comparing them with the list and the kernel")
		// The timeout is long because a Kafka JVM that has just started is slow on a busy machine.
		const handshakeTimeout = 3 * time.Minute
		steady := s.NewFleetOf(handshakeTimeout)
		Expect(steady.Add(ctx, fleet.Plan{
			Groups: mixedGroupsWithSilent(s, stage.Scale(3000), steadyNet4, steadyNet6),
		})).
			To(Succeed())
		stage.AllUp(steady)
		staying := steady.Up()
		listDifferences := func() []string { return differences(staying, s.Connections(ctx)) }
		// A silent client is up before it is accepted.
		Eventually(listDifferences).WithContext(ctx).WithTimeout(30*time.Second).
			Should(BeEmpty(), "differences between the list and the steady clients")
		expectSteadyClientsMatch(ctx, s, staying, s.Connections(ctx))

		By("listing while other clients come and go")
		const (
			minLists = 10
			lag      = 10 * time.Second
		)
		churning := s.NewFleetOf(handshakeTimeout)
		minChurned := stage.Scale(500)
		// Leave out the silent groups, because a silent client cannot know when the broker has accepted it.
		groups := slices.DeleteFunc(mixedGroupsWithSilent(s, 20, churnNet4, churnNet6), func(g fleet.Group) bool {
			return g.Behaviour == fleet.Silent
		})
		churnCtx, stop := context.WithCancel(ctx)
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		running.Go(func() {
			defer GinkgoRecover()
			defer stop()
			Expect(churning.Churn(churnCtx, fleet.Churn{
				Plan: fleet.Plan{Rate: float64(stage.Scale(100)), Groups: groups},
				Hold: time.Second, How: []fleet.How{fleet.FIN, fleet.RST}, Seed: uint64(GinkgoRandomSeed()),
			})).To(Succeed())
		})
		var snapshots []snapshot
		churnRows := 0
		for churnCtx.Err() == nil && (len(snapshots) < minLists || churning.Stats().Connected < minChurned) {
			snap := takeSnapshot(ctx, s)
			snapshots = append(snapshots, snap)
			churnRows += len(snap.rows) - len(staying)
			expectSteadyClientsMatch(ctx, s, staying, snap.rows)
		}
		stop()
		running.Wait()

		By("comparing each list with the clients' records")
		clients := append(steady.Records(), churning.Records()...)
		for i := range snapshots {
			Expect(snapshots[i].contradictions(clients, lag)).To(BeEmpty(),
				"differences between list %d of %d and the clients of that moment", i+1, len(snapshots))
		}
		Expect(churnRows).To(BeNumerically(">", 0), "listed connections of clients that came and went, over all lists")

		By("after the churn, only the steady clients are listed and counted")
		Eventually(listDifferences).WithContext(ctx).WithTimeout(30*time.Second).
			Should(BeEmpty(), "differences between the list and the steady clients")
		Eventually(func() []string { return countDifferences(staying, s.KernelByClient(ctx)) }).
			WithContext(ctx).WithTimeout(30*time.Second).
			Should(BeEmpty(), "differences between the kernel's counts and the steady clients")
		stage.AllUp(steady)
		report.Attach(report.Figure{
			Name: "clients that stayed", Value: float64(len(staying)), Note: "each compared with every list",
		})
		report.Attach(report.Figure{Name: "clients that came and went", Value: float64(churning.Stats().Connected)})
		report.Attach(report.Figure{Name: "lists compared under churn", Value: float64(len(snapshots))})
	}, SpecTimeout(stage.Within(3*time.Minute)))
})
