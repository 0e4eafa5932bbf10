package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// shareGroupHeartbeat joins, stays in or leaves a share group.
//
// Versions: 1.
// Needs: READ on GROUP, DESCRIBE on each subscribed TOPIC.
// Differs from Kafka: nothing known.
func shareGroupHeartbeat() forwardHooks[*kmsg.ShareGroupHeartbeatRequest, *kmsg.ShareGroupHeartbeatResponse] {
	return forwardHooks[*kmsg.ShareGroupHeartbeatRequest, *kmsg.ShareGroupHeartbeatResponse]{
		permissions: []permission{{acl.Read, acl.Group, "GroupID"}}, topicFields: []string{"SubscribedTopicNames"},
		authorize: func(c *call, req *kmsg.ShareGroupHeartbeatRequest) bool {
			return c.authorizeSubscription(req, req.SubscribedTopicNames)
		},
		after: func(c *call, req *kmsg.ShareGroupHeartbeatRequest, resp *kmsg.ShareGroupHeartbeatResponse) {
			c.recordMemberHost(resp.ErrorCode, req.GroupID, valueOr(resp.MemberID, req.MemberID))
		},
	}
}
