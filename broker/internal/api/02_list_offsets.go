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
func listOffsets() through[*kmsg.ListOffsetsRequest, *kmsg.ListOffsetsResponse] {
	return through[*kmsg.ListOffsetsRequest, *kmsg.ListOffsetsResponse]{rights: []right{{acl.Describe, acl.Topic, "Topics"}}, topics: []string{"Topics.Topic"}}
}
