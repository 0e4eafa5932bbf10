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
// Differs from Kafka: a share session is tied to one connection. A waiting ShareFetch returns no records for a topic that
// has been denied meanwhile.
func shareFetch() through[*kmsg.ShareFetchRequest, *kmsg.ShareFetchResponse] {
	return through[*kmsg.ShareFetchRequest, *kmsg.ShareFetchResponse]{
		rights: []right{{acl.Read, acl.Group, "GroupID"}},
		topics: []string{"Topics.TopicID", "ForgottenTopicsData.TopicID"},
		permit: func(q *call, req *kmsg.ShareFetchRequest) bool { return q.permitShares(req) },
		before: func(q *call, req *kmsg.ShareFetchRequest) {
			req.MaxBytes = min(req.MaxBytes, q.server.o.FetchMaxBytes, fetchMost)
			q.capFetch(req, &req.MaxBytes, &req.MinBytes)
		},
		after: func(q *call, req *kmsg.ShareFetchRequest, resp *kmsg.ShareFetchResponse) {
			q.settleShares(req, resp)
			if resp.ErrorCode != 0 {
				resp.AcquisitionLockTimeoutMillis = 0
				q.fetch = nil // Kafka does not count a request that fails as a whole
			}
			leaders := q.hints(true)
			for i := range resp.Topics {
				for j := range resp.Topics[i].Partitions {
					if p := &resp.Topics[i].Partitions[j]; elsewhere(p.ErrorCode) {
						leaders.leader(&p.CurrentLeader.LeaderID, &p.CurrentLeader.LeaderEpoch)
					}
				}
			}
			resp.NodeEndpoints = endpoints[kmsg.ShareFetchResponseNodeEndpoint](leaders)
		},
	}
}
