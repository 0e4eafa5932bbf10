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
// topics are refused as invalid, after authorization.
func createTopics() forwardHooks[*kmsg.CreateTopicsRequest, *kmsg.CreateTopicsResponse] {
	return forwardHooks[*kmsg.CreateTopicsRequest, *kmsg.CreateTopicsResponse]{
		topicFields: []string{"Topics.Topic"},
		authorize: func(c *call, req *kmsg.CreateTopicsRequest) bool {
			if !c.rejectDuplicateAndReservedTopics(req) {
				return false
			}
			hasAllowedTopics := c.isAuthorizedQuietly(acl.Create, acl.Cluster, acl.ClusterName) ||
				c.authorize(req, permission{acl.Create, acl.Topic, "Topics"})
			return hasAllowedTopics && c.rejectHiddenTopics(req)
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

// rejectDuplicateAndReservedTopics is [call.rejectTopics] for duplicate names and __cluster_metadata. As in Kafka, this
// happens before authorization.
func (c *call) rejectDuplicateAndReservedTopics(req *kmsg.CreateTopicsRequest) bool {
	count := map[string]int{}
	for i := range req.Topics {
		count[req.Topics[i].Topic]++
	}
	return c.rejectTopics(req, kerr.InvalidRequest, func(topic string) string {
		switch {
		case count[topic] > 1:
			return "Duplicate topic name."
		case topic == engine.ClusterMetadata:
			return prohibitedTopicMessage(topic)
		}
		return ""
	})
}

// rejectHiddenTopics is [call.rejectTopics] for hidden topics.
func (c *call) rejectHiddenTopics(req *kmsg.CreateTopicsRequest) bool {
	return c.rejectTopics(req, kerr.InvalidTopicException, func(topic string) string {
		if c.server.isHidden(topic) {
			return prohibitedTopicMessage(topic)
		}
		return ""
	})
}

func prohibitedTopicMessage(topic string) string {
	return "Creation of internal topic " + topic + " is prohibited."
}

// rejectTopics removes the topics for which reason returns a message from req, and records one error for each name. If
// it removes every topic, it sends the response and returns false.
func (c *call) rejectTopics(req *kmsg.CreateTopicsRequest, code *kerr.Error, reason func(topic string) string) bool {
	refused := kmsg.NewPtrCreateTopicsResponse()
	isRecorded := map[string]bool{}
	req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.CreateTopicsRequestTopic) bool {
		message := reason(t.Topic)
		if message != "" && !isRecorded[t.Topic] {
			isRecorded[t.Topic] = true
			r := kmsg.NewCreateTopicsResponseTopic()
			r.Topic, r.ErrorCode, r.ErrorMessage = t.Topic, code.Code, &message
			r.NumPartitions = -1
			r.ReplicationFactor = -1
			r.Configs = []kmsg.CreateTopicsResponseTopicConfig{}
			refused.Topics = append(refused.Topics, r)
		}
		return message != ""
	})
	if len(refused.Topics) == 0 {
		return true
	}
	c.partialErrors = append(c.partialErrors, refused)
	if len(req.Topics) == 0 {
		c.respond(emptyResponse(req))
		return false
	}
	return true
}
