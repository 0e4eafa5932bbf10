package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// createPartitions adds partitions to topics.
//
// Versions: 0-3.
// Needs: ALTER on each TOPIC.
// Differs from Kafka: nothing known.
func createPartitions() forwardHooks[*kmsg.CreatePartitionsRequest, *kmsg.CreatePartitionsResponse] {
	return forwardHooks[*kmsg.CreatePartitionsRequest, *kmsg.CreatePartitionsResponse]{
		topicFields: []string{"Topics.Topic"},
		authorize: func(c *call, req *kmsg.CreatePartitionsRequest) bool {
			return c.rejectDuplicateTopics(req) && c.authorize(req, permission{acl.Alter, acl.Topic, "Topics"})
		},
	}
}

// rejectDuplicateTopics removes the topics that req names more than once and records one error for each. As in Kafka,
// this happens before authorization. If it removes every topic, it sends the response and returns false.
func (c *call) rejectDuplicateTopics(req *kmsg.CreatePartitionsRequest) bool {
	count := map[string]int{}
	for i := range req.Topics {
		count[req.Topics[i].Topic]++
	}
	refused := kmsg.NewPtrCreatePartitionsResponse()
	req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.CreatePartitionsRequestTopic) bool {
		n := count[t.Topic]
		if n > 1 {
			r := kmsg.NewCreatePartitionsResponseTopic()
			r.Topic = t.Topic
			r.ErrorCode = kerr.InvalidRequest.Code
			r.ErrorMessage = nonEmpty("Duplicate topic name.")
			refused.Topics = append(refused.Topics, r)
			count[t.Topic] = 0 // report each duplicate only once
		}
		// n is 0 for a later occurrence of a duplicate, which is removed too.
		return n != 1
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
