package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// describeShareGroupOffsets returns the start offsets of share groups.
//
// Versions: 0-1.
// Needs: DESCRIBE on GROUP, then DESCRIBE on each TOPIC; a request for all topics omits those without it.
// Differs from Kafka: nothing known.
func describeShareGroupOffsets() forwardHooks[*kmsg.DescribeShareGroupOffsetsRequest, *kmsg.DescribeShareGroupOffsetsResponse] {
	return forwardHooks[*kmsg.DescribeShareGroupOffsetsRequest, *kmsg.DescribeShareGroupOffsetsResponse]{
		topicFields: []string{"Groups.Topics.Topic"},
		permissions: []permission{{acl.Describe, acl.Group, "Groups"}},
		after: func(c *call, req *kmsg.DescribeShareGroupOffsetsRequest, resp *kmsg.DescribeShareGroupOffsetsResponse) {
			type groupTopic struct{ group, topic string }
			requested := map[groupTopic]bool{}
			for _, g := range req.Groups {
				for _, t := range g.Topics {
					requested[groupTopic{g.GroupID, t.Topic}] = true
				}
			}
			for i := range resp.Groups {
				g := &resp.Groups[i]
				// A denied topic gets an error if the request names it, and is omitted otherwise.
				kept := g.Topics[:0]
				for _, t := range g.Topics {
					switch {
					case c.isAuthorized(acl.Describe, acl.Topic, t.Topic):
						kept = append(kept, t)
					case requested[groupTopic{g.GroupID, t.Topic}]:
						kept = append(kept, deniedShareOffsets(t))
					}
				}
				g.Topics = kept
			}
		},
	}
}

// deniedShareOffsets returns t with its topic ID and offsets cleared, and with TOPIC_AUTHORIZATION_FAILED on each
// partition. It overwrites the partitions in place.
func deniedShareOffsets(
	t kmsg.DescribeShareGroupOffsetsResponseGroupTopic,
) kmsg.DescribeShareGroupOffsetsResponseGroupTopic {
	t.TopicID = [16]byte{}
	for i := range t.Partitions {
		denied := kmsg.NewDescribeShareGroupOffsetsResponseGroupTopicPartition()
		denied.Partition = t.Partitions[i].Partition
		denied.StartOffset = -1
		denied.ErrorCode = kerr.TopicAuthorizationFailed.Code
		denied.ErrorMessage = new(authorizationMessage(acl.Topic))
		t.Partitions[i] = denied
	}
	return t
}
