package engine

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch/batchtest"
	"github.com/brokerlab/brokerlab/broker/internal/engine/datadir"
	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/broker/internal/panics"
)

// obstruct makes writes to a file of the data directory fail, by putting a directory in its place.
func (l *testLog) obstruct(file string) (undo func()) {
	l.Helper()
	path := filepath.Join(l.o.Dir, file)
	if err := errors.Join(os.RemoveAll(path), os.MkdirAll(path, 0o700)); err != nil {
		l.Fatal(err)
	}
	return func() {
		if err := os.Remove(path); err != nil {
			l.Fatal(err)
		}
	}
}

func TestAFailedWriteStopsTheEngineAndIsNotAcknowledged(t *testing.T) {
	t.Parallel()
	for file, req := range map[string]kmsg.Request{
		"topics.json.tmp": &kmsg.CreateTopicsRequest{
			Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "lost", NumPartitions: 1, ReplicationFactor: 1}},
		},
		"partitions/t-1/0.dat": produceRequest(12, "t", 1, batchtest.Make(1, 7, 0, 0)),
		"pids.log": &kmsg.InitProducerIDRequest{
			Version: 4, TransactionalID: new("txn"), TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1,
		},
		"engine.log_starts.json": &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}},
		}},
		datadir.GroupConfigsFile: &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "consumer.session.timeout.ms", Value: new("50000")}},
		}}},
	} {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			owner := panics.New(slog.New(slog.DiscardHandler))
			l := newTestLog(t, Options{Dir: t.TempDir(), Panics: owner}, 2)
			l.append(0, batchtest.Plain(2))
			undo := l.obstruct(file)
			if resp, err := l.e.Request(t.Context(), req); !errors.Is(err, link.ErrClosed) {
				t.Errorf("the request = %+v, %v; want link.ErrClosed", resp, err)
			}
			undo()
			if resp, err := l.e.Request(t.Context(), req); !errors.Is(err, link.ErrClosed) {
				t.Errorf("its retry = %+v, %v; want link.ErrClosed", resp, err)
			}
			<-owner.Failed()
			if owner.Count() != 0 {
				t.Errorf("%d panics were counted, want none", owner.Count())
			}
			l.o.Panics = nil
			l.restart()
			l.wantOffsets("after the restart", 0, 2)
			if resp, err := l.e.Request(t.Context(), req); err != nil {
				t.Errorf("the request after the restart = %+v, %v; want a response", resp, err)
			}
		})
	}
}

// kfake saves the broker's configs too, but no start reads them. A broker without a free descriptor must survive a change.
func TestAFailedWriteOfAnUnusedFileStopsNothing(t *testing.T) {
	t.Parallel()
	l := newTestLog(t, Options{Dir: t.TempDir()}, 1)
	undo := l.obstruct("broker_configs.json.tmp")
	err := l.e.SetDynamicConfigs(t.Context(), DynamicConfigs{ClusterWide: map[string]string{"message.max.bytes": "5000"}})
	if err != nil {
		t.Errorf("SetDynamicConfigs() = %v, want nil", err)
	}
	undo()
	l.commitOffset(1)
}

// kfake writes the markers in a random order. Half of the rounds let it write none.
func TestACommitWhoseMarkerCannotBeWrittenLeavesAllOrNothing(t *testing.T) {
	t.Parallel()
	for round := range 10 {
		l := newTestLog(t, Options{Dir: t.TempDir()}, 2)
		txn := l.newTxnProducer()
		txn.send(0, 1)
		txn.sendOffset(5)
		l.restart() // kfake opens the segments again for the markers
		undos := []func(){l.obstruct("partitions/t-1/0.idx")}
		if round%2 == 0 {
			undos = append(undos, l.obstruct("partitions/t-0/0.idx"))
		}
		id := txn.identity
		commit := &kmsg.EndTxnRequest{Version: 5, TransactionalID: id.TransactionalID, ProducerID: id.ID, ProducerEpoch: id.Epoch, Commit: true}
		if resp, err := l.e.Request(t.Context(), commit); !errors.Is(err, link.ErrClosed) {
			t.Fatalf("EndTxn = %+v, %v; want link.ErrClosed", resp, err)
		}
		for _, undo := range undos {
			undo()
		}
		l.restart()
		isCommitted := txn.end(5, true) == 0
		if got := l.committedOffset(); (got == 5) != isCommitted {
			t.Errorf("committed offset = %d, but the retry reports a commit: %t", got, isCommitted)
		}
		for _, p := range l.fetchAll(1 << 20) {
			if isAborted := len(p.AbortedTransactions) > 0; isAborted == isCommitted || p.LastStableOffset != 2 {
				t.Errorf("partition %d: aborted: %t, last stable offset %d; want %t and 2", p.Partition, isAborted, p.LastStableOffset, !isCommitted)
			}
		}
	}
}
