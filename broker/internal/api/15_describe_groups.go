package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// describeGroups describes classic groups and their members.
//
// Versions: 0-6.
// Needs: DESCRIBE on each GROUP.
// Differs from Kafka: with a remote engine, a member's host is empty until this broker has had a request from it.
func describeGroups() forwardHooks[*kmsg.DescribeGroupsRequest, *kmsg.DescribeGroupsResponse] {
	return forwardHooks[*kmsg.DescribeGroupsRequest, *kmsg.DescribeGroupsResponse]{
		permissions: []permission{{acl.Describe, acl.Group, "Groups"}},
		after: func(c *call, req *kmsg.DescribeGroupsRequest, resp *kmsg.DescribeGroupsResponse) {
			for i := range resp.Groups {
				g := &resp.Groups[i]
				setMemberHosts(c, g.Group, g.Members, classicMemberFields)
				g.AuthorizedOperations = c.authorizedOperations(req.IncludeAuthorizedOperations && g.ErrorCode == 0,
					acl.Group, g.Group)
			}
		},
	}
}
