package engine

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch/batchtest"
)

func TestAFetchAtAnyLimitHasEveryPartitionAndItsAbortedTransactions(t *testing.T) {
	t.Parallel()
	l := newTestLog(t, Options{}, 3)
	x := l.newTxnProducer()
	x.send(0, 0, 0, 1, 1, 2, 2, 2)
	l.requireNoError(x.end(3, false))
	size := int32(len(batchtest.Plain(1)))
	for limit := int32(0); limit < 13*size; limit += size / 2 {
		partitions, total := l.fetchAll(limit), 0
		if len(partitions) != 3 {
			t.Fatalf("limit %d: %d partitions, want 3", limit, len(partitions))
		}
		for i, p := range partitions {
			total += len(p.RecordBatches)
			if want := []int64{4, 3, 4}[i]; int(p.Partition) != i || p.HighWatermark != want || p.LastStableOffset != want {
				t.Errorf("limit %d: partition %d = %+v, want the end offset %d", limit, i, p, want)
			}
			if want := min(len(p.RecordBatches), 1); len(p.AbortedTransactions) != want {
				t.Errorf("limit %d: partition %d has %d bytes and %d aborted transactions", limit, i, len(p.RecordBatches), len(p.AbortedTransactions))
			}
		}
		if total == 0 || total > int(max(limit, size)) {
			t.Errorf("limit %d: %d bytes, want at least a batch and no more than the limit", limit, total)
		}
	}
}

func TestAFetchIsCompletedEvenIfKfakeTruncatesItAgain(t *testing.T) {
	t.Parallel()
	l := newTestLog(t, Options{}, 1, "max.message.bytes=50000000")
	l.append(0, batchtest.Plain(1<<20))
	req := fetchRequest("t", 0)
	const times = 300 // more than 2 GiB of first batches
	req.Topics[0].Partitions = slices.Repeat(req.Topics[0].Partitions, times)
	if got := mustRequest[*kmsg.FetchResponse](t, l.e, req).Topics[0].Partitions; len(got) != times || len(got[1].RecordBatches) != 0 {
		t.Errorf("%d partitions, want %d with records in the first alone", len(got), times)
	}
}

func TestRecordsDeletedDuringAFetchLeaveRoomForTheNextPartition(t *testing.T) {
	t.Parallel()
	l := newTestLog(t, Options{}, 2)
	x := l.newTxnProducer()
	x.send(0, 0, 1, 1)
	l.requireNoError(x.end(3, false))

	req := fetchRequest("t", 0)
	req.IsolationLevel = readCommitted
	req.MaxBytes = 1
	req.Topics[0].Partitions = slices.Repeat(req.Topics[0].Partitions, 2)
	req.Topics[0].Partitions[1].Partition = 1
	plan, err := planFetch(l.e, req)
	for err == nil && plan.response == nil {
		resp, sendErr := l.e.rawRequest(t.Context(), plan.req)
		if sendErr != nil {
			t.Fatal(sendErr)
		}
		l.deleteBefore(1)
		plan, err = plan.next(resp)
	}
	if err != nil {
		t.Fatal(err)
	}

	got := plan.response.(*kmsg.FetchResponse).Topics[0].Partitions
	if len(got) != 2 || got[0].ErrorCode != kerr.OffsetOutOfRange.Code {
		t.Fatalf("partitions = %+v, want two, the first with OFFSET_OUT_OF_RANGE", got)
	}
	if len(got[1].RecordBatches) == 0 || len(got[1].AbortedTransactions) != 1 {
		t.Errorf("second partition = %+v, want a batch and its aborted transaction", got[1])
	}
}

func TestTheLastStableOffsetIsNotBeforeTheLogStart(t *testing.T) {
	t.Parallel()
	l := newTestLog(t, Options{}, 1)
	l.newTxnProducer().send(0, 0, 0)
	l.deleteBefore(2)
	req := &kmsg.ListOffsetsRequest{Version: 6, ReplicaID: -1, IsolationLevel: readCommitted}
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: latestOffset}}}}
	listed := mustRequest[*kmsg.ListOffsetsResponse](t, l.e, req).Topics[0].Partitions[0].Offset
	if fetched := l.fetchAll(1)[0].LastStableOffset; listed != 2 || fetched != 2 {
		t.Errorf("last stable offset = %d in ListOffsets and %d in Fetch, want 2", listed, fetched)
	}
}
