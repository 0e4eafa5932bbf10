package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// shareFetch acquires records for a member of a share group.
//
// Versions: 1-2.
// Needs: READ on GROUP, then READ on each TOPIC of the session, each time.
// Quota: consumer_byte_rate, on the size of the response.
// Differs from Kafka: a share session is tied to one connection. A waiting ShareFetch returns no records for a topic
// that has been denied meanwhile.
func shareFetch() forwardHooks[*kmsg.ShareFetchRequest, *kmsg.ShareFetchResponse] {
	return forwardHooks[*kmsg.ShareFetchRequest, *kmsg.ShareFetchResponse]{
		permissions: []permission{{acl.Read, acl.Group, "GroupID"}},
		topicFields: []string{"Topics.TopicID", "ForgottenTopicsData.TopicID"},
		authorize:   func(c *call, req *kmsg.ShareFetchRequest) bool { return c.authorizeShareSession(req) },
		before: func(c *call, req *kmsg.ShareFetchRequest) {
			req.MaxBytes = min(req.MaxBytes, c.server.opts.FetchMaxBytes, maxFetchShare)
			c.capFetch(req, &req.MaxBytes, &req.MinBytes)
		},
		after: func(c *call, req *kmsg.ShareFetchRequest, resp *kmsg.ShareFetchResponse) {
			c.finishShareFetch(req, resp)
			if resp.ErrorCode != 0 {
				resp.AcquisitionLockTimeoutMillis = 0
				c.meteredFetch = nil // Kafka does not count a request that fails as a whole against the quota.
			}
			hints := c.newLeaderHints(true) // every version of this API has leader hints
			for i := range resp.Topics {
				for j := range resp.Topics[i].Partitions {
					if p := &resp.Topics[i].Partitions[j]; hasLeaderHint(p.ErrorCode) {
						hints.addOrClear(&p.CurrentLeader.LeaderID, &p.CurrentLeader.LeaderEpoch)
					}
				}
			}
			resp.NodeEndpoints = hintedEndpoints[kmsg.ShareFetchResponseNodeEndpoint](hints)
		},
	}
}
