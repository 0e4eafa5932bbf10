package api

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A producer sends further batches before it has the results of earlier ones. If the broker fails a batch while the
// engine is unavailable, the batches in flight behind it must not reach the engine. The engine would refuse them for
// the gap in their sequence numbers. librdkafka would then start a new producer epoch and resend batches that may
// already be written. So the broker fails those batches too, until the client has had time to see the first error.
//
// For batches without a producer ID, see produce_order.go.

// gapTimeout is how long the broker also fails the batches that follow a failed batch.
const gapTimeout = 2 * time.Second

// sequenceGaps records the batches of a connection that the broker has recently failed. For each producer and
// partition, firstFailed holds the failed batch with the lowest sequence number. Until the time in expires, batches
// with higher sequence numbers are failed too, with the error in code.
type sequenceGaps struct {
	code        *kerr.Error
	expires     time.Time
	firstFailed map[gapKey]batchSequence
}

// gapKey identifies a producer and a partition, which is the scope of a sequence number.
type gapKey struct {
	producer  int64
	topic     string
	topicID   [16]byte
	partition int32
}

// batchSequence holds the producer epoch and the base sequence number of a batch.
type batchSequence struct {
	epoch    int16
	sequence int32
}

// failProduce fails a Produce with a retriable error, and records the gap that its batches leave. After a batch without
// a producer ID, it may close the connection instead.
func (c *call) failProduce(req *kmsg.ProduceRequest, code *kerr.Error) {
	sess := c.session
	sess.lostBatch = sess.lostBatch || !isIdempotent(req)
	if c.closeIfBatchLost() {
		return
	}
	if sess.gaps == nil {
		sess.gaps = &sequenceGaps{firstFailed: map[gapKey]batchSequence{}}
	}
	sess.gaps.code, sess.gaps.expires = code, time.Now().Add(gapTimeout)
	sess.gaps.record(req)
	c.respondError(req, code, "")
}

// record stores the batches of req, keeping the lowest sequence number for each producer and partition. A batch of
// another epoch replaces the stored one.
func (g *sequenceGaps) record(req *kmsg.ProduceRequest) {
	forEachIdempotentBatch(req, func(key gapKey, batch batchSequence) {
		if first, ok := g.firstFailed[key]; !ok || first.epoch != batch.epoch || batch.sequence < first.sequence {
			g.firstFailed[key] = batch
		}
	})
}

// failIfBehindGap fails a Produce if one of its batches follows a batch that the broker has recently failed, and
// reports whether the Produce was failed. It also forgets gaps that have expired or that req closes.
func (c *call) failIfBehindGap(req *kmsg.ProduceRequest) bool {
	gaps := c.session.gaps
	if gaps == nil {
		return false
	}
	if time.Now().After(gaps.expires) {
		c.session.gaps = nil
		return false
	}
	behindGap := false
	forEachIdempotentBatch(req, func(key gapKey, batch batchSequence) {
		first, ok := gaps.firstFailed[key]
		if ok && first.epoch == batch.epoch && batch.sequence > first.sequence {
			behindGap = true
		} else {
			delete(gaps.firstFailed, key) // the failed batch is being retried, or the producer has a new epoch
		}
	})
	if behindGap {
		gaps.record(req) // These batches leave gaps too, but they do not extend the timeout.
		c.respondError(req, gaps.code, "")
	}
	return behindGap
}

// forEachIdempotentBatch calls visit for the first batch of each partition in req, if that batch has a producer ID.
func forEachIdempotentBatch(req *kmsg.ProduceRequest, visit func(gapKey, batchSequence)) {
	for i := range req.Topics {
		t := &req.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			if producer := readProducerID(p.Records); producer >= 0 {
				visit(gapKey{producer, t.Topic, t.TopicID, p.Partition}, readBatchSequence(p.Records))
			}
		}
	}
}

// isIdempotent reports whether the batch of every partition in req has a producer ID, so that the engine would detect a
// duplicate.
func isIdempotent(req *kmsg.ProduceRequest) bool {
	for i := range req.Topics {
		for j := range req.Topics[i].Partitions {
			if readProducerID(req.Topics[i].Partitions[j].Records) < 0 {
				return false
			}
		}
	}
	return true
}

// Byte offsets of the producer fields in a record batch header.
const (
	producerIDOffset    = 43
	producerEpochOffset = 51
	baseSequenceOffset  = 53
	producerFieldsEnd   = 57
)

// readProducerID returns the producer ID of a batch, or -1 if it has none.
func readProducerID(batch []byte) int64 {
	if len(batch) < producerFieldsEnd {
		return -1
	}
	return int64(binary.BigEndian.Uint64(batch[producerIDOffset:]))
}

// readBatchSequence returns the epoch and base sequence of a batch, which must have a producer ID.
func readBatchSequence(batch []byte) batchSequence {
	return batchSequence{
		int16(binary.BigEndian.Uint16(batch[producerEpochOffset:])),
		int32(binary.BigEndian.Uint32(batch[baseSequenceOffset:])),
	}
}
