package batch

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// SplitValid validates the batches of a topic. It returns the partitions whose batch is valid, and an error response
// for each of the others. It allocates no new slice if all are valid. budget is the number of decompressed bytes that
// the request has left.
func (v *Validator) SplitValid(
	t *kmsg.ProduceRequestTopic, version int16, budget *int64, compacted bool,
) (valid []kmsg.ProduceRequestTopicPartition, invalid []kmsg.ProduceResponseTopicPartition) {
	all := t.Partitions
	valid = all
	for i := range all {
		rejected := v.check(all[i].Records, version, budget)
		if compacted && rejected.err == nil && !v.allRecordsHaveKeys(all[i].Records) {
			rejected = rejection{
				kerr.InvalidRecord,
				fmt.Sprintf("Compacted topic cannot accept message without key in topic partition %s-%d.",
					t.Topic, all[i].Partition),
			}
		}
		if rejected.err == nil {
			if invalid != nil {
				valid = append(valid, all[i])
			}
			continue
		}
		if invalid == nil {
			valid = append(make([]kmsg.ProduceRequestTopicPartition, 0, len(all)-1), all[:i]...)
		}
		invalid = append(invalid, RefusePartition(all[i].Partition, rejected.err, rejected.message))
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
