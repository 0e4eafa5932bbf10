package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// joinGroup joins a classic group and waits for the other members.
//
// Versions: 0-9.
// Needs: READ on GROUP.
// Differs from Kafka: nothing known.
func joinGroup() forwardHooks[*kmsg.JoinGroupRequest, *kmsg.JoinGroupResponse] {
	return forwardHooks[*kmsg.JoinGroupRequest, *kmsg.JoinGroupResponse]{
		permissions: []permission{{acl.Read, acl.Group, "Group"}},
		after: func(c *call, req *kmsg.JoinGroupRequest, resp *kmsg.JoinGroupResponse) {
			c.recordMemberHost(resp.ErrorCode, req.Group, resp.MemberID)
		},
	}
}
