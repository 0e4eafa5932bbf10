package acl

import (
	"fmt"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/kafkaversion/kip"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("Fifty ACLs for single hosts", Label("acl"), stage.Needs(stage.Ranges), func() {
	It("can be replaced by one CIDR ACL with the same decisions inside and outside the range", Label(kip.CIDRACLs), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Subnet(net4))
		s.CreateTopic(ctx, "orders", 1)
		var hostRules, inside []string
		for i := range 50 {
			inside = append(inside, fmt.Sprintf("10.1.7.%d", 65+i))
			hostRules = append(hostRules, "allow alice READ Topic:orders from "+inside[i])
		}
		const rangeRule = "allow alice READ Topic:orders from 10.1.7.64/26"
		outside := []string{"10.1.7.63", "10.1.7.128", "10.1.6.65"}
		alice := connectFrom(ctx, s, net4, "alice", append(inside, outside...)...)
		bob := connectFrom(ctx, s, net4, "bob", inside...)
		probes := supportedProbes(fetchProbe("orders"), produceProbe("orders"), describeTopicProbe("orders"),
			createTopicProbe("orders"), joinGroupProbe("g"), idempotenceProbe(), listConnectionsProbe())
		allDecisions := func() []map[string]int16 {
			GinkgoHelper()
			var decisions []map[string]int16
			for _, p := range probes {
				decisions = append(decisions, alice.errorCodes(ctx, p), bob.errorCodes(ctx, p))
			}
			return decisions
		}

		By("recording the decisions with fifty ACLs")
		s.Grant(ctx, hostRules...)
		before := allDecisions()
		Expect(alice.allowedAddresses(ctx, fetchProbe("orders"))).To(Equal(inside))

		By("replacing them with one CIDR ACL changes no decision")
		s.Grant(ctx, rangeRule)
		s.Revoke(ctx, hostRules...)
		Expect(allDecisions()).To(Equal(before))
		Expect(alice.allowedAddresses(ctx, fetchProbe("orders"))).To(Equal(inside))
		reportDecisionCount(2*len(probes)*(len(alice.addresses)+len(bob.addresses)),
			"every request from every address, before and after")
	}, SpecTimeout(stage.Within(time.Minute)))
})
