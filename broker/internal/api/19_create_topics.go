package api

import (
	"crypto/rand"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/internal/engine"
)

// createTopics creates topics.
//
// Versions: 2-7.
// Needs: CREATE on CLUSTER for all, else CREATE on each TOPIC.
// Differs from Kafka: a standalone broker refuses a replication factor above 1. The names of brokerlab's internal topics
// are refused as invalid.
func createTopics() through[*kmsg.CreateTopicsRequest, *kmsg.CreateTopicsResponse] {
	return through[*kmsg.CreateTopicsRequest, *kmsg.CreateTopicsResponse]{
		topics: []string{"Topics.Topic"},
		permit: func(q *call, req *kmsg.CreateTopicsRequest) bool {
			if !q.uniqueTopics(req) {
				return false
			}
			return q.mayQuietly(acl.Create, acl.Cluster, acl.ClusterName) || q.permit(req, right{acl.Create, acl.Topic, "Topics"})
		},
		before: func(q *call, req *kmsg.CreateTopicsRequest) {
			if q.server.sharedEngine() {
				q.server.applyTopicDefaults(req)
			}
		},
		after: func(q *call, req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse) {
			const configsFrom = 5
			for i := range resp.Topics {
				t := &resp.Topics[i]
				if t.ErrorCode == 0 && t.TopicID == [16]byte{} { // of one that was only validated: nobody will know it again
					_, _ = rand.Read(t.TopicID[:]) // never fails
				}
				if t.ErrorCode == 0 && req.Version >= configsFrom && !q.mayQuietly(acl.DescribeConfigs, acl.Topic, t.Topic) {
					t.ConfigErrorCode, t.NumPartitions, t.ReplicationFactor, t.Configs = kerr.TopicAuthorizationFailed.Code, -1, -1, nil
				}
				if t.Configs == nil { // Java's admin client does not take null
					t.Configs = []kmsg.CreateTopicsResponseTopicConfig{}
				}
			}
		},
	}
}

// uniqueTopics takes the names out of a request that it has twice, that of Kafka's log and those that are hidden, and tells whether
// any is left. Kafka refuses them whoever asks.
func (q *call) uniqueTopics(req *kmsg.CreateTopicsRequest) bool {
	count := map[string]int{}
	for i := range req.Topics {
		count[req.Topics[i].Topic]++
	}
	refused := kmsg.NewPtrCreateTopicsResponse()
	asked := len(req.Topics)
	req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.CreateTopicsRequestTopic) bool {
		why, code := "", kerr.InvalidRequest.Code
		switch {
		case count[t.Topic] == 0: // and was answered
			return true
		case count[t.Topic] > 1:
			why = "Duplicate topic name."
		case t.Topic == engine.ClusterMetadata:
			why = "Creation of internal topic " + engine.ClusterMetadata + " is prohibited."
		case q.server.hidden(t.Topic):
			why, code = "Creation of internal topic "+t.Topic+" is prohibited.", kerr.InvalidTopicException.Code
		default:
			return false
		}
		r := kmsg.NewCreateTopicsResponseTopic()
		r.Topic, r.ErrorCode, r.ErrorMessage = t.Topic, code, &why
		r.NumPartitions, r.ReplicationFactor, r.Configs = -1, -1, []kmsg.CreateTopicsResponseTopicConfig{}
		refused.Topics = append(refused.Topics, r)
		count[t.Topic] = 0
		return true
	})
	if len(refused.Topics) > 0 {
		q.refused = append(q.refused, refused)
	}
	if asked > 0 && len(req.Topics) == 0 {
		q.answer(emptyResponse(req))
		return false
	}
	return true
}
