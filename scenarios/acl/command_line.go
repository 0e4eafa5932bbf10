package acl

import (
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("The acls command", Label("acl"), stage.Needs(stage.Ranges), func() {
	It("takes CIDR ranges of both families in --allow-host and --deny-host", Label(kip.CIDRACLs), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Broker("super.users=User:admin"), stage.Subnet(net4, net6))
		s.CreateTopic(ctx, "orders", 1)
		// In each family, one address is allowed, one is denied, and one matches no ACL.
		v4 := connectFrom(ctx, s, net4, "alice", "10.1.7.1", "10.1.7.129", "10.1.8.1")
		v6 := connectFrom(ctx, s, net6, "alice", "fd00:1::701", "fd00:1::781", "fd00:1::801")

		s.Command(ctx, "acls", "--bootstrap-server", s.Bootstrap("SASL_PLAINTEXT"),
			"--command-config", s.Lab().Properties("SASL_PLAINTEXT", "admin"),
			"--add", "--operation", "Read", "--topic", "orders",
			"--allow-principal", "User:alice", "--allow-host", "10.1.7.0/24", "--allow-host", "fd00:1::700/120",
			"--deny-principal", "User:alice", "--deny-host", "10.1.7.128/25", "--deny-host", "fd00:1::780/121")

		// Apache Kafka can respond before its broker has applied the ACLs.
		Eventually(func() []string {
			fetch := fetchProbe("orders")
			allowed := append(v4.allowedAddresses(ctx, fetch), v6.allowedAddresses(ctx, fetch)...)
			return wrongDecisions(allowed, []string{"10.1.7.1", "fd00:1::701"})
		}).WithContext(ctx).WithTimeout(10*time.Second).Should(BeEmpty(),
			"wrong decisions on Fetch for topic orders as User:alice (ACLs: ALLOW from 10.1.7.0/24 and "+
				"fd00:1::700/120, DENY from 10.1.7.128/25 and fd00:1::780/121)")
	}, SpecTimeout(stage.Within(time.Minute)))
})
