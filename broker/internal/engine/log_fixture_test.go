package engine

import (
	"encoding/binary"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch"
	"github.com/brokerlab/brokerlab/broker/internal/engine/batch/batchtest"
	"github.com/brokerlab/brokerlab/broker/internal/engine/datadir"
)

// testLog drives the topic "t" of an engine with raw requests.
type testLog struct {
	*testing.T

	e *Engine
	o Options
}

// newTestLog opens an engine and creates the topic "t" in it. Each of configs has the form name=value.
func newTestLog(t *testing.T, o Options, partitions int32, configs ...string) *testLog {
	t.Helper()
	o.NodeID = 1
	l := &testLog{T: t, e: openEngine(t, o), o: o}
	topic := kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: partitions, ReplicationFactor: 1}
	for _, c := range configs {
		name, value, _ := strings.Cut(c, "=")
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	req := &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
	resp := mustRequest[*kmsg.CreateTopicsResponse](t, l.e, req)
	l.requireNoError(resp.Topics[0].ErrorCode)
	return l
}

// requireNoError fails the test unless a Kafka error code is 0.
func (l *testLog) requireNoError(code int16) {
	l.Helper()
	if code != 0 {
		l.Fatalf("unexpected error: %v", kerr.ErrorForCode(code))
	}
}

// restart restarts the engine after a clean stop.
func (l *testLog) restart() {
	l.Helper()
	if err := l.e.Close(); err != nil {
		l.Fatal(err)
	}
	l.e = openEngine(l.T, l.o)
}

// kill simulates a kill: it copies the data directory, applies each damage function, and opens an engine on the copy.
func (l *testLog) kill(damage ...func(dir string)) {
	l.Helper()
	l.o.Dir = copyAsAfterKill(l.T, l.o.Dir)
	for _, d := range damage {
		d(l.o.Dir)
	}
	l.e = openEngine(l.T, l.o)
}

// batchWithTimestamp returns a batch of one record with a timestamp.
func batchWithTimestamp(millis int64) []byte {
	b := batchtest.Plain(1)
	const firstTimestampAt, maxTimestampAt = 27, 35
	binary.BigEndian.PutUint64(b[firstTimestampAt:], uint64(millis))
	binary.BigEndian.PutUint64(b[maxTimestampAt:], uint64(millis))
	return batchtest.UpdateCRC(b)
}

// append produces each batch to a partition of the test's topic, in a request of its own.
func (l *testLog) append(partition int32, batches ...[]byte) {
	l.Helper()
	for _, b := range batches {
		req := produceRequest(12, "t", partition, b)
		resp := mustRequest[*kmsg.ProduceResponse](l.T, l.e, req)
		l.requireNoError(resp.Topics[0].Partitions[0].ErrorCode)
	}
}

// deleteBefore deletes the records before an offset in partition 0, and returns the new log start offset.
func (l *testLog) deleteBefore(offset int64) (lowWatermark int64) {
	l.Helper()
	topic := kmsg.DeleteRecordsRequestTopic{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}}
	req := &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{topic}}
	p := mustRequest[*kmsg.DeleteRecordsResponse](l.T, l.e, req).Topics[0].Partitions[0]
	l.requireNoError(p.ErrorCode)
	return p.LowWatermark
}

// partitionInfo returns kfake's state of partition 0 of the test's topic.
func (l *testLog) partitionInfo() *kfake.PartitionInfo {
	return l.e.backend.(*kfakeBackend).cluster.PartitionInfo("t", 0)
}

// wantOffsets checks the log start offset and the high-water mark of partition 0. The when parameter names the step of
// the test in a failure message.
func (l *testLog) wantOffsets(when string, start, end int64) {
	l.Helper()
	if i := l.partitionInfo(); i.LogStartOffset != start || i.HighWatermark != end {
		l.Fatalf("%s: offsets %d to %d, want %d to %d", when, i.LogStartOffset, i.HighWatermark, start, end)
	}
}

// fetchAll reads every partition from offset 0 with isolation level read_committed.
func (l *testLog) fetchAll(maxBytes int32) []kmsg.FetchResponseTopicPartition {
	l.Helper()
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MaxBytes, req.IsolationLevel = 12, maxBytes, readCommitted
	topic := kmsg.FetchRequestTopic{Topic: "t"}
	for n := range int32(l.e.PartitionCount("t")) {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.PartitionMaxBytes = n, 1<<20
		topic.Partitions = append(topic.Partitions, p)
	}
	req.Topics = append(req.Topics, topic)
	return mustRequest[*kmsg.FetchResponse](l.T, l.e, req).Topics[0].Partitions
}

// testTxn is a transactional producer whose epoch stays the same from one transaction to the next.
type testTxn struct {
	*testLog

	identity  datadir.Producer
	sequences map[int32]int32
}

// newTxnProducer initializes a producer with the transactional ID "txn".
func (l *testLog) newTxnProducer() *testTxn {
	l.Helper()
	id, epoch := initProducer(l.T, l.e, "txn")
	return &testTxn{l, datadir.Producer{TransactionalID: "txn", ID: id, Epoch: epoch}, map[int32]int32{}}
}

// send writes one transactional record to each of the partitions.
func (txn *testTxn) send(partitions ...int32) {
	txn.Helper()
	for _, p := range partitions {
		b := batchtest.Make(1, txn.identity.ID, txn.identity.Epoch, txn.sequences[p])
		b[batch.AttributesAt+1] |= batch.AttrTransactional // the flag is in the low byte of the attributes
		txn.sequences[p]++
		txn.append(p, batchtest.UpdateCRC(b))
	}
}

// sendOffset adds an offset of group "g" for partition 0 to the transaction.
func (txn *testTxn) sendOffset(offset int64) {
	txn.Helper()
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.Version = 5
	req.TransactionalID = "txn"
	req.Group = "g"
	req.ProducerID, req.ProducerEpoch = txn.identity.ID, txn.identity.Epoch
	req.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset}}}}
	txn.requireNoError(mustRequest[*kmsg.TxnOffsetCommitResponse](txn.T, txn.e, req).Topics[0].Partitions[0].ErrorCode)
}

// end commits or aborts the transaction with an EndTxn request of the given version, and returns the error code.
func (txn *testTxn) end(version int16, commit bool) (code int16) {
	txn.Helper()
	req := &kmsg.EndTxnRequest{Version: version, TransactionalID: "txn", ProducerID: txn.identity.ID, ProducerEpoch: txn.identity.Epoch, Commit: commit}
	return mustRequest[*kmsg.EndTxnResponse](txn.T, txn.e, req).ErrorCode
}

// commitOffset commits an offset of group "g" for partition 0, outside any transaction.
func (l *testLog) commitOffset(offset int64) {
	l.Helper()
	req := &kmsg.OffsetCommitRequest{Version: 8, Group: "g", Generation: -1}
	req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}}}
	l.requireNoError(mustRequest[*kmsg.OffsetCommitResponse](l.T, l.e, req).Topics[0].Partitions[0].ErrorCode)
}

// committedOffset returns the offset that group "g" has committed for partition 0.
func (l *testLog) committedOffset() int64 {
	l.Helper()
	req := &kmsg.OffsetFetchRequest{Version: 7, Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
	return mustRequest[*kmsg.OffsetFetchResponse](l.T, l.e, req).Topics[0].Partitions[0].Offset
}
