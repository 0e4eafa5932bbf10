package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// deleteShareGroupOffsets deletes a share group's start offsets.
//
// Versions: 0.
// Needs: DELETE on GROUP, then READ on each TOPIC.
// Differs from Kafka: nothing known.
func deleteShareGroupOffsets() forwardHooks[*kmsg.DeleteShareGroupOffsetsRequest, *kmsg.DeleteShareGroupOffsetsResponse] {
	return forwardHooks[*kmsg.DeleteShareGroupOffsetsRequest, *kmsg.DeleteShareGroupOffsetsResponse]{
		permissions: []permission{{acl.Delete, acl.Group, "GroupID"}, {acl.Read, acl.Topic, "Topics"}},
		topicFields: []string{"Topics.Topic"},
	}
}
