package storage

import (
	"slices"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// The model's requests name their versions. When the broker serves a newer one, the model must send it too.
func TestModelSendsTheNewestTransactionalRequests(t *testing.T) {
	newest := map[kmsg.Key]int16{kmsg.InitProducerID: 5, kmsg.AddPartitionsToTxn: 3, kmsg.AddOffsetsToTxn: 4, kmsg.EndTxn: 5, kmsg.TxnOffsetCommit: 6}
	m := newModel(t, embedded, 1, &tally{})
	for _, served := range m.call(&kmsg.ApiVersionsRequest{Version: 2}).(*kmsg.ApiVersionsResponse).ApiKeys {
		if sent, ok := newest[kmsg.Key(served.ApiKey)]; ok && sent != served.MaxVersion {
			t.Errorf("%s is served up to v%d, and the model sends v%d", kmsg.NameForKey(served.ApiKey), served.MaxVersion, sent)
		}
	}
}

type outcome string

const (
	undecided outcome = ""
	committed outcome = "committed"
	aborted   outcome = "aborted"
)

type transaction struct {
	producer   *producer
	partitions []*partition
	batches    map[*partition][]*batch
	marked     map[*partition]bool
	offset     string // that it commits for the group of its producer's name, if any

	ending              outcome // that EndTxn asked for
	mayAbort, mayCommit bool
	outcome             outcome
	finished            bool // all markers are written
}

func (x *transaction) isOpen() bool { return x != nil && x.outcome == undecided }

// unmarked returns the partitions where x has records and no marker.
func (x *transaction) unmarked() (partitions []*partition) {
	for _, p := range x.partitions {
		if batches := x.batches[p]; len(batches) > 0 && batches[len(batches)-1].end() > p.start && !x.marked[p] {
			partitions = append(partitions, p)
		}
	}
	return partitions
}

func (x *transaction) endRequest(o outcome) *kmsg.EndTxnRequest {
	pr := x.producer
	req := &kmsg.EndTxnRequest{Version: 4, TransactionalID: pr.name, ProducerID: pr.id, ProducerEpoch: pr.epoch, Commit: o == committed}
	if pr.bumpsEpoch {
		req.Version = 5
	}
	return req
}

// lastStable returns the last stable offset of p.
func (m *model) lastStable(p *partition) int64 {
	stable := p.end
	for _, pr := range m.producers {
		if pr.txn.isOpen() && len(pr.txn.batches[p]) > 0 {
			stable = min(stable, pr.txn.batches[p][0].offset)
		}
	}
	return max(stable, p.start)
}

func (m *model) produceInTransaction() { m.extendTransaction(pick(m, m.producers[2:]...), m.targets()) }

// extendTransaction writes to partitions in pr's transaction, which it begins if needed.
func (m *model) extendTransaction(pr *producer, partitions []*partition) {
	if !pr.ready || (!pr.txn.isOpen() && len(pr.forgotten) > 0) {
		m.initProducer(pr)
	}
	if !pr.txn.isOpen() {
		m.tally.transactions++
		pr.txn = &transaction{producer: pr, batches: map[*partition][]*batch{}, marked: map[*partition]bool{}}
	}
	x, batches := pr.txn, m.newBatches(pr, partitions)
	for _, p := range partitions {
		if slices.Contains(x.partitions, p) {
			continue
		}
		x.partitions = append(x.partitions, p)
		if !pr.bumpsEpoch {
			m.call(&kmsg.AddPartitionsToTxnRequest{
				Version: 3, TransactionalID: pr.name, ProducerID: pr.id, ProducerEpoch: pr.epoch,
				Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: p.topic.name, Partitions: []int32{p.index}}},
			})
		}
	}
	if m.oneIn(4) {
		m.commitOffsetInTransaction(x)
	}
	m.produce(pr, batches)
}

func (m *model) commitOffsetInTransaction(x *transaction) {
	pr, p, offset := x.producer, m.partitions[0], m.random.Int64N(1e6)
	m.note("%s: TxnOffsetCommit of %d", pr.name, offset)
	req := &kmsg.TxnOffsetCommitRequest{
		Version: pick[int16](m, 5, 6, 6), TransactionalID: pr.name, Group: pr.name, ProducerID: pr.id, ProducerEpoch: pr.epoch, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: p.topic.name, TopicID: p.topic.id,
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: p.index, Offset: offset, LeaderEpoch: -1}},
		}},
	}
	if !pr.bumpsEpoch {
		req.Version = pick[int16](m, 3, 4)
		m.call(&kmsg.AddOffsetsToTxnRequest{Version: req.Version, TransactionalID: pr.name, ProducerID: pr.id, ProducerEpoch: pr.epoch, Group: pr.name})
	}
	m.call(req)
	x.offset = strconv.FormatInt(offset, 10)
}

func (m *model) endTransaction() {
	if pr := pick(m, m.producers[2:]...); pr.txn.isOpen() {
		m.end(pr.txn, pick(m, committed, aborted))
	}
}

// commitWideTransaction commits over all partitions, so that a kill can land between the markers.
func (m *model) commitWideTransaction() {
	pr, kill := pick(m, m.producers[2:]...), m.killInWrite
	m.killInWrite = false
	m.extendTransaction(pr, m.partitions)
	if !m.needsAudit {
		m.killInWrite = kill
		m.end(pr.txn, committed)
	}
}

func (m *model) end(x *transaction, o outcome) {
	m.note("%s: EndTxn, %s, in %v", x.producer.name, o, x.partitions)
	x.ending, x.mayCommit, x.mayAbort = o, o == committed, o == aborted
	if resp, ok := m.write(x.endRequest(o)).(*kmsg.EndTxnResponse); ok {
		m.ended(x, o, resp)
		if !m.needsAudit {
			m.finish(x)
		}
	}
}

// ended records that the broker acknowledged EndTxn.
func (m *model) ended(x *transaction, o outcome, resp *kmsg.EndTxnResponse) {
	if x.outcome != undecided && x.outcome != o {
		m.fail("wrong EndTxn acknowledged", "%s: the transaction is %s, and the broker acknowledged it as %s", x.producer.name, x.outcome, o)
	}
	x.outcome, x.ending = o, undecided
	if x.producer.bumpsEpoch {
		x.producer.begin(resp.ProducerID, resp.ProducerEpoch)
	}
}

// observeMarker checks a marker that the broker has written against the transactions of the model.
func (m *model) observeMarker(p *partition, producerID int64, o outcome) *transaction {
	i := slices.IndexFunc(m.producers, func(pr *producer) bool { return pr.txn != nil && pr.id == producerID })
	if i < 0 {
		m.fail("unexpected marker", "%v has a marker at %d for producer %d, which has no transaction", p, p.end, producerID)
	}
	x := m.producers[i].txn
	switch {
	case x.outcome != undecided && x.outcome != o:
		m.fail("transaction not atomic", "the transaction of %s is %s, but %s in %v at %d", x.producer.name, x.outcome, o, p, p.end)
	case x.outcome == undecided && (o == committed && !x.mayCommit || o == aborted && !x.mayAbort):
		m.fail("unexpected marker", "the open transaction of %s is %s in %v at %d", x.producer.name, o, p, p.end)
	}
	x.outcome, x.marked[p] = o, true
	return x
}

// finish waits for the markers of a transaction that has ended.
func (m *model) finish(x *transaction) {
	if !kit.WaitFor(settleTime, func() bool {
		m.sync(x.partitions...)
		return len(x.unmarked()) == 0
	}) {
		m.fail("transaction not ended", "the transaction of %s has no marker in %v after %v", x.producer.name, x.unmarked(), settleTime)
	}
	x.finished = true
	if x.outcome == committed && x.offset != "" {
		m.fact(offsetKey(x.producer.name, m.partitions[0].String())).value = x.offset
	}
}

// recoverTransaction deals with a transaction that was open, or ending, at a restart. A kill of the process that stores it ends
// it. Otherwise it stays open.
func (m *model) recoverTransaction(pr *producer, killed bool) {
	x := pr.txn
	switch {
	case !pr.ready: // InitProducerId was interrupted
		m.initProducer(pr)
		m.finish(x)
	case x.ending == undecided && x.outcome == committed, x.ending == undecided && x.outcome == aborted && !x.mayAbort:
		m.finish(x)
	case killed:
		m.recoverKilledTransaction(x)
	case x.ending != undecided:
		m.note("%s: EndTxn again", pr.name)
		m.ended(x, x.ending, m.call(x.endRequest(x.ending)).(*kmsg.EndTxnResponse))
		m.finish(x)
	case x.outcome != undecided:
		m.finish(x)
	}
}

// recoverKilledTransaction checks that a producer which continues after a kill is not told of a commit that did not happen.
func (m *model) recoverKilledTransaction(x *transaction) {
	pr := x.producer
	if len(x.unmarked()) > 0 {
		m.finish(x)
	}
	if x.outcome == undecided && x.mayCommit && x.offset != "" { // its records are deleted, so no marker shows its outcome
		m.fact(offsetKey(pr.name, m.partitions[0].String())).possible = &x.offset
	}
	if x.outcome != undecided && (x.ending == committed || !pr.inDoubt && m.oneIn(2)) {
		m.note("%s: EndTxn, committed, after the kill left it %s", pr.name, x.outcome)
		if resp := m.try(x.endRequest(committed)).(*kmsg.EndTxnResponse); resp.ErrorCode == 0 {
			m.ended(x, committed, resp)
		}
	}
	m.initProducer(pr)
	m.finish(x)
}
