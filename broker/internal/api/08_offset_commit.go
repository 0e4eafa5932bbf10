package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// offsetCommit commits a group's offsets.
//
// Versions: 2-10.
// Needs: READ on GROUP, then READ on each TOPIC.
// Differs from Kafka: nothing known.
func offsetCommit() forwardHooks[*kmsg.OffsetCommitRequest, *kmsg.OffsetCommitResponse] {
	return forwardHooks[*kmsg.OffsetCommitRequest, *kmsg.OffsetCommitResponse]{
		permissions: []permission{{acl.Read, acl.Group, "Group"}, {acl.Read, acl.Topic, "Topics"}},
		topicFields: []string{"Topics.Topic", "Topics.TopicID"},
	}
}
