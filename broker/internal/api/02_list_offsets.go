package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// listOffsets returns partition offsets by timestamp, or the earliest or latest offset.
//
// Versions: 1-11.
// Needs: DESCRIBE on each TOPIC.
// Differs from Kafka: nothing known.
func listOffsets() forwardHooks[*kmsg.ListOffsetsRequest, *kmsg.ListOffsetsResponse] {
	return forwardHooks[*kmsg.ListOffsetsRequest, *kmsg.ListOffsetsResponse]{
		permissions: []permission{{acl.Describe, acl.Topic, "Topics"}}, topicFields: []string{"Topics.Topic"},
	}
}
