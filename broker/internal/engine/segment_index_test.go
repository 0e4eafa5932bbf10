package engine

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch/batchtest"
)

// entrySize is the size of an entry in a segment index.
const entrySize = 15

// copyAsAfterKill copies a data directory that is in use, which gives the files that a kill would leave.
func copyAsAfterKill(t *testing.T, dir string) string {
	t.Helper()
	copied := filepath.Join(t.TempDir(), "left")
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	return copied
}

// indexTruncations returns one function for each state in which a kill can leave a segment index, keyed by subtest
// name. Each function puts an index file of the given size into that state.
func indexTruncations() map[string]func(file string, size int64) error {
	return map[string]func(string, int64) error{
		"whole":    func(string, int64) error { return nil },
		"an entry": func(file string, size int64) error { return os.Truncate(file, size-entrySize) },
		"half one": func(file string, size int64) error { return os.Truncate(file, size-7) },
		"all":      func(file string, _ int64) error { return os.Remove(file) },
	}
}

// truncateIndex applies truncate to the index of a partition's first segment.
func truncateIndex(t *testing.T, dir, partition string, truncate func(string, int64) error) {
	t.Helper()
	file := filepath.Join(dir, "partitions", partition, "0.idx")
	info, err := os.Stat(file)
	if err == nil {
		err = truncate(file, info.Size())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// Clients ignore a leader whose epoch is lower than one they have seen. The leader must also stay the same node.
func TestLeaderEpochsNeverDecreaseAfterAKill(t *testing.T) {
	t.Parallel()
	for name, truncate := range indexTruncations() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, dir, previousEpoch, previousLeader := testContext(t), t.TempDir(), int32(-1), int32(0)
			for run := range 5 {
				h, err := Listen(ctx, HostOptions{Options: Options{ClusterID: "c", Dir: dir}, Nodes: 2, Listen: "127.0.0.1:0"})
				if err != nil {
					t.Fatal(err)
				}
				served := make(chan error, 1)
				go func() { served <- h.Serve() }()
				cl, err := kgo.NewClient(kgo.SeedBrokers(h.Addr()), kgo.DefaultProduceTopic("t"))
				if err != nil {
					t.Fatal(err)
				}
				if run == 0 {
					create := kmsg.NewPtrCreateTopicsRequest()
					topic := kmsg.NewCreateTopicsRequestTopic()
					topic.Topic, topic.NumPartitions, topic.ReplicationFactor = "t", 1, 1
					create.Topics = append(create.Topics, topic)
					if _, err = create.RequestWith(ctx, cl); err != nil {
						t.Fatal(err)
					}
				}
				metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, cl)
				if err != nil {
					t.Fatal(err)
				}
				p := &metadata.Topics[0].Partitions[0]
				if p.LeaderEpoch <= previousEpoch || run > 0 && p.Leader != previousLeader {
					t.Errorf("life %d has leader %d of epoch %d, the one before had %d of epoch %d and wrote in it", run, p.Leader, p.LeaderEpoch, previousLeader, previousEpoch)
				}
				previousEpoch, previousLeader = p.LeaderEpoch, p.Leader
				for range 3 {
					if err = cl.ProduceSync(ctx, kgo.StringRecord("r")).FirstErr(); err != nil {
						t.Fatal(err)
					}
				}
				cl.Close()
				dir = copyAsAfterKill(t, dir)
				if err = h.Close(); err != nil {
					t.Fatal(err)
				}
				if err = <-served; err != nil {
					t.Fatal(err)
				}
				truncateIndex(t, dir, "t-0", truncate)
			}
		})
	}
}

func TestUncommittedRecordsAreNotReadAfterAKill(t *testing.T) {
	t.Parallel()
	for name, truncate := range indexTruncations() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, dir := testContext(t), t.TempDir()
			e := openEngine(t, Options{NodeID: 1, Dir: dir})
			createTopic(t, e, "t", 1)
			writer := func() *kgo.Client {
				return newTestServer(t, e).client(t, kgo.DefaultProduceTopic("t"), kgo.TransactionalID("writer"), kgo.ProducerBatchCompression(kgo.NoCompression()))
			}
			write := func(w *kgo.Client, value string) {
				t.Helper()
				if err := w.BeginTransaction(); err != nil {
					t.Fatal(err)
				}
				if err := w.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr(); err != nil {
					t.Fatal(err)
				}
			}
			commit := func(w *kgo.Client) {
				t.Helper()
				if err := w.EndTransaction(ctx, kgo.TryCommit); err != nil {
					t.Fatal(err)
				}
			}
			w := writer()
			write(w, "committed")
			commit(w)
			write(w, "open when it was killed")
			dir = copyAsAfterKill(t, dir)
			truncateIndex(t, dir, "t-0", truncate)
			e = openEngine(t, Options{NodeID: 1, Dir: dir})
			w = writer()
			write(w, "committed after")
			commit(w)
			dir = copyAsAfterKill(t, dir) // simulate a second kill, so that the next start scans all segments again
			e = openEngine(t, Options{NodeID: 1, Dir: dir})
			reader := newTestServer(t, e).client(t, kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
			var got []string
			for !slices.Contains(got, "committed after") {
				fetches := reader.PollFetches(ctx)
				if err := fetches.Err(); err != nil {
					t.Fatalf("after %q: %v", got, err)
				}
				fetches.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
			}
			if want := []string{"committed", "committed after"}; !slices.Equal(got, want) {
				t.Errorf("read %q, want %q", got, want)
			}
		})
	}
}

// A rebuilt index equals the one that kfake wrote, except for the timestamps, which kfake recomputes.
func TestARebuiltIndexMatchesTheOriginal(t *testing.T) {
	t.Parallel()
	t.Run("lost", func(t *testing.T) {
		t.Parallel()
		checkRebuiltIndex(t, func(file string, _ []byte) error { return os.Remove(file) })
	})
	t.Run("half an entry before the others", func(t *testing.T) {
		t.Parallel()
		checkRebuiltIndex(t, func(file string, original []byte) error {
			return os.WriteFile(file, slices.Concat(original[:entrySize/2], original), 0o600)
		})
	})
}

func checkRebuiltIndex(t *testing.T, damageIndex func(file string, original []byte) error) {
	t.Helper()
	ctx, dir := testContext(t), t.TempDir()
	e := openEngine(t, Options{NodeID: 1, Dir: dir})
	createTopic(t, e, "t", 1)
	w := newTestServer(t, e).client(t, kgo.DefaultProduceTopic("t"), kgo.TransactionalID("writer"))
	if err := w.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := w.ProduceSync(ctx, kgo.StringRecord("v")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if err := w.EndTransaction(ctx, kgo.TryCommit); err != nil {
		t.Fatal(err)
	}
	mustRequest[*kmsg.ProduceResponse](t, e, produceRequest(9, "t", 0, batchtest.Plain(10)))
	dir = copyAsAfterKill(t, dir)
	file := filepath.Join(dir, "partitions", "t-0", "0.idx")
	original, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err = damageIndex(file, original); err != nil {
		t.Fatal(err)
	}
	openEngine(t, Options{NodeID: 1, Dir: dir})
	rebuilt, err := os.ReadFile(file)
	if err != nil || len(rebuilt) != len(original) || len(rebuilt) < 3*entrySize {
		t.Fatalf("the index has %d bytes, %v, want the %d of three batches or more", len(rebuilt), err, len(original))
	}
	const indexEpochAt, timestampAt, indexTransactedAt = 2, 6, 14
	for offset := 0; offset < len(original); offset += entrySize {
		a, b := original[offset:offset+entrySize], rebuilt[offset:offset+entrySize]
		if a[0] != b[0] || !bytes.Equal(a[indexEpochAt:timestampAt], b[indexEpochAt:timestampAt]) || a[indexTransactedAt] != b[indexTransactedAt] {
			t.Errorf("entry %d = %x, want %x", offset/entrySize, b, a)
		}
	}
}
