package storage

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// topic is a topic of the model, with the retention that its configs amount to.
type topic struct {
	name           string
	partitions     int32
	configs        map[string]string
	retention      time.Duration // 0: unlimited
	retentionBytes int           // 0: unlimited
	id             [16]byte
}

func modelTopics() []*topic {
	const week = 7 * 24 * time.Hour
	return []*topic{
		{name: "default", partitions: 3, retention: week},
		{name: "forever", partitions: 16, configs: map[string]string{"retention.ms": "-1", "segment.bytes": "1048576"}},
		{name: "timed", partitions: 2, retention: time.Hour, configs: map[string]string{"retention.ms": "3600000", "segment.bytes": "1048576"}},
		{name: "sized", partitions: 2, retention: week, retentionBytes: 20_000, configs: map[string]string{"retention.bytes": "20000"}},
		// The engine does not compact, so compacted topics must keep every record that retention leaves.
		{name: "compacted", partitions: 2, configs: map[string]string{"cleanup.policy": "compact"}},
		{name: "both", partitions: 1, retention: time.Hour, configs: map[string]string{"cleanup.policy": "compact,delete", "retention.ms": "3600000"}},
	}
}

// batch is a record batch or a transaction marker.
type batch struct {
	partition    *partition
	raw          []byte
	count        int64
	maxTimestamp int64
	producer     *producer    // nil unless it is idempotent
	txn          *transaction // nil outside transactions
	marker       bool
	offset       int64 // -1 until the broker has acknowledged or shown it
	stored       bool  // it is in its partition's batches
}

func (b *batch) end() int64 { return b.offset + b.count }

// partition is the model of one partition. It holds the batches that the broker must have.
type partition struct {
	topic      *topic
	index      int32
	start, end int64
	batches    []*batch // begins with the batch that contains the log start offset

	// These fields hold the effects of requests that the broker has not shown yet: a produced batch, and the log start
	// offset that a DeleteRecords request asked for.
	pending      *batch
	pendingStart int64
}

func (p *partition) String() string { return fmt.Sprintf("%s-%d", p.topic.name, p.index) }

func (p *partition) append(b *batch) {
	b.offset, b.stored = p.end, true
	p.batches, p.end = append(p.batches, b), b.end()
	if b == p.pending {
		p.pending = nil
	}
	if b.producer != nil {
		b.producer.latest[p] = b
	}
	if b.txn != nil && !b.marker {
		b.txn.batches[p] = append(b.txn.batches[p], b)
	}
}

// from returns the batches from the one that contains offset.
func (p *partition) from(offset int64) []*batch {
	i, _ := slices.BinarySearchFunc(p.batches, offset, func(b *batch, offset int64) int { return cmp.Compare(b.end()-1, offset) })
	return p.batches[i:]
}

func (p *partition) deleteBefore(offset int64) {
	if offset > p.start {
		p.batches, p.start = p.from(offset), offset
	}
}

// expiredUpTo returns the end of the prefix that retention may delete. As in Kafka, that prefix ends at the first batch that
// is neither too old nor followed by retention.bytes of other batches.
func (p *partition) expiredUpTo() int64 {
	size := 0
	for _, b := range p.batches {
		size += len(b.raw)
	}
	for _, b := range p.batches {
		size -= len(b.raw)
		old := p.topic.retention > 0 && time.Since(time.UnixMilli(b.maxTimestamp)) > p.topic.retention
		if !old && (p.topic.retentionBytes == 0 || size < p.topic.retentionBytes) {
			return max(b.offset, p.start)
		}
	}
	return p.end
}
