package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// heartbeat keeps a member of a classic group alive.
//
// Versions: 0-4.
// Needs: READ on GROUP.
// Differs from Kafka: nothing known.
func heartbeat() forwardHooks[*kmsg.HeartbeatRequest, *kmsg.HeartbeatResponse] {
	return forwardHooks[*kmsg.HeartbeatRequest, *kmsg.HeartbeatResponse]{
		permissions: []permission{{acl.Read, acl.Group, "Group"}},
		after: func(c *call, req *kmsg.HeartbeatRequest, resp *kmsg.HeartbeatResponse) {
			c.recordMemberHost(resp.ErrorCode, req.Group, req.MemberID)
		},
	}
}
