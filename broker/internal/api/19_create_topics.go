package api

import (
	"slices"
	"uuid"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/internal/engine"
)

// createTopics creates topics.
//
// Versions: 2-7.
// Needs: CREATE on CLUSTER, or else CREATE on each TOPIC.
// Differs from Kafka: a standalone broker refuses a replication factor above 1. The names of brokerlab's internal
// topics are refused as invalid.
func createTopics() forwardHooks[*kmsg.CreateTopicsRequest, *kmsg.CreateTopicsResponse] {
	return forwardHooks[*kmsg.CreateTopicsRequest, *kmsg.CreateTopicsResponse]{
		topicFields: []string{"Topics.Topic"},
		authorize: func(c *call, req *kmsg.CreateTopicsRequest) bool {
			if !c.rejectDuplicateAndReservedTopics(req) {
				return false
			}
			return c.isAuthorizedQuietly(acl.Create, acl.Cluster, acl.ClusterName) ||
				c.authorize(req, permission{acl.Create, acl.Topic, "Topics"})
		},
		before: func(c *call, req *kmsg.CreateTopicsRequest) {
			if c.server.hasSharedEngine() {
				c.server.applyTopicDefaults(req)
			}
		},
		after: func(c *call, req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse) {
			const firstVersionWithConfigs = 5
			for i := range resp.Topics {
				t := &resp.Topics[i]
				// A topic that was only validated has no ID, so the response gets a random one.
				if t.ErrorCode == 0 && t.TopicID == [16]byte{} {
					t.TopicID = uuid.NewV4()
				}
				if t.ErrorCode == 0 && req.Version >= firstVersionWithConfigs &&
					!c.isAuthorizedQuietly(acl.DescribeConfigs, acl.Topic, t.Topic) {
					t.ConfigErrorCode = kerr.TopicAuthorizationFailed.Code
					t.NumPartitions = -1
					t.ReplicationFactor = -1
					t.Configs = nil
				}
				if t.Configs == nil { // Java's admin client does not accept a null list of configs.
					t.Configs = []kmsg.CreateTopicsResponseTopicConfig{}
				}
			}
		},
	}
}

// rejectDuplicateAndReservedTopics removes duplicate names, __cluster_metadata and hidden topics from req and records
// an error for each. As in Kafka, this happens before authorization. If it removes every topic, it sends the response
// and returns false.
func (c *call) rejectDuplicateAndReservedTopics(req *kmsg.CreateTopicsRequest) bool {
	count := map[string]int{}
	for i := range req.Topics {
		count[req.Topics[i].Topic]++
	}
	refused := kmsg.NewPtrCreateTopicsResponse()
	requested := len(req.Topics)
	req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.CreateTopicsRequestTopic) bool {
		var errMsg string
		code := kerr.InvalidRequest.Code
		switch {
		case count[t.Topic] == 0: // a duplicate whose error is already recorded
			return true
		case count[t.Topic] > 1:
			errMsg = "Duplicate topic name."
		case t.Topic == engine.ClusterMetadata:
			errMsg = "Creation of internal topic " + engine.ClusterMetadata + " is prohibited."
		case c.server.isHidden(t.Topic):
			errMsg = "Creation of internal topic " + t.Topic + " is prohibited."
			code = kerr.InvalidTopicException.Code
		default:
			return false
		}
		r := kmsg.NewCreateTopicsResponseTopic()
		r.Topic, r.ErrorCode, r.ErrorMessage = t.Topic, code, &errMsg
		r.NumPartitions = -1
		r.ReplicationFactor = -1
		r.Configs = []kmsg.CreateTopicsResponseTopicConfig{}
		refused.Topics = append(refused.Topics, r)
		count[t.Topic] = 0
		return true
	})
	if len(refused.Topics) > 0 {
		c.partialErrors = append(c.partialErrors, refused)
	}
	if requested > 0 && len(req.Topics) == 0 {
		c.respond(emptyResponse(req))
		return false
	}
	return true
}
