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
func consumerGroupHeartbeat() through[*kmsg.ConsumerGroupHeartbeatRequest, *kmsg.ConsumerGroupHeartbeatResponse] {
	return through[*kmsg.ConsumerGroupHeartbeatRequest, *kmsg.ConsumerGroupHeartbeatResponse]{
		rights: []right{{acl.Read, acl.Group, "Group"}}, topics: []string{"SubscribedTopicNames", "Topics.TopicID"},
		permit: func(q *call, req *kmsg.ConsumerGroupHeartbeatRequest) bool {
			if !q.recall(req) || !q.permitSubscription(req, req.SubscribedTopicNames) {
				return false
			}
			q.expand(req)
			return true
		},
		after: func(q *call, req *kmsg.ConsumerGroupHeartbeatRequest, resp *kmsg.ConsumerGroupHeartbeatResponse) {
			q.settleSubscription(req, resp)
			q.noteMember(resp.ErrorCode, req.Group, orElse(resp.MemberID, req.MemberID))
		},
	}
}
