package batch

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// SplitValid validates the batches of a topic. It returns the partitions whose batch is valid, and an error result for
// each of the others. If all are valid, it returns t.Partitions itself. If compacted is set, a batch is also invalid if
// a record has no key. *budget is the number of bytes that the request may still decompress, and SplitValid reduces it.
func (v *Validator) SplitValid(
	t *kmsg.ProduceRequestTopic, version int16, budget *int64, compacted bool,
) (valid []kmsg.ProduceRequestTopicPartition, invalid []kmsg.ProduceResponseTopicPartition) {
	partitions := t.Partitions
	valid = partitions
	for i := range partitions {
		rejected := v.check(partitions[i].Records, version, budget)
		if compacted && rejected.err == nil && !v.allRecordsHaveKeys(partitions[i].Records) {
			rejected = rejection{
				kerr.InvalidRecord,
				fmt.Sprintf("Compacted topic cannot accept message without key in topic partition %s-%d.",
					t.Topic, partitions[i].Partition),
			}
		}
		if rejected.err == nil {
			if invalid != nil {
				valid = append(valid, partitions[i])
			}
			continue
		}
		if invalid == nil {
			// This is the first invalid batch, so valid can no longer be t.Partitions itself.
			valid = make([]kmsg.ProduceRequestTopicPartition, 0, len(partitions)-1)
			valid = append(valid, partitions[:i]...)
		}
		invalid = append(invalid, RefusePartition(partitions[i].Partition, rejected.err, rejected.message))
	}
	return valid, invalid
}

// RefusePartition returns the error response for a partition whose batch was not written.
func RefusePartition(partition int32, err *kerr.Error, message string) kmsg.ProduceResponseTopicPartition {
	out := kmsg.NewProduceResponseTopicPartition()
	out.Partition = partition
	out.ErrorCode = err.Code
	out.ErrorMessage = &message
	out.BaseOffset, out.LogStartOffset, out.LogAppendTime = -1, -1, -1
	return out
}
