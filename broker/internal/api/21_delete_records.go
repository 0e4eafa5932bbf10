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
func deleteRecords() through[*kmsg.DeleteRecordsRequest, *kmsg.DeleteRecordsResponse] {
	return through[*kmsg.DeleteRecordsRequest, *kmsg.DeleteRecordsResponse]{
		rights: []right{{acl.Delete, acl.Topic, "Topics"}}, topics: []string{"Topics.Topic"},
		permit: (*call).withoutInternal,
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

// withoutInternal refuses the internal topics of a request, and reports whether any other topic is left.
func (q *call) withoutInternal(req *kmsg.DeleteRecordsRequest) bool {
	refused := kmsg.NewPtrDeleteRecordsResponse()
	req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.DeleteRecordsRequestTopic) bool {
		if !engine.Internal(t.Topic) {
			return false
		}
		no := kmsg.DeleteRecordsResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			code := kerr.InvalidTopicException.Code
			if p.Partition < 0 || int(p.Partition) >= q.server.o.Engine.Partitions(t.Topic) {
				code = kerr.UnknownTopicOrPartition.Code
			}
			no.Partitions = append(no.Partitions, kmsg.DeleteRecordsResponseTopicPartition{Partition: p.Partition, LowWatermark: -1, ErrorCode: code})
		}
		refused.Topics = append(refused.Topics, no)
		return true
	})
	if len(refused.Topics) == 0 {
		return true
	}
	q.refused = append(q.refused, refused)
	if len(req.Topics) == 0 {
		q.answer(emptyResponse(req))
	}
	return len(req.Topics) > 0
}
