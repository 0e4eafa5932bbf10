package engine

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The topics in which Kafka's coordinators keep their state. The engine keeps that state elsewhere and writes nothing
// to them.
const (
	ConsumerOffsets  = "__consumer_offsets"
	TransactionState = "__transaction_state"
	ShareGroupState  = "__share_group_state"
)

// IsInternalTopic reports whether a name is that of one of Kafka's internal topics. As in Kafka, such a topic can be
// created and read, but clients cannot append or delete records.
func IsInternalTopic(topic string) bool {
	return topic == ConsumerOffsets || topic == TransactionState || topic == ShareGroupState
}

// refusedInternalTopicResult builds the Produce result for an internal topic: INVALID_TOPIC_EXCEPTION, or
// UNKNOWN_TOPIC_OR_PARTITION for a partition that does not exist. id is zero if the request identifies topics by name.
func (e *Engine) refusedInternalTopicResult(t *kmsg.ProduceRequestTopic, id [16]byte) kmsg.ProduceResponseTopic {
	out := refusedTopicResult(t, kerr.InvalidTopicException)
	out.TopicID = id
	for i := range out.Partitions {
		p := &out.Partitions[i]
		p.ErrorMessage = nil
		if !e.hasPartition(t.Topic, p.Partition) {
			p.ErrorCode = kerr.UnknownTopicOrPartition.Code
		}
	}
	return out
}

func (e *Engine) hasPartition(topic string, partition int32) bool {
	return partition >= 0 && int(partition) < e.topics.partitionCount(topic)
}
