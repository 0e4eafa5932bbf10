package acl

import (
	"fmt"
	"slices"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/observe/kip"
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
		// allDecisions returns the error code of each request, by request, user and address.
		allDecisions := func() map[string]int16 {
			GinkgoHelper()
			decisions := map[string]int16{}
			for _, p := range probes {
				for _, clients := range []*userClients{alice, bob} {
					for address, code := range clients.errorCodes(ctx, p) {
						decisions[clients.describe(p)+" from "+address] = code
					}
				}
			}
			return decisions
		}

		By("recording the decisions with fifty ACLs")
		s.Grant(ctx, hostRules...)
		before := allDecisions()
		alice.expectAllowed(ctx, "READ from each of 10.1.7.65 to 10.1.7.114", fetchProbe("orders"), inside...)

		By("replacing them with one CIDR ACL changes no decision")
		s.Grant(ctx, rangeRule)
		s.Revoke(ctx, hostRules...)
		Expect(changedCodes(before, allDecisions())).To(BeEmpty(), "error codes that the ACL %q changed", rangeRule)
		alice.expectAllowed(ctx, rangeRule, fetchProbe("orders"), inside...)
		reportDecisionCount(2*len(probes)*(len(alice.addresses)+len(bob.addresses)),
			"every request from every address, before and after")
	}, SpecTimeout(stage.Within(time.Minute)))
})

// changedCodes compares the error codes of the same requests at two times. It returns one text for each code that
// differs, sorted.
func changedCodes(before, after map[string]int16) []string {
	var changes []string
	for request, code := range before {
		if after[request] != code {
			changes = append(changes, request+": "+codeName(code)+" became "+codeName(after[request]))
		}
	}
	slices.Sort(changes)
	return changes
}
