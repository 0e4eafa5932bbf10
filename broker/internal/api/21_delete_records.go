package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/internal/engine"
)

// deleteRecords advances the log start offset of partitions.
//
// Versions: 0-2.
// Needs: DELETE on each TOPIC.
// Differs from Kafka: nothing known.
func deleteRecords() forwardHooks[*kmsg.DeleteRecordsRequest, *kmsg.DeleteRecordsResponse] {
	return forwardHooks[*kmsg.DeleteRecordsRequest, *kmsg.DeleteRecordsResponse]{
		permissions: []permission{{acl.Delete, acl.Topic, "Topics"}}, topicFields: []string{"Topics.Topic"},
		authorize: (*call).rejectInternalTopics,
		after: func(_ *call, _ *kmsg.DeleteRecordsRequest, resp *kmsg.DeleteRecordsResponse) {
			for i := range resp.Topics {
				for j := range resp.Topics[i].Partitions {
					if p := &resp.Topics[i].Partitions[j]; p.ErrorCode != 0 {
						p.LowWatermark = -1
					}
				}
			}
		},
	}
}

// rejectInternalTopics removes the internal topics from req and records an error for each. If it removes every topic,
// it sends the response and returns false.
func (c *call) rejectInternalTopics(req *kmsg.DeleteRecordsRequest) bool {
	refused := kmsg.NewPtrDeleteRecordsResponse()
	req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.DeleteRecordsRequestTopic) bool {
		if !engine.IsInternalTopic(t.Topic) {
			return false
		}
		topicResult := kmsg.DeleteRecordsResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			code := kerr.InvalidTopicException.Code
			if p.Partition < 0 || int(p.Partition) >= c.server.opts.Engine.PartitionCount(t.Topic) {
				code = kerr.UnknownTopicOrPartition.Code
			}
			topicResult.Partitions = append(topicResult.Partitions, kmsg.DeleteRecordsResponseTopicPartition{
				Partition: p.Partition, LowWatermark: -1, ErrorCode: code,
			})
		}
		refused.Topics = append(refused.Topics, topicResult)
		return true
	})
	if len(refused.Topics) == 0 {
		return true
	}
	c.partialErrors = append(c.partialErrors, refused)
	if len(req.Topics) == 0 {
		c.respond(emptyResponse(req))
	}
	return len(req.Topics) > 0
}
