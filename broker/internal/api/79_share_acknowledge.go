package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// shareAcknowledge acknowledges records that a member of a share group acquired.
//
// Versions: 1-2.
// Needs: READ on GROUP, then READ on each TOPIC.
// Differs from Kafka: a share session is tied to one connection.
func shareAcknowledge() forwardHooks[*kmsg.ShareAcknowledgeRequest, *kmsg.ShareAcknowledgeResponse] {
	return forwardHooks[*kmsg.ShareAcknowledgeRequest, *kmsg.ShareAcknowledgeResponse]{
		permissions: []permission{{acl.Read, acl.Group, "GroupID"}},
		topicFields: []string{"Topics.TopicID"},
		authorize: func(c *call, req *kmsg.ShareAcknowledgeRequest) bool {
			switch {
			case req.GroupID == nil:
				c.respondError(req, kerr.InvalidRequest, "")
				return false
			case c.server.opts.Authorizer == nil:
				return true
			case req.ShareSessionEpoch != 0 &&
				c.session.shareSessions[shareSessionKey(req.GroupID, req.MemberID)] == nil:
				c.respondError(req, kerr.ShareSessionNotFound, "")
				return false
			}
			c.removeUnreadableTopics(req)
			return true
		},
		after: func(c *call, req *kmsg.ShareAcknowledgeRequest, resp *kmsg.ShareAcknowledgeResponse) {
			if resp.ErrorCode != 0 {
				c.partialErrors = nil
			}
			if req.ShareSessionEpoch == finalShareEpoch {
				c.storeShareSession(shareSessionKey(req.GroupID, req.MemberID), finalShareEpoch, nil)
			}
			hints := c.newLeaderHints(true) // every version of this API has leader hints
			for i := range resp.Topics {
				for j := range resp.Topics[i].Partitions {
					if p := &resp.Topics[i].Partitions[j]; hasLeaderHint(p.ErrorCode) {
						hints.addOrClear(&p.CurrentLeader.LeaderID, &p.CurrentLeader.LeaderEpoch)
					}
				}
			}
			resp.NodeEndpoints = hintedEndpoints[kmsg.ShareAcknowledgeResponseNodeEndpoint](hints)
		},
	}
}
