package storage

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	earliest = -2
	latest   = -1
)

func (m *model) listOffsets(partitions []*partition, timestamp int64, isolation int8) map[*partition]int64 {
	req := &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: -1, IsolationLevel: isolation}
	for _, t := range m.topics {
		listed := kmsg.ListOffsetsRequestTopic{Topic: t.name}
		for _, p := range partitions {
			if p.topic == t {
				listed.Partitions = append(listed.Partitions,
					kmsg.ListOffsetsRequestTopicPartition{Partition: p.index, CurrentLeaderEpoch: -1, Timestamp: timestamp})
			}
		}
		if len(listed.Partitions) > 0 {
			req.Topics = append(req.Topics, listed)
		}
	}
	offsets := map[*partition]int64{}
	for _, t := range m.call(req).(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			offsets[m.partition(t.Topic, p.Partition)] = p.Offset
		}
	}
	if len(offsets) != len(partitions) {
		m.fail("partition omitted", "the ListOffsets response has %d partitions, want %d", len(offsets), len(partitions))
	}
	return offsets
}

// sync adds to the model what the broker may do without an acknowledgement: markers, retention and the writes in doubt. Any
// other difference in the start or end offsets is a fault.
func (m *model) sync(partitions ...*partition) {
	starts, ends := m.listOffsets(partitions, earliest, 0), m.listOffsets(partitions, latest, 0)
	for _, p := range partitions {
		if ends[p] < p.end {
			m.fail("end offset went back", "%v [%d, %d) ends at %d", p, p.start, p.end, ends[p])
		}
		for p.end < ends[p] {
			m.readTail(p)
		}
		m.observeStart(p, starts[p])
	}
}

// readTail appends at least one batch that the broker has after the model's end.
func (m *model) readTail(p *partition) {
	result := m.send(fetch{version: 12, maxBytes: maxResponseBytes, positions: []position{{p, p.end, maxResponseBytes}}})[p]
	if result.ErrorCode == kerr.OffsetOutOfRange.Code && p.pending != nil { // retention was faster; observeStart checks its right to be
		m.adoptPending(p)
		return
	}
	batches := m.splitBatches(p, result.RecordBatches)
	if len(batches) == 0 {
		m.fail("unreadable offsets", "%v ends after %d, but a Fetch from there has no records (error %d)", p, p.end, result.ErrorCode)
	}
	for _, w := range batches {
		switch {
		case w.FirstOffset != p.end:
			m.fail("wrong offset", "%v continues at %d, want %d", p, w.FirstOffset, p.end)
		case w.Attributes&attrControl != 0:
			m.note("  %v has a marker at %d: %s", p, p.end, w.markerOutcome())
			x := m.observeMarker(p, w.ProducerID, w.markerOutcome())
			p.append(&batch{partition: p, raw: w.raw, count: 1, maxTimestamp: w.MaxTimestamp, txn: x, marker: true})
		case p.pending != nil && w.is(p.pending):
			m.adoptPending(p)
		default:
			m.fail("unexpected batch", "%v has %d records at %d that are a duplicate or were never sent", p, w.NumRecords, p.end)
		}
	}
}

func (m *model) adoptPending(p *partition) {
	b := p.pending
	m.note("  %v has the last batch at %d", p, p.end)
	if b.offset >= 0 && b.offset != p.end {
		m.fail("wrong offset", "%v has a batch at %d that was acknowledged at %d", p, p.end, b.offset)
	}
	if b.txn != nil && b.txn.marked[p] {
		m.fail("records after marker", "%v has a batch of %s at %d, after the end of its transaction", p, b.producer.name, p.end)
	}
	m.tally.records += int(b.count)
	p.append(b)
}

// observeStart checks a log start offset. It may move only by DeleteRecords, and by retention over an expired prefix.
func (m *model) observeStart(p *partition, start int64) {
	if start < p.start {
		m.fail("start offset went back", "%v [%d, %d) starts at %d", p, p.start, p.end, start)
	}
	if p.pendingStart <= start {
		p.deleteBefore(p.pendingStart)
	}
	if start == p.start {
		return
	}
	if limit := p.expiredUpTo(); start > limit {
		m.fail("unexpired records deleted", "%v [%d, %d) starts at %d, and retention may delete only before %d", p, p.start, p.end, start, limit)
	}
	m.note("  retention moved the start of %v from %d to %d", p, p.start, start)
	m.tally.expiries++
	p.deleteBefore(start)
}

// checkOffsets checks the last stable offsets that ListOffsets returns.
func (m *model) checkOffsets() {
	stable := m.listOffsets(m.partitions, latest, 1)
	for _, p := range m.partitions {
		m.checkLastStable(p, stable[p])
	}
}
