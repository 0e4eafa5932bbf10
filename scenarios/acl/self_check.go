package acl

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// allProbes returns probes that together cover topics, groups, transactional IDs and the cluster.
func allProbes() []probe {
	return supportedProbes(
		fetchProbe("orders"), produceProbe("orders"), describeTopicProbe("orders"), joinGroupProbe("g"),
		describeGroupProbe("g"), idempotenceProbe(), transactionProbe("t"), listConnectionsProbe(),
		createTopicProbe("new"),
	)
}

// collectCheckFailures runs [decisionTable.check] and returns its failure messages instead of failing the spec.
func collectCheckFailures(ctx SpecContext, alice *userClients, p probe, want ...string) []string {
	return InterceptGomegaFailures(func() { new(decisionTable).check(ctx, "a wrong expectation", alice, p, want...) })
}

var _ = Describe("This suite", Label("acl"), func() {
	It("detects a broker that allows every request", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet(net4)) // This broker has no authorizer, so it allows every request.
		s.CreateTopic(ctx, "orders", 1)
		alice := connectFrom(ctx, s, net4, "alice", "10.1.7.0", "10.1.8.0")
		for _, p := range allProbes() {
			Expect(collectCheckFailures(ctx, alice, p, "10.1.7.0")).To(ContainElement(ContainSubstring("10.1.8.0")),
				"failures of the suite's check that only 10.1.7.0 may send %s, without an authorizer", p.name)
		}
	}, SpecTimeout(stage.Within(time.Minute)))

	It("detects a broker that denies every request, one that ignores addresses, and a wrong expectation", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Subnet(net4))
		s.CreateTopic(ctx, "orders", 1)
		alice := connectFrom(ctx, s, net4, "alice", "10.1.7.0", "10.1.8.0")

		By("without ACLs, every check that expects an allowed address fails")
		for _, p := range allProbes() {
			Expect(collectCheckFailures(ctx, alice, p, "10.1.7.0")).
				NotTo(BeEmpty(), "failures of the suite's check that 10.1.7.0 may send %s", p.name)
		}

		By("with ACLs, only the correct expectation passes")
		s.Grant(ctx, "allow alice READ Topic:orders from 10.1.7.0", "allow alice WRITE Topic:orders")
		for _, wrong := range [][]string{{"10.1.7.0", "10.1.8.0"}, {}, {"10.1.8.0"}} {
			Expect(collectCheckFailures(ctx, alice, fetchProbe("orders"), wrong...)).NotTo(BeEmpty(),
				"failures of the suite's check with the wrong expectation that exactly %v may fetch", wrong)
		}
		Expect(collectCheckFailures(ctx, alice, produceProbe("orders"), "10.1.7.0")).
			NotTo(BeEmpty(), "failures of the suite's check that only 10.1.7.0 may produce, although every address may")
		Expect(collectCheckFailures(ctx, alice, fetchProbe("orders"), "10.1.7.0")).
			To(BeEmpty(), "failures of the suite's check with the correct expectation that only 10.1.7.0 may fetch")
	}, SpecTimeout(stage.Within(time.Minute)))
})
