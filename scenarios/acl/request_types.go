package acl

import (
	"reflect"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"

	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("For topics, groups, transactional IDs and the cluster", Label("acl"), func() {
	It("an ALLOW admits only its exact hosts, and a DENY for them overrides an ALLOW for all hosts", Label(kip.CIDRACLs), func(ctx SpecContext) {
		checkRequests(ctx, "*", []string{"10.1.7.0", "10.1.7.255"})
	}, SpecTimeout(stage.Within(time.Minute)))

	It("an ALLOW admits only its CIDR range, and a DENY for it overrides an ALLOW for a wider range", stage.Needs(stage.Ranges), Label(kip.CIDRACLs), func(ctx SpecContext) {
		checkRequests(ctx, "10.1.0.0/16", []string{"10.1.7.0/24"}, consumerHeartbeatProbe("g", "orders"))
	}, SpecTimeout(stage.Within(time.Minute)))
})

// checkRequests starts a broker and sends each kind of request from four addresses. It checks that an ALLOW for
// narrowHosts admits only the addresses that they match, that a DENY for narrowHosts overrides an ALLOW for wideHost,
// and that a super user is exempt. wideHost must match all four addresses, and narrowHosts must match only 10.1.7.0 and
// 10.1.7.255.
func checkRequests(ctx SpecContext, wideHost string, narrowHosts []string, extraProbes ...probe) {
	s := stage.New(ctx, stage.Authorizer(), stage.Broker("super.users=User:admin"), stage.Subnet(net4))
	s.CreateTopic(ctx, "orders", 1)
	inside, outside := []string{"10.1.7.0", "10.1.7.255"}, []string{"10.1.6.255", "10.1.8.0"}
	alice := connectFrom(ctx, s, net4, "alice", append(inside, outside...)...)
	admin := connectFrom(ctx, s, net4, "admin", inside...)
	// grant creates ACLs for all operations on each resource that the probes use. permission is the start of the rule
	// text, such as "allow alice".
	grant := func(permission string, hosts ...string) {
		for _, host := range hosts {
			var rules []string
			for _, resource := range []string{"Topic:orders", "Topic:new*", "Group:g", "TransactionalId:t*", "Cluster"} {
				rules = append(rules, permission+" ALL "+resource+" from "+host)
			}
			s.Grant(ctx, rules...)
		}
	}
	probes := append(allProbes(), heartbeatProbe("g"), offsetFetchProbe("g"), metadataProbe("new-1", true))
	probes = append(probes, extraProbes...)
	var table decisionTable
	defer table.attach()
	check := func(description string, want []string) {
		for _, p := range probes {
			requestType := reflect.TypeOf(p.request).Elem().Name()
			table.check(ctx, description+", "+requestType, alice, p, want...)
		}
	}

	narrow := strings.Join(narrowHosts, " and ")
	By("an ALLOW from " + narrow)
	grant("allow alice", narrowHosts...)
	check("ALLOW", inside)

	By("a DENY from " + narrow + " inside an ALLOW from " + wideHost)
	s.RevokeAll(ctx)
	grant("allow alice", wideHost)
	grant("deny *", narrowHosts...)
	check("DENY inside a wider ALLOW", outside)

	By("a super user is allowed despite the DENY")
	for _, p := range probes {
		admin.expectAllowed(ctx, "DENY for all users from "+narrow, p, inside...)
	}
}
