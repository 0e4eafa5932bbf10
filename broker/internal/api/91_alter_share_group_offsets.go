package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// alterShareGroupOffsets sets a share group's start offsets.
//
// Versions: 0.
// Needs: READ on GROUP, then READ on each TOPIC.
// Differs from Kafka: nothing known.
func alterShareGroupOffsets() forwardHooks[*kmsg.AlterShareGroupOffsetsRequest, *kmsg.AlterShareGroupOffsetsResponse] {
	return forwardHooks[*kmsg.AlterShareGroupOffsetsRequest, *kmsg.AlterShareGroupOffsetsResponse]{
		permissions: []permission{{acl.Read, acl.Group, "GroupID"}, {acl.Read, acl.Topic, "Topics"}},
		topicFields: []string{"Topics.Topic"},
	}
}
