package engine

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch"
	"github.com/brokerlab/brokerlab/broker/internal/engine/batch/batchtest"
	"github.com/brokerlab/brokerlab/broker/internal/engine/datadir"
)

func TestOffsetsNeverGoBackAtARestart(t *testing.T) {
	t.Parallel()
	for _, start := range []int64{6, 7, 10} { // between batches, inside one, and the end
		l := newTestLog(t, Options{Dir: t.TempDir()}, 1)
		l.append(0, slices.Repeat([][]byte{batchtest.Plain(2)}, 5)...)
		l.deleteBefore(start)
		end, kill := int64(10), func() { l.kill() }
		write := func() { l.append(0, batchtest.Plain(1)); end++ }
		for i, step := range []func(){kill, l.restart, l.restart, kill, write, kill, l.restart, write, l.restart, write, kill} {
			epoch := l.partitionInfo().Epoch
			step()
			l.wantOffsets(fmt.Sprintf("step %d", i), start, end)
			if now := l.partitionInfo().Epoch; now < epoch {
				t.Errorf("start %d, step %d: the leader epoch fell from %d to %d", start, i, epoch, now)
			}
		}
		if got := l.deleteBefore(3); got != start {
			t.Errorf("low watermark after deleting what is gone = %d, want %d", got, start)
		}
	}
}

func TestARecreatedTopicStartsAtZero(t *testing.T) {
	t.Parallel()
	l := newTestLog(t, Options{Dir: t.TempDir()}, 1)
	l.append(0, batchtest.Plain(5))
	l.deleteBefore(latestOffset)
	l.requireNoError(mustRequest[*kmsg.DeleteTopicsResponse](t, l.e, &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"t"}}).Topics[0].ErrorCode)
	createTopic(t, l.e, "t", 1)
	l.append(0, batchtest.Plain(7))
	l.kill()
	l.wantOffsets("after a kill", 0, 7)
}

// damage returns a change of one file for [testLog.kill].
func damage(t *testing.T, file string, change func([]byte) []byte) func(dir string) {
	t.Helper()
	return func(dir string) {
		raw, err := os.ReadFile(filepath.Join(dir, file))
		if err == nil {
			err = datadir.WriteFile(filepath.Join(dir, file), change(raw))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestOffsetsCommittedAfterATornEntrySurvive(t *testing.T) {
	t.Parallel()
	l := newTestLog(t, Options{Dir: t.TempDir()}, 1)
	l.commitOffset(2)
	l.kill(damage(t, "groups.log", func(raw []byte) []byte { return append(raw, raw[:20]...) }))
	l.commitOffset(9)
	l.kill()
	if got := l.committedOffset(); got != 9 {
		t.Errorf("committed offset = %d, want 9", got)
	}
}

// halfEntryBefore returns a damage function that puts the first half of a state log's last entry before that entry, as a
// failed write and its retry did in release 0.10.0.
func halfEntryBefore(t *testing.T, file string) func(dir string) {
	t.Helper()
	return damage(t, file, func(raw []byte) []byte {
		const headerSize = 10
		last := bytes.LastIndex(raw, []byte(`{"type"`)) - headerSize
		return slices.Concat(raw[:(last+len(raw))/2], raw[last:])
	})
}

func TestEntriesBehindAHalfEntryAreReadAndTheStartWarnsOnce(t *testing.T) {
	t.Parallel()
	var logged bytes.Buffer
	warnings := slog.NewJSONHandler(&logged, &slog.HandlerOptions{Level: slog.LevelWarn})
	l := newTestLog(t, Options{Dir: t.TempDir(), Log: slog.New(warnings)}, 1)
	l.commitOffset(2)
	l.commitOffset(9)
	l.newTxnProducer()
	lastEpoch := l.newTxnProducer().identity.Epoch
	l.kill(halfEntryBefore(t, "groups.log"), halfEntryBefore(t, "pids.log"))
	l.kill()
	if got := l.committedOffset(); got != 9 {
		t.Errorf("committed offset = %d, want 9", got)
	}
	if got := l.newTxnProducer().identity.Epoch; got != lastEpoch+1 {
		t.Errorf("epoch = %d, want %d", got, lastEpoch+1)
	}
	var files []string
	for line := range bytes.Lines(logged.Bytes()) {
		var warning struct {
			File    string `json:"file"`
			Dropped int    `json:"bytes_dropped"`
		}
		if json.Unmarshal(line, &warning) == nil && warning.Dropped > 0 {
			files = append(files, filepath.Base(warning.File))
		}
	}
	if want := []string{"groups.log", "pids.log"}; !slices.Equal(files, want) {
		t.Errorf("the starts warned of %q, want %q", files, want)
	}
}

func TestALogThatLostItsEndContinuesAtItsStartOffset(t *testing.T) {
	t.Parallel()
	l := newTestLog(t, Options{Dir: t.TempDir()}, 1)
	one := batchtest.Plain(1)
	l.append(0, one, one, one, one)
	l.deleteBefore(3)
	l.kill(damage(t, "partitions/t-0/0.dat", func(raw []byte) []byte { return raw[:len(one)+5] }))
	l.wantOffsets("after a power failure", 3, 3)
}

// wantOutcome checks how the last transaction, of one record in each partition, has ended.
func (l *testLog) wantOutcome(committed bool) {
	l.Helper()
	partitions := l.fetchAll(1 << 20)
	for i := range partitions {
		if p := &partitions[i]; p.LastStableOffset != p.HighWatermark || committed == (len(p.AbortedTransactions) > 0) {
			l.Errorf("partition %d is stable to %d of %d with aborted transactions %v, want committed=%t",
				p.Partition, p.LastStableOffset, p.HighWatermark, p.AbortedTransactions, committed)
		}
	}
}

func TestAKillDuringACommitLeavesAllOrNothing(t *testing.T) {
	t.Parallel()
	for markers := range 3 {
		l := newTestLog(t, Options{Dir: t.TempDir()}, 3)
		x := l.newTxnProducer()
		x.send(0, 1, 2)
		x.sendOffset(5)
		if err := l.e.journal.BeginCommit(x.identity); err != nil {
			t.Fatal(err)
		}
		var written []func(string)
		for p := range markers {
			marker := batch.Marker(1, l.partitionInfo().Epoch, x.identity.ID, x.identity.Epoch, true)
			written = append(written, damage(t, fmt.Sprintf("partitions/t-%d/0.dat", p), func(raw []byte) []byte { return append(raw, marker...) }))
		}
		l.kill(written...)
		l.kill()
		committed := markers > 0
		l.wantOutcome(committed)
		if offset, code := l.committedOffset(), x.end(3, true); (offset == 5) != committed || (code == 0) != committed {
			t.Errorf("after %d markers: the group's offset is %d and a repeated commit gets error %d", markers, offset, code)
		}
	}
}

func TestAnEarlierCommitDoesNotCommitAnOpenTransaction(t *testing.T) {
	t.Parallel()
	l := newTestLog(t, Options{Dir: t.TempDir()}, 2)
	x := l.newTxnProducer()
	x.send(0)
	l.requireNoError(x.end(3, true))
	x.send(1)
	l.kill()
	if p := l.fetchAll(1 << 20); len(p[0].AbortedTransactions) != 0 || len(p[1].AbortedTransactions) != 1 {
		t.Errorf("aborted transactions = %v and %v, want only one in the second partition", p[0].AbortedTransactions, p[1].AbortedTransactions)
	}
}

func TestATransactionThatWasOpenAtAStopIsAbortedByAKill(t *testing.T) {
	t.Parallel()
	l := newTestLog(t, Options{Dir: t.TempDir()}, 2)
	l.newTxnProducer().send(0, 1)
	l.restart()
	l.kill()
	l.wantOutcome(false)
	l.restart()
	l.wantOutcome(false)
}

func TestACommitOfOffsetsThatAKillLostIsNotAcknowledged(t *testing.T) {
	t.Parallel()
	for _, version := range []int16{3, 5} {
		l := newTestLog(t, Options{Dir: t.TempDir()}, 1)
		x := l.newTxnProducer()
		x.sendOffset(1)
		l.requireNoError(x.end(3, true))
		x.sendOffset(2)
		l.kill()
		if code, offset := x.end(version, true), l.committedOffset(); code == 0 || offset != 1 {
			t.Errorf("EndTxn v%d = error %d and the offset is %d, want an error and 1", version, code, offset)
		}
	}
}

func TestAnIdleTransactionalProducerContinuesAfterAKill(t *testing.T) {
	t.Parallel()
	l := newTestLog(t, Options{Dir: t.TempDir()}, 1)
	x := l.newTxnProducer()
	for offset := range int64(3) {
		x.send(0)
		x.sendOffset(offset)
		l.requireNoError(x.end(3, true))
		l.kill()
	}
	l.wantOutcome(true)
}
