package engine

import (
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch"
)

// appendTimes gives the batches of one Produce request their timestamp, in topics with LogAppendTime.
type appendTimes struct {
	// order is held from taking the time until kfake has responded, so that timestamps rise with offsets, as in Kafka.
	order   *sync.Mutex
	batches [][]byte
	millis  int64
}

// add returns a copy of the partitions whose batches [appendTimes.stamp] will change. The client's request stays as it
// is.
func (a *appendTimes) add(partitions []kmsg.ProduceRequestTopicPartition) []kmsg.ProduceRequestTopicPartition {
	partitions = slices.Clone(partitions)
	for i := range partitions {
		partitions[i].Records = slices.Clone(partitions[i].Records)
		a.batches = append(a.batches, partitions[i].Records)
	}
	return partitions
}

// stamp writes the current time into the batches. It is a plan's beforeSend function.
func (a *appendTimes) stamp() (responded func()) {
	if len(a.batches) == 0 {
		return func() {}
	}
	a.order.Lock()
	a.millis = time.Now().UnixMilli()
	for _, b := range a.batches {
		batch.SetAppendTime(b, a.millis)
	}
	return a.order.Unlock
}

// report adds the time to the results of the batches that were written.
func (a *appendTimes) report(results []kmsg.ProduceResponseTopicPartition) {
	for i := range results {
		isDuplicate := results[i].LogStartOffset < 0 // the original has another time
		if results[i].ErrorCode == 0 && !isDuplicate {
			results[i].LogAppendTime = a.millis
		}
	}
}
