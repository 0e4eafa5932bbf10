package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// consumerGroupHeartbeat joins, stays in or leaves a group that uses the consumer group protocol.
//
// Versions: 0-1.
// Needs: READ on GROUP, DESCRIBE on each subscribed TOPIC; a regular expression skips topics without it.
// Differs from Kafka: a regular expression is resolved immediately with the member's own permissions, and again on the
// next heartbeat after topics or ACLs change. Kafka resolves it in the background for the whole group. With a remote
// engine, such a member must rejoin (FENCED_MEMBER_EPOCH) after its broker restarts or changes.
func consumerGroupHeartbeat() forwardHooks[*kmsg.ConsumerGroupHeartbeatRequest, *kmsg.ConsumerGroupHeartbeatResponse] {
	return forwardHooks[*kmsg.ConsumerGroupHeartbeatRequest, *kmsg.ConsumerGroupHeartbeatResponse]{
		permissions: []permission{{acl.Read, acl.Group, "Group"}},
		topicFields: []string{"SubscribedTopicNames", "Topics.TopicID"},
		authorize: func(c *call, req *kmsg.ConsumerGroupHeartbeatRequest) bool {
			if !c.lookUpUnknownMember(req) || !c.authorizeSubscription(req, req.SubscribedTopicNames) {
				return false
			}
			c.expandRegex(req)
			return true
		},
		after: func(c *call, req *kmsg.ConsumerGroupHeartbeatRequest, resp *kmsg.ConsumerGroupHeartbeatResponse) {
			c.commitSubscription(req, resp)
			c.recordMemberHost(resp.ErrorCode, req.Group, valueOr(resp.MemberID, req.MemberID))
		},
	}
}
