package engine

import (
	"encoding/binary"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch"
	"github.com/brokerlab/brokerlab/broker/internal/engine/datadir"
)

// maxWindows limits the entries of [producerWindows], which bounds their memory to about 15 MB.
const maxWindows = 1 << 16

// producerWindows remembers the last batches that each idempotent producer wrote to each partition, to recognize
// duplicates. The batches of one producer and partition are called a window.
//
// kfake recognizes duplicates too, but it keeps one epoch per producer, whereas Kafka keeps one per producer and
// partition. After an error, a client may start a new epoch in one partition, and in another partition still retry a
// written but unacknowledged batch with the old epoch. kfake rejects the retry with INVALID_PRODUCER_EPOCH, and the
// client then writes the batch a second time. To prevent that, the engine replaces this error with a success if the
// window has the batch. Every batch still goes to kfake, which checks the leader, the size and the sequence first.
//
// A transactional batch keeps the error, which fences its producer. The zero value is empty, and it is safe for
// concurrent use.
type producerWindows struct {
	mu    sync.Mutex
	byKey map[windowKey]*datadir.Window
}

// windowKey identifies the window of one producer in one partition. It uses the topic ID, so a re-created topic has no
// windows.
type windowKey struct {
	producerID int64
	topic      [16]byte
	partition  int32
}

// reconcile records the batches that resp reports as written, and turns the errors for duplicates into successes. The
// topics of req have both a name and an ID, and those of resp have only a name.
func (w *producerWindows) reconcile(req *kmsg.ProduceRequest, resp *kmsg.ProduceResponse) {
	if !hasProducerID(req) || len(req.Topics) != len(resp.Topics) {
		// no batch has a producer ID, or the request names a topic twice, so that results cannot be matched to batches
		return
	}
	var indexByName map[string]int // each topic's index in resp, whose order may differ; nil for a single topic
	if len(req.Topics) > 1 {
		indexByName = make(map[string]int, len(resp.Topics))
		for i := range resp.Topics {
			indexByName[resp.Topics[i].Topic] = i
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range req.Topics {
		t := &req.Topics[i]
		result := &resp.Topics[indexByName[t.Topic]] // a nil map gives index 0
		if result.Topic == t.Topic && t.TopicID != [16]byte{} {
			w.reconcileTopic(t, result.Partitions)
		}
	}
}

// hasProducerID reports whether any batch of req has a producer ID.
func hasProducerID(req *kmsg.ProduceRequest) bool {
	for i := range req.Topics {
		for j := range req.Topics[i].Partitions {
			if batch.ProducerID(req.Topics[i].Partitions[j].Records) >= 0 {
				return true
			}
		}
	}
	return false
}

// reconcileTopic reconciles the batches of one topic with their results. The caller must hold w.mu.
func (w *producerWindows) reconcileTopic(t *kmsg.ProduceRequestTopic, results []kmsg.ProduceResponseTopicPartition) {
	if len(results) != len(t.Partitions) {
		return // the request names a partition twice, so the results cannot be matched to the batches
	}
	for i := range results {
		result, p := &results[i], &t.Partitions[i]
		relevant := result.ErrorCode == 0 || result.ErrorCode == kerr.InvalidProducerEpoch.Code
		producerID := batch.ProducerID(p.Records)
		if producerID >= 0 && relevant && result.Partition == p.Partition {
			w.reconcileBatch(windowKey{producerID, t.TopicID, p.Partition}, p.Records, result)
		}
	}
}

// reconcileBatch records a written batch in its window. If kfake rejected the batch's epoch but the window has the
// batch, it replaces result with a success. A transactional batch is not recorded, and writing one removes the window.
// The caller must hold w.mu.
func (w *producerWindows) reconcileBatch(key windowKey, records []byte, result *kmsg.ProduceResponseTopicPartition) {
	epoch := int16(binary.BigEndian.Uint16(records[batch.EpochAt:]))
	firstSequence := int32(binary.BigEndian.Uint32(records[batch.SequenceAt:]))
	count := int32(binary.BigEndian.Uint32(records[batch.CountAt:]))
	transactional := binary.BigEndian.Uint16(records[batch.AttributesAt:])&batch.AttrTransactional != 0
	written := result.ErrorCode == 0
	window := w.byKey[key]
	switch {
	case transactional:
		if written {
			// recovery may have built a window from transactional batches, and this write makes it outdated
			delete(w.byKey, key)
		}
	case window == nil:
		if written {
			window = &datadir.Window{}
			window.Push(epoch, firstSequence, count, result.BaseOffset)
			w.put(key, window)
		}
	case epoch < window.Epoch:
		// The window is already at a newer epoch, so leave it and the result alone. Either the response to a later
		// batch was handled first, or the producer is fenced in this partition too.
	case written:
		if _, duplicate := window.Find(epoch, firstSequence, count); !duplicate {
			window.Push(epoch, firstSequence, count, result.BaseOffset)
		}
	default: // kfake rejected the batch's epoch
		if offset, duplicate := window.Find(epoch, firstSequence, count); duplicate {
			*result = kmsg.NewProduceResponseTopicPartition() // the same result that kfake returns for a duplicate
			result.Partition, result.BaseOffset = key.partition, offset
		}
	}
}

// put adds a window. If there are maxWindows already, it first evicts an arbitrary one. The caller must hold w.mu.
func (w *producerWindows) put(key windowKey, window *datadir.Window) {
	if w.byKey == nil {
		w.byKey = map[windowKey]*datadir.Window{}
	}
	if len(w.byKey) >= maxWindows {
		for evicted := range w.byKey {
			delete(w.byKey, evicted)
			break
		}
	}
	w.byKey[key] = window
}

// load takes ownership of the saved windows and adds them to w. It skips a window that is empty or invalid, or whose
// topic is unknown to the topicID function.
func (w *producerWindows) load(saved []*datadir.Window, topicID func(topic string) ([16]byte, bool)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, window := range saved {
		topic, exists := topicID(window.Topic)
		isEmpty := !window.Seen
		isInvalid := window.Count > datadir.WindowSlots || window.NextSlot >= datadir.WindowSlots
		if !exists || isEmpty || isInvalid {
			continue
		}
		window.Topic = "" // the name is no longer needed, because the map's key has the topic ID
		w.put(windowKey{window.PID, topic, window.Partition}, window)
	}
}
