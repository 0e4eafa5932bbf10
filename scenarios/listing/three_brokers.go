package listing

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// listOutput is the output of `brokerlab connections list --format json`.
type listOutput struct {
	Connections []struct {
		NodeID int
		Port   uint16 `json:"clientPort"`
	}
	Errors []struct{ NodeID int }
}

var _ = Describe("The list of connections", Label("listing"), func() {
	It("of three brokers has each connection at its broker, matches the kernel, and works with one broker down", Label(kip.Listing), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Brokers(3), stage.Subnet("10.1.0.0/24", "fd00:1::/64"),
			stage.Broker("broker.heartbeat.interval.ms=500", "broker.session.timeout.ms=3000"))
		fleets := make([]*fleet.Fleet, len(s.All()))
		for i, b := range s.All() {
			fleets[i] = s.Fleet(ctx,
				b.Group("10.1.0.0/24", "PLAINTEXT", stage.Nobody, 2+i), b.Group("10.1.0.0/24", "SSL", "alice", 3+i),
				b.Group("fd00:1::/64", "SASL_SSL", "bob", 4), b.Group("fd00:1::/64", "SASL_PLAINTEXT", "alice", 5-i))
			stage.AllUp(fleets[i])
		}

		for i, b := range s.All() {
			By("comparing the list of " + b.Name() + " with its clients and the kernel")
			clients := fleets[i].Up()
			Expect(differences(clients, b.Connections(ctx))).To(BeEmpty(),
				"differences between the list of %s and its clients", b.Name())
			if b.KernelExact(ctx) {
				Expect(countDifferences(clients, b.KernelByClient(ctx))).To(BeEmpty(),
					"differences between the kernel's counts for %s and its clients", b.Name())
			}
			Expect(b.Reconcile(ctx)).To(stage.BeExplained())
			alice, ssl := "User:alice", "SSL"
			rows := b.ListWhere(ctx, admin.ListFilter{Principal: &alice, Listener: &ssl})
			want := filterRecords(clients, func(r *fleet.Record) bool {
				return r.Principal == alice && r.Listener == ssl
			})
			Expect(listedAddresses(rows)).To(Equal(suitekit.LocalAddresses(want)),
				"client addresses that %s lists for User:alice on SSL", b.Name())
		}

		if !suitekit.ChecksBeyond(kip.Listing, "brokerlab's command, and a broker that is down") {
			return
		}

		By("listing all brokers with one command")
		command := []string{"connections", "list", "--format", "json", "--bootstrap-server", s.Bootstrap("PLAINTEXT")}
		if !stage.Has(stage.Listing) {
			command = []string{"connections", "list", "--format", "json", "--lab", s.Lab().Name()}
		}
		runList := func(wantExitCode int, args ...string) listOutput {
			GinkgoHelper()
			args = slices.Concat(command, args)
			out, stderr, code := s.TryCommand(ctx, args...)
			Expect(code).To(Equal(wantExitCode),
				"exit status of `brokerlab %s` (stderr: %q)", strings.Join(args, " "), stderr)
			var output listOutput
			Expect(json.Unmarshal([]byte(out), &output)).To(Succeed(), "output %q", out)
			return output
		}
		expectClientsOfNode := func(output listOutput, node int) {
			GinkgoHelper()
			var listedPorts []uint16
			for _, c := range output.Connections {
				if c.NodeID == node {
					listedPorts = append(listedPorts, c.Port)
				}
			}
			for _, r := range fleets[node-1].Up() {
				Expect(listedPorts).To(ContainElement(r.Local.Port()),
					"client ports that the command lists for broker %d", node)
			}
		}
		allBrokersList := runList(0)
		for node := range fleets {
			expectClientsOfNode(allBrokersList, node+1)
		}

		By("listing only broker 2")
		broker2List := runList(0, "--node", "2")
		expectClientsOfNode(broker2List, 2)
		for _, c := range broker2List.Connections {
			Expect(c.NodeID).To(Equal(2), "nodeId of a connection that `--node 2` lists")
		}

		By("with one broker down, the command lists the others and reports the failure")
		Expect(s.Broker(3).Node().Kill(ctx)).To(Succeed())
		partialList := runList(1)
		expectClientsOfNode(partialList, 1)
		expectClientsOfNode(partialList, 2)
		failedNodes := make([]int, len(partialList.Errors))
		for i, failure := range partialList.Errors {
			failedNodes[i] = failure.NodeID
		}
		Expect(failedNodes).To(Equal([]int{3}), "IDs of the brokers for which the command reports an error")
	}, SpecTimeout(stage.Within(2*time.Minute)))
})
