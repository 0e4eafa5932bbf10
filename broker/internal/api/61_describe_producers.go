package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// describeProducers lists the producers that write to partitions.
//
// Versions: 0.
// Needs: READ on each TOPIC.
// Differs from Kafka: only producers with an open transaction are listed, except in proxy mode.
func describeProducers() forwardHooks[*kmsg.DescribeProducersRequest, *kmsg.DescribeProducersResponse] {
	return forwardHooks[*kmsg.DescribeProducersRequest, *kmsg.DescribeProducersResponse]{
		topicFields: []string{"Topics.Topic"},
		authorize: func(c *call, req *kmsg.DescribeProducersRequest) bool {
			return c.rejectInvalidTopicNames(req) && c.authorize(req, permission{acl.Read, acl.Topic, "Topics"})
		},
		after: func(c *call, _ *kmsg.DescribeProducersRequest, resp *kmsg.DescribeProducersResponse) {
			for i := range resp.Topics {
				t := &resp.Topics[i]
				if _, exists := c.server.opts.Engine.TopicID(t.Topic); exists {
					continue
				}
				for j := range t.Partitions {
					if p := &t.Partitions[j]; p.ErrorCode == kerr.UnknownTopicOrPartition.Code {
						p.ErrorMessage = new("This server does not host this topic-partition.")
					}
				}
			}
		},
	}
}

// rejectInvalidTopicNames removes the topics with illegal names from req and records an error for each, before
// authorization. If it removes every topic, it sends the response and returns false.
func (c *call) rejectInvalidTopicNames(req *kmsg.DescribeProducersRequest) bool {
	refused := kmsg.NewPtrDescribeProducersResponse()
	req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.DescribeProducersRequestTopic) bool {
		errMsg := kafkaconfig.CheckTopicName(t.Topic)
		if errMsg == "" {
			return false
		}
		topicResult := kmsg.NewDescribeProducersResponseTopic()
		topicResult.Topic = t.Topic
		for _, partition := range t.Partitions {
			p := kmsg.NewDescribeProducersResponseTopicPartition()
			p.Partition = partition
			p.ErrorCode = kerr.InvalidTopicException.Code
			p.ErrorMessage = &errMsg
			topicResult.Partitions = append(topicResult.Partitions, p)
		}
		refused.Topics = append(refused.Topics, topicResult)
		return true
	})
	if len(refused.Topics) > 0 {
		c.partialErrors = append(c.partialErrors, refused)
		if len(req.Topics) == 0 {
			c.respond(emptyResponse(req))
			return false
		}
	}
	return true
}
