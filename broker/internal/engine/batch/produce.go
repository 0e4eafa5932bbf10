package batch

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Rules holds what a topic's configs require of its records.
type Rules struct {
	NeedsKeys bool
	// Earliest and Latest are the valid timestamps, inclusive, in Unix milliseconds.
	Earliest, Latest int64
}

// checkRules checks a batch that has passed [Validator.check] against the rules of its topic.
func (v *Validator) checkRules(topic string, p *kmsg.ProduceRequestTopicPartition, rules Rules) rejection {
	switch {
	case !v.hasValidTimestamps(p.Records, rules):
		return rejection{kerr.InvalidTimestamp, "One or more records have been rejected due to invalid timestamp"}
	case rules.NeedsKeys && !v.allRecords(p.Records, hasKey):
		return rejection{
			kerr.InvalidRecord,
			fmt.Sprintf("Compacted topic cannot accept message without key in topic partition %s-%d.",
				topic, p.Partition),
		}
	}
	return rejection{}
}

// hasValidTimestamps reports whether each record has a timestamp within the rules, or none. With Kafka's defaults the
// header decides that, and the records are not decompressed again.
func (v *Validator) hasValidTimestamps(b []byte, rules Rules) bool {
	const noTimestamp = -1
	first := int64(binary.BigEndian.Uint64(b[firstTimestampAt:]))
	latest := max(first, int64(binary.BigEndian.Uint64(b[maxTimestampAt:])))
	if rules.Earliest <= 0 && latest <= rules.Latest {
		return true
	}
	return v.allRecords(b, func(record []byte, _ int32) bool {
		r := recordReader{buf: record[1:]} // skip the attributes
		timestamp := first + r.readVarint()
		return timestamp == noTimestamp || rules.Earliest <= timestamp && timestamp <= rules.Latest
	})
}

// SplitValid validates the batches of a topic. It returns the partitions whose batch is valid, and an error result for
// each of the others. If all are valid, it returns t.Partitions itself. *budget is the number of bytes that the
// request may still decompress, and SplitValid reduces it.
func (v *Validator) SplitValid(
	t *kmsg.ProduceRequestTopic, version int16, budget *int64, rules Rules,
) (valid []kmsg.ProduceRequestTopicPartition, invalid []kmsg.ProduceResponseTopicPartition) {
	partitions := t.Partitions
	valid = partitions
	for i := range partitions {
		rejected := v.check(partitions[i].Records, version, budget)
		if rejected.err == nil {
			rejected = v.checkRules(t.Topic, &partitions[i], rules)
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
