package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// listGroups lists the groups.
//
// Versions: 0-5.
// Needs: DESCRIBE on CLUSTER, or else DESCRIBE on each GROUP.
// Differs from Kafka: nothing known.
func listGroups() forwardHooks[*kmsg.ListGroupsRequest, *kmsg.ListGroupsResponse] {
	return forwardHooks[*kmsg.ListGroupsRequest, *kmsg.ListGroupsResponse]{
		after: func(c *call, _ *kmsg.ListGroupsRequest, resp *kmsg.ListGroupsResponse) {
			if c.server.opts.Authorizer == nil || c.isAuthorizedQuietly(acl.Describe, acl.Cluster, acl.ClusterName) {
				return
			}
			resp.Groups = slices.DeleteFunc(resp.Groups, func(g kmsg.ListGroupsResponseGroup) bool {
				return !c.isAuthorizedQuietly(acl.Describe, acl.Group, g.Group)
			})
		},
	}
}
