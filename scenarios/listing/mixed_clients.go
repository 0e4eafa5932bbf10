package listing

import (
	"context"
	"fmt"
	"strconv"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// subnets returns four IPv4 and four IPv6 client subnets.
func subnets() []string {
	return []string{
		"10.1.0.0/24", "10.2.0.0/24", "10.3.0.0/16", "192.168.77.0/28",
		"fd00:1::/64", "fd00:2::/64", "fd00:3::/96", "2001:db8:4::/48",
	}
}

// mixedGroups returns groups with about clientCount clients in total, spread evenly over all [subnets]. About two
// thirds of the clients use TLS (SSL or SASL_SSL). It also creates the SCRAM users carol and dave on the broker.
func mixedGroups(ctx context.Context, s *stage.Stage, clientCount int) []fleet.Group {
	s.Scram(ctx, "carol", fleet.ScramSHA256)
	s.Scram(ctx, "dave", fleet.ScramSHA512)
	var groups []fleet.Group
	// add appends a group. Each group gets a software version of its own, and a software name that ends in the first
	// three letters of its protocol.
	add := func(prefix, listener, user, mechanism string, count int) {
		g := s.Group(prefix, listener, user, count)
		g.Mechanism = mechanism
		g.ClientID = "client-of-" + user
		g.Software = fmt.Sprintf("suite-%s", g.Protocol[:3])
		g.SoftwareVersion = "1." + strconv.Itoa(len(groups))
		groups = append(groups, g)
	}
	// Even at a small scale, each subnet needs 12 clients so that none of its groups is empty.
	clientCount = max(clientCount, 12*len(subnets()))
	twelfth := clientCount / len(subnets()) / 12
	for i, prefix := range subnets() {
		remainder := clientCount/len(subnets()) - 12*twelfth
		add(prefix, "SSL", "alice", "", 2*twelfth+remainder)
		add(prefix, "SSL", "bob", "", 2*twelfth)
		add(prefix, "SSL", stage.Nobody, "", twelfth)
		add(prefix, "SASL_SSL", []string{"alice", "bob"}[i%2], fleet.Plain, 2*twelfth)
		add(prefix, "SASL_SSL", "carol", fleet.ScramSHA256, twelfth)
		add(prefix, "SASL_PLAINTEXT", "bob", fleet.Plain, twelfth)
		add(prefix, "SASL_PLAINTEXT", "dave", fleet.ScramSHA512, twelfth)
		add(prefix, "PLAINTEXT", stage.Nobody, "", 2*twelfth)
	}
	return groups
}

var _ = Describe("The list of connections", Label("listing"), func() {
	It("matches the records of 3,000 clients of all protocols and the kernel's count", Label(stage.Demo, kip.Listing), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet(subnets()...), stage.Broker("socket.listen.backlog.size=4096"))
		clients := s.Fleet(ctx, mixedGroups(ctx, s, stage.Scale(3000))...)
		stage.AllUp(clients)
		records := clients.Up()
		overTLS := filterRecords(records, func(r *fleet.Record) bool { return r.Protocol.TLS() })
		report.Attach(report.Figure{
			Name: "clients connected", Value: float64(len(records)),
			Note: fmt.Sprintf("clients; %d over TLS, from %d IPv4 and IPv6 subnets", len(overTLS), len(subnets())),
		})

		By("comparing the list with the clients' records")
		begin := time.Now()
		rows := s.Connections(ctx)
		report.Attach(report.Figure{
			Name:  "listed",
			Value: float64(len(rows)),
			Note:  fmt.Sprintf("broker; in %d ms", time.Since(begin).Milliseconds()),
		})
		Expect(differences(records, rows)).To(BeEmpty(), "differences between the list and the connected clients")
		if !s.KernelExact(ctx) {
			// The remaining steps need exact kernel counts. KernelExact has noted in the report that they were not
			// checked.
			return
		}

		By("comparing the kernel's count for each address")
		byClient := s.KernelByClient(ctx)
		var counted int64
		for _, n := range byClient {
			counted += n
		}
		report.Attach(report.Figure{
			Name:  "counted",
			Value: float64(counted),
			Note:  fmt.Sprintf("kernel, exact; compared for each of %d addresses", len(byClient)),
		})
		Expect(countDifferences(records, byClient)).To(BeEmpty(),
			"differences between the kernel's counts and the connected clients")
		Expect(s.Reconcile(ctx)).To(stage.BeExplained())

		By("comparing the kernel's count of TLS and plaintext connections for each listener")
		for _, port := range s.Kernel(ctx).Ports {
			onListener := filterRecords(records, func(r *fleet.Record) bool { return r.Listener == port.ListenerName })
			if len(onListener) == 0 {
				continue
			}
			matching, mismatched := port.Gauge.Plaintext, port.Gauge.TLS
			if onListener[0].Protocol.TLS() {
				matching, mismatched = port.Gauge.TLS, port.Gauge.Plaintext
			}
			// Own is the number of the stage's own admin connections.
			Expect(matching-s.Own(ctx, port.ListenerName)).
				To(BeEquivalentTo(len(onListener)),
					"connections of %s whose first bytes the kernel recognizes as the listener's protocol",
					port.ListenerName)
			Expect(mismatched).To(BeZero(),
				"connections of %s whose first bytes the kernel recognizes as the wrong protocol", port.ListenerName)
		}
	}, SpecTimeout(stage.Within(3*time.Minute)))
})
