package batch

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Sift separates the valid batches of a topic from the responses to the invalid ones. It allocates nothing if all are valid.
// sift parts the batches that may pass from the answers to the others. It allocates nothing when all are good.
func (j *Validator) Sift(t *kmsg.ProduceRequestTopic, version int16, budget *int64, compacted bool) (good []kmsg.ProduceRequestTopicPartition, bad []kmsg.ProduceResponseTopicPartition) {
	all := t.Partitions
	good = all
	for i := range all {
		v := j.check(all[i].Records, version, budget)
		if compacted && v.err == nil && !j.keyed(all[i].Records) {
			v = rejection{kerr.InvalidRecord, fmt.Sprintf("Compacted topic cannot accept message without key in topic partition %s-%d.", t.Topic, all[i].Partition)}
		}
		if v.err == nil {
			if bad != nil {
				good = append(good, all[i])
			}
			continue
		}
		if bad == nil {
			good = append(make([]kmsg.ProduceRequestTopicPartition, 0, len(all)-1), all[:i]...)
		}
		bad = append(bad, RefusePartition(all[i].Partition, v.err, v.why))
	}
	return good, bad
}

// RefusePartition returns the response for a partition whose batch was not written.
func RefusePartition(partition int32, err *kerr.Error, why string) kmsg.ProduceResponseTopicPartition {
	out := kmsg.NewProduceResponseTopicPartition()
	out.Partition = partition
	out.ErrorCode = err.Code
	out.ErrorMessage = &why
	out.BaseOffset, out.LogStartOffset, out.LogAppendTime = -1, -1, -1
	return out
}
