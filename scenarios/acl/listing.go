package acl

import (
	"slices"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// supportedProbes removes the ListClientConnections probes if the target does not have that request, and notes the
// omission in the report. It may modify the slice that it is given.
func supportedProbes(probes ...probe) []probe {
	return slices.DeleteFunc(probes, func(p probe) bool {
		_, isListing := p.request.(*protocol.ListClientConnectionsRequest)
		return isListing && !stage.Checks("ListClientConnections", stage.Listing)
	})
}

// listConnectionsProbe returns a probe that sends ListClientConnections (KIP-1329). The request needs DESCRIBE on the
// cluster.
func listConnectionsProbe() probe {
	return newProbe("ListClientConnections", suitekit.Implemented().ListRequest(),
		func(r *protocol.ListClientConnectionsResponse) int16 { return r.ErrorCode })
}

var _ = Describe("Listing connections", Label("acl"), func() {
	It("needs DESCRIBE on the cluster from the client's address; others get CLUSTER_AUTHORIZATION_FAILED (31) and an empty list", stage.Needs(stage.Listing), Label(kip.Listing), func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Subnet(net4))
		alice := connectFrom(ctx, s, net4, "alice", "10.1.7.0", "10.1.8.0")
		bothAddresses := []string{"10.1.7.0", "10.1.8.0"}

		var table decisionTable
		defer table.attach()
		for _, test := range []struct {
			name  string
			rules []string
			want  []string
		}{
			{"nothing", nil, nil},
			{"DESCRIBE", []string{"allow alice DESCRIBE Cluster"}, bothAddresses},
			{"DESCRIBE for one host", []string{"allow alice DESCRIBE Cluster from 10.1.7.0"}, []string{"10.1.7.0"}},
			{"ALTER implies it", []string{"allow alice ALTER Cluster from 10.1.8.0"}, []string{"10.1.8.0"}},
			{"ALL", []string{"allow alice ALL Cluster"}, bothAddresses},
			{
				"DENY DESCRIBE overrides ALTER",
				[]string{"allow alice ALTER Cluster", "deny alice DESCRIBE Cluster from 10.1.7.0"},
				[]string{"10.1.8.0"},
			},
			{
				"DENY ALTER leaves DESCRIBE",
				[]string{"allow alice DESCRIBE Cluster", "deny alice ALTER Cluster"},
				bothAddresses,
			},
			{"CREATE does not imply it", []string{"allow alice CREATE Cluster"}, nil},
			{"DESCRIBE for another principal", []string{"allow bob DESCRIBE Cluster"}, nil},
		} {
			byACLs(test.rules...)
			if test.rules != nil {
				s.Grant(ctx, test.rules...)
			}
			table.check(ctx, test.name, alice, listConnectionsProbe(), test.want...)
			for id, address := range alice.addresses {
				resp, err := alice.fleet.Call(ctx, id, listConnectionsProbe().request)
				Expect(err).NotTo(HaveOccurred())
				list := resp.(*protocol.ListClientConnectionsResponse)
				if list.ErrorCode != 0 {
					Expect(list.ErrorCode).To(BeEquivalentTo(kerr.ClusterAuthorizationFailed.Code),
						"error code of ListClientConnections from %s (CLUSTER_AUTHORIZATION_FAILED expected)", address)
					Expect(list.Connections).
						To(BeEmpty(), "connections in the denied ListClientConnections from %s", address)
					continue
				}
				Expect(len(list.Connections)).
					To(BeNumerically(">=", 2), "connections in the allowed ListClientConnections from %s", address)
			}
			s.RevokeAll(ctx)
		}
	}, SpecTimeout(stage.Within(time.Minute)))

	It("is allowed for a super user from any address despite DENY ACLs, like every other request", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Authorizer(), stage.Broker("super.users=User:admin; User:carol"),
			stage.Subnet(net4))
		s.CreateTopic(ctx, "orders", 1)
		s.Grant(ctx, "deny * ALL Topic:*", "deny admin ALL Topic:orders", "deny * ALL Cluster", "deny * ALL Group:*",
			"deny * ALL TransactionalId:*",
			"allow alice ALL Topic:orders")
		admin := connectFrom(ctx, s, net4, "admin", "10.1.7.0", "10.1.8.0")
		alice := connectFrom(ctx, s, net4, "alice", "10.1.7.0", "10.1.8.0")

		for _, p := range allProbes() {
			admin.expectAllowed(ctx, "DENY for all users, but admin is a super user", p, admin.addresses...)
			alice.expectAllowed(ctx, "DENY for all users, and ALLOW on topic orders for alice", p)
		}
	}, SpecTimeout(stage.Within(time.Minute)))
})
