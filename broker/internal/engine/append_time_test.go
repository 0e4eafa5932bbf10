package engine

import (
	"bytes"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch"
)

// appendTimesOf returns the timestamp of each batch, or -1 for a batch without the LogAppendTime flag.
func appendTimesOf(t *testing.T, records []byte) (times []int64) {
	t.Helper()
	for b := range batch.All(records) {
		var header kmsg.RecordBatch
		if err := header.ReadFrom(b); err != nil || !batch.HasValidCRC(b) || batch.HasAppendTime(b) {
			t.Fatalf("batch %+v: %v, want a valid checksum and only Kafka's attributes", header, err)
		}
		if header.Attributes&batch.AttrLogAppendTime == 0 {
			header.MaxTimestamp = -1
		}
		times = append(times, header.MaxTimestamp)
	}
	return times
}

func TestAppendTimesAreReportedFetchedAndKeptAfterAKill(t *testing.T) {
	t.Parallel()
	l := newTestLog(t, Options{Dir: t.TempDir()}, 1)
	l.append(0, batchWithTimestamp(5))
	defaults := DynamicConfigs{ClusterWide: map[string]string{"log.message.timestamp.type": logAppendTime}}
	if err := l.e.SetDynamicConfigs(t.Context(), defaults); err != nil {
		t.Fatal(err)
	}
	sent, before := batchWithTimestamp(5), time.Now().UnixMilli()
	resp := mustRequest[*kmsg.ProduceResponse](t, l.e, produceRequest(12, "t", 0, sent))
	reported := resp.Topics[0].Partitions[0].LogAppendTime
	if reported < before || reported > time.Now().UnixMilli() {
		t.Fatalf("LogAppendTime = %d, want a time from %d until now", reported, before)
	}
	if !bytes.Equal(sent, batchWithTimestamp(5)) {
		t.Error("the engine changed the caller's request")
	}
	for _, step := range []func(){func() {}, func() { l.kill() }, l.restart} {
		step()
		if got, want := appendTimesOf(t, l.fetchAll(1 << 20)[0].RecordBatches), []int64{-1, reported}; !slices.Equal(got, want) {
			t.Fatalf("fetched append times = %v, want %v", got, want)
		}
	}
}

func TestAppendTimesRiseWithOffsetsWhileOtherTopicsChange(t *testing.T) {
	t.Parallel()
	const producers, batches = 8, 200
	l := newTestLog(t, Options{}, 1, "message.timestamp.type=LogAppendTime")
	var wg sync.WaitGroup
	for range producers {
		wg.Go(func() {
			for range batches {
				l.e.settings.invalidate("t")
				if _, err := l.e.Request(t.Context(), produceRequest(12, "t", 0, batchWithTimestamp(5))); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	times := appendTimesOf(t, l.fetchAll(1 << 20)[0].RecordBatches)
	if len(times) != producers*batches || !slices.IsSorted(times) || times[0] < 0 {
		t.Errorf("append times = %v, want %d in order", times, producers*batches)
	}
}

func TestRetentionCountsFromTheAppendTime(t *testing.T) {
	t.Parallel()
	l := newTestLog(t, Options{}, 1, "message.timestamp.type=LogAppendTime", "retention.ms=3600000")
	l.append(0, batchWithTimestamp(5))
	l.applyRetention(&retention{}, time.Now())
	l.wantOffsets("at once", 0, 1)
	l.applyRetention(&retention{}, time.Now().Add(61*time.Minute))
	l.wantOffsets("after an hour", 1, 1)
}
