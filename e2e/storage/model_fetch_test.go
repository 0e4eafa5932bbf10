package storage

import (
	"bytes"
	"cmp"
	bin "encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxResponseBytes bounds the records of a Fetch response, unless its first batch is larger.
const maxResponseBytes = 8 << 20

// fetch is a Fetch request.
type fetch struct {
	version   int16
	maxBytes  int32
	committed bool // read_committed
	session   bool // it asks for a fetch session. The response to that is a full one, whether it gets the session or not.
	wait      bool // it is a long poll, though a short one
	positions []position
}

type position struct {
	partition *partition
	offset    int64
	maxBytes  int32
}

type fetched = kmsg.FetchResponseTopicPartition

func (f fetch) String() string {
	var s strings.Builder
	fmt.Fprintf(&s, "Fetch v%d, MaxBytes %d, read_committed %t, session %t, wait %t:", f.version, f.maxBytes, f.committed, f.session, f.wait)
	for _, at := range f.positions {
		fmt.Fprintf(&s, " %v@%d/%d", at.partition, at.offset, at.maxBytes)
	}
	return s.String()
}

// send returns the response to f, which must have each requested partition once.
func (m *model) send(f fetch) map[*partition]*fetched {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MaxBytes = f.version, f.maxBytes
	if f.committed {
		req.IsolationLevel = 1
	}
	if f.session {
		req.SessionEpoch = 0
	}
	if f.wait {
		req.MinBytes, req.MaxWaitMillis = 1<<20, 2
	}
	for _, at := range f.positions {
		// As Java's consumer does, name a topic again where the order of the partitions needs that.
		t := at.partition.topic
		if len(req.Topics) == 0 || req.Topics[len(req.Topics)-1].Topic != t.name {
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: t.name, TopicID: t.id})
		}
		p, last := kmsg.NewFetchRequestTopicPartition(), &req.Topics[len(req.Topics)-1]
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = at.partition.index, at.offset, at.maxBytes
		last.Partitions = append(last.Partitions, p)
	}
	m.tally.fetches++
	resp := m.try(req).(*kmsg.FetchResponse)
	if resp.ErrorCode != 0 {
		m.fail("request refused", "%v: %v", f, kerr.ErrorForCode(resp.ErrorCode))
	}
	results, n := map[*partition]*fetched{}, 0
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			results[m.partition(m.topicName(t.Topic, t.TopicID), t.Partitions[i].Partition)] = &t.Partitions[i]
			n++
		}
	}
	for _, at := range f.positions {
		if results[at.partition] == nil {
			m.fail("partition omitted", "the response lacks %v. %v", at.partition, f)
		}
	}
	if n != len(f.positions) {
		m.fail("partition repeated", "the response has %d partitions, want %d. %v", n, len(f.positions), f)
	}
	return results
}

// wireBatch is a batch of a Fetch response.
type wireBatch struct {
	kmsg.RecordBatch

	raw []byte
}

// splitBatches returns the whole batches of a partition. The protocol allows a truncated one at the end.
func (m *model) splitBatches(p *partition, data []byte) (batches []wireBatch) {
	for len(data) >= 12 {
		size := 12 + int(bin.BigEndian.Uint32(data[8:]))
		if size > len(data) {
			break
		}
		b := wireBatch{raw: data[:size]}
		if err := b.ReadFrom(b.raw); err != nil {
			m.fail("corrupt batch", "%v: %v", p, err)
		}
		batches, data = append(batches, b), data[size:]
	}
	return batches
}

func (w *wireBatch) is(b *batch) bool {
	return bytes.Equal(w.raw[producerBytes:], b.raw[producerBytes:])
}

// markerOutcome returns the transaction outcome that a control batch records.
func (w *wireBatch) markerOutcome() outcome {
	var r kmsg.Record
	// A control record's key is a 16-bit version and a 16-bit type. Type 1 is a commit.
	if r.ReadFrom(w.Records) == nil && len(r.Key) == 4 && r.Key[3] == 1 {
		return committed
	}
	return aborted
}

// check sends f, checks the response against the model, and returns where each partition continues.
func (m *model) check(f fetch) map[*partition]int64 {
	next, total, count := map[*partition]int64{}, 0, 0
	results := m.send(f)
	for _, at := range f.positions {
		p, result := at.partition, results[at.partition]
		if !m.checkPartitionState(f, at, result) {
			next[p] = p.start
			continue
		}
		batches := m.splitBatches(p, result.RecordBatches)
		next[p] = m.checkBatches(f, at, batches)
		if f.committed {
			m.checkAborted(f, at, batches, result.AbortedTransactions)
		}
		// Only the first batch of a response may exceed the limits, and the first partition with records must get one.
		if len(batches) == 0 && count == 0 && at.offset < m.visibleEnd(f, p) {
			m.fail("partition starved", "%v is the first partition with records, and got none. %v", p, f)
		}
		total, count = total+len(result.RecordBatches), count+len(batches)
		if len(batches) > 0 && count > 1 && (len(result.RecordBatches) > int(at.maxBytes) || total > min(int(f.maxBytes), maxResponseBytes)) {
			m.fail("limit exceeded", "%v has %d bytes, which makes %d in the response. %v", p, len(result.RecordBatches), total, f)
		}
	}
	return next
}

// visibleEnd returns the offset up to which f can read p.
func (m *model) visibleEnd(f fetch, p *partition) int64 {
	if f.committed {
		return m.lastStable(p)
	}
	return p.end
}

// checkPartitionState checks the error and the offsets of a fetched partition, and reports whether the position is in range.
func (m *model) checkPartitionState(f fetch, at position, result *fetched) bool {
	p := at.partition
	if result.ErrorCode == kerr.OffsetOutOfRange.Code {
		m.sync(p)
		if at.offset >= p.start && at.offset <= p.end {
			m.fail("offset out of range", "%v has [%d, %d). %v", p, p.start, p.end, f)
		}
		return false
	}
	if result.ErrorCode != 0 {
		m.fail("request refused", "%v: %v. %v", p, kerr.ErrorForCode(result.ErrorCode), f)
	}
	if at.offset < p.start || at.offset > p.end {
		m.fail("offset accepted", "%v has [%d, %d), want OFFSET_OUT_OF_RANGE. %v", p, p.start, p.end, f)
	}
	if f.version >= 5 {
		m.observeStart(p, result.LogStartOffset)
	}
	if result.HighWatermark != p.end {
		m.fail("wrong high watermark", "%v has %d, want %d. %v", p, result.HighWatermark, p.end, f)
	}
	m.checkLastStable(p, result.LastStableOffset)
	return true
}

// checkLastStable checks a last stable offset. Retention may have raised it before the model has seen the new start.
func (m *model) checkLastStable(p *partition, got int64) {
	want := m.lastStable(p)
	if got > want && got <= p.expiredUpTo() {
		m.sync(p)
		want = min(got, m.lastStable(p))
	}
	// Where the start offset is inside a batch and an open transaction began before it, Kafka returns that batch's offset.
	startOfBatch := want == p.start && len(p.batches) > 0 && got == p.batches[0].offset
	if got != want && !startOfBatch {
		m.fail("wrong last stable offset", "%v [%d, %d) has %d, want %d", p, p.start, p.end, got, want)
	}
}

// checkBatches checks that batches are the model's from the requested offset on, byte for byte, and returns their end.
func (m *model) checkBatches(f fetch, at position, batches []wireBatch) int64 {
	p, next := at.partition, at.offset
	want := p.from(at.offset)
	for i, got := range batches {
		switch {
		case i >= len(want) || got.FirstOffset < want[i].offset:
			m.fail("unexpected batch", "%v has a batch at %d. %v", p, got.FirstOffset, f)
		case got.FirstOffset > want[i].offset:
			m.fail("acknowledged records lost", "%v skips from %d to %d. %v", p, want[i].offset, got.FirstOffset, f)
		case !got.is(want[i]):
			m.fail("batch changed", "%v: the batch at %d has %d records, want %d. %v", p, got.FirstOffset, got.NumRecords, want[i].count, f)
		case got.FirstOffset >= m.visibleEnd(f, p):
			m.fail("unstable records delivered", "%v has a batch at %d, at or after its last stable offset. %v", p, got.FirstOffset, f)
		}
		next = want[i].end()
	}
	return next
}

// checkAborted filters batches as a read_committed consumer does, and checks that exactly the aborted ones are dropped.
func (m *model) checkAborted(f fetch, at position, batches []wireBatch, listed []kmsg.FetchResponseTopicPartitionAbortedTransaction) {
	slices.SortFunc(listed, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	p, aborting := at.partition, map[int64]bool{}
	for i, b := range p.from(at.offset)[:len(batches)] {
		for ; len(listed) > 0 && listed[0].FirstOffset < b.end(); listed = listed[1:] {
			aborting[listed[0].ProducerID] = true
		}
		id := batches[i].ProducerID
		switch {
		case b.txn == nil:
		case b.marker:
			aborting[id] = aborting[id] && b.txn.outcome != aborted
		case b.txn.outcome == aborted && !aborting[id]:
			m.fail("aborted records delivered", "%v: the batch at %d is not listed as aborted. %v", p, b.offset, f)
		case b.txn.outcome == committed && aborting[id]:
			m.fail("committed records dropped", "%v: the batch at %d is listed as aborted. %v", p, b.offset, f)
		}
	}
}

func (m *model) randomLimit() int32 {
	return pick(m, 0, 1, m.random.Int32N(2000), m.random.Int32N(20_000), m.random.Int32N(1<<20), 1<<20, 50<<20, math.MaxInt32)
}

func (m *model) randomFetch() fetch {
	version := 4 + int16(m.random.IntN(15))
	return fetch{version: version, maxBytes: m.randomLimit(), committed: m.oneIn(2), session: version >= 7 && m.oneIn(2), wait: m.oneIn(8)}
}

func (m *model) fetchAtRandom() {
	f := m.randomFetch()
	for _, p := range m.some(pick(m, 3, len(m.partitions))) {
		offset := pick(m, p.start, p.start+m.random.Int64N(p.end-p.start+1))
		if m.oneIn(40) {
			offset = pick(m, max(p.start-1, 0), p.end+1)
		}
		f.positions = append(f.positions, position{partition: p, offset: offset, maxBytes: m.randomLimit()})
	}
	m.note("%v", f)
	m.check(f)
}

// consume reads everything with random limits.
func (m *model) consume() {
	f := m.randomFetch()
	f.wait = false
	m.consumeAll(f, m.randomLimit())
}

// consumeAll reads all partitions from start to end. Like Java's consumer, it moves the partitions that got records to the end
// of its next request. Since the first partition with records must get some, none starves.
func (m *model) consumeAll(f fetch, partitionBytes int32) {
	m.note("consume everything with %d bytes per partition, %v", partitionBytes, f)
	for _, p := range m.partitions {
		f.positions = append(f.positions, position{partition: p, offset: p.start, maxBytes: partitionBytes})
	}
	for slices.ContainsFunc(f.positions, func(at position) bool { return at.offset < m.visibleEnd(f, at.partition) }) {
		next := m.check(f)
		var waiting, served []position
		for _, at := range f.positions {
			if offset := next[at.partition]; offset == at.offset {
				waiting = append(waiting, at)
			} else {
				at.offset = offset
				served = append(served, at)
			}
		}
		f.positions = slices.Concat(waiting, served)
	}
}
