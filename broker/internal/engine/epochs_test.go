package engine

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch/batchtest"
)

func TestAnEpochWithoutLaterRecordsEndsAtTheLogEnd(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	open := func() *Engine {
		e, err := Open(t.Context(), Options{NodeID: 1, ClusterID: "c", Dir: dir})
		if err != nil {
			t.Fatal(err)
		}
		return e
	}
	e := open()
	createTopic(t, e, "t", 1)
	mustRequest[*kmsg.ProduceResponse](t, e, produceRequest(9, "t", 0, batchtest.Plain(3)))
	for range 3 { // each start raises the leader epoch
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
		e = open()
	}
	defer func() { _ = e.Close() }()
	epochEnd := func(epoch int32) (int32, int64) {
		req := kmsg.NewPtrOffsetForLeaderEpochRequest()
		req.Version, req.ReplicaID = 4, -1
		req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1, LeaderEpoch: epoch}}}}
		p := mustRequest[*kmsg.OffsetForLeaderEpochResponse](t, e, req).Topics[0].Partitions[0]
		return p.LeaderEpoch, p.EndOffset
	}
	latest := kmsg.NewPtrListOffsetsRequest()
	latest.Version, latest.ReplicaID = 6, -1
	latest.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: -1}}}}
	currentEpoch := mustRequest[*kmsg.ListOffsetsResponse](t, e, latest).Topics[0].Partitions[0].LeaderEpoch
	if currentEpoch < 2 {
		t.Fatalf("the present epoch is %d, want one for each start", currentEpoch)
	}
	for epoch := range currentEpoch + 1 {
		if returnedEpoch, offset := epochEnd(epoch); offset != 3 || returnedEpoch < 0 || returnedEpoch > epoch {
			t.Errorf("end of epoch %d = %d, of epoch %d; want 3, of that epoch or one before", epoch, offset, returnedEpoch)
		}
	}
	for _, unknown := range []int32{currentEpoch + 1, -1} {
		if _, offset := epochEnd(unknown); offset != -1 && unknown > 0 {
			t.Errorf("end of epoch %d = %d, want none", unknown, offset)
		}
	}
}
