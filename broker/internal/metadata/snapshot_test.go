package metadata

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// appendTestEntries appends n entries from testEntryRecords, numbered from first on.
func appendTestEntries(tb testing.TB, s *Store, first, n int) {
	tb.Helper()
	for i := first; i < first+n; i++ {
		if err := s.Append(testContext(tb), testEntryRecords(i)...); err != nil {
			tb.Fatal(err)
		}
	}
}

// appendBetweenSnapshots is like appendTestEntries, but lets a running snapshot finish before each entry. Otherwise one
// last snapshot could cover nearly all entries, and the log is truncated only up to the snapshot before it.
func appendBetweenSnapshots(t *testing.T, s *Store, first, n int) {
	t.Helper()
	for i := first; i < first+n; i++ {
		waitForRunningSnapshots(t, s)
		appendTestEntries(t, s, i, 1)
	}
}

func waitForRunningSnapshots(tb testing.TB, stores ...*Store) {
	tb.Helper()
	for _, s := range stores {
		testenv.Eventually(tb, "no snapshot is running", func() bool { return !s.snapshotting.Load() })
	}
}

// appendWithRetries appends test entry number i. With frequent snapshots, an entry may be deleted before its writer has
// read it back. It is then appended again.
func appendWithRetries(t *testing.T, s *Store, i int) error {
	t.Helper()
	for {
		err := s.Append(testContext(t), testEntryRecords(i)...)
		if !errors.Is(err, ErrResultLost) {
			return err
		}
	}
}

// testEntryRecords returns the records of test entry number i: an ACL that is unique to the entry, one of 7 SCRAM
// users, one of 11 configs, and a quota of that user.
func testEntryRecords(i int) []Record {
	rule := aclForHost(fmt.Sprintf("10.%d.%d.0/24", i/256%256, i%256))
	rule.Name = "topic-" + strconv.Itoa(i)
	user := alice()
	user.User = "user-" + strconv.Itoa(i%7)
	value, limit := strconv.Itoa(i), float64(i+1)
	return []Record{
		AddACL{Binding: rule},
		user,
		SetConfig{Resource: broker1, Name: "key-" + strconv.Itoa(i%11), Value: &value},
		SetQuota{Entity: Entity{{EntityUser, &user.User}, {EntityClientID, nil}}, Name: "producer_byte_rate", Value: &limit},
	}
}

// logStart returns the start offset of a store's log.
func logStart(tb testing.TB, s *Store) int64 {
	tb.Helper()
	start, err := s.log.kafka.listOffset(testContext(tb), s.log.topic, earliestOffset)
	if err != nil {
		tb.Fatal(err)
	}
	return start
}

func TestSnapshotBoundsTheReplay(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	o := Options{Dir: dir, NodeID: 1, thresholds: snapshotThresholds{entries: 20, bytes: 1 << 30}}
	s := open(t, o)
	appendTestEntries(t, s, 0, 50)
	if err := s.Append(testContext(t), RemoveACL{Binding: testEntryRecords(3)[0].(AddACL).Binding}, SetFeature{Name: "group.version", Level: 1}); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the log was shortened", func() bool { return logStart(t, s) >= 19 })
	testenv.Eventually(t, "the log knows", func() bool { return s.Image().snapshot.offset > 0 && !s.snapshotting.Load() })
	want := s.Image()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = open(t, o)
	got := s.Image()
	if got.Hash() != want.Hash() || got.Offset() != want.Offset() || got.FeatureEpoch() != want.FeatureEpoch() {
		t.Errorf("after a start: image %s at %d, features at %d, want %s at %d, %d",
			got.Hash(), got.Offset(), got.FeatureEpoch(), want.Hash(), want.Offset(), want.FeatureEpoch())
	}
	if got.snapshot != want.snapshot || got.bytesSinceSnapshot != want.bytesSinceSnapshot {
		t.Errorf("after a start: snapshot %+v and %d bytes since, want %+v and %d", got.snapshot, got.bytesSinceSnapshot, want.snapshot, want.bytesSinceSnapshot)
	}
	if n := s.ACLs().Len(); n != 49 {
		t.Errorf("%d rules, want 49", n)
	}
	appendTestEntries(t, s, 50, 10)
	if n := s.ACLs().Len(); n != 59 {
		t.Errorf("%d rules after more changes, want 59", n)
	}
}

// Restoring a snapshot yields an image with the same hash, offset and number of ACLs as the image that it was taken
// from.
func TestSnapshotRestoresTheSameImageAsTheLog(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := open(t, Options{Dir: dir, NodeID: 4})
	appendTestEntries(t, s, 0, 30)
	image := s.Image()
	id := snapshotID{node: 4, incarnation: s.incarnation, attempt: 1, offset: image.Offset()}
	var rules []acl.Binding
	for r := range s.ACLs().All() {
		rules = append(rules, r)
	}
	if err := s.takeSnapshot(testContext(t), id, image, rules); err != nil {
		t.Fatal(err)
	}
	found, err := s.log.latestSnapshot(testContext(t))
	if err != nil || found == nil || found.snapshotID != id {
		t.Fatalf("latestSnapshot() = %+v, %v, want the one just made", found, err)
	}
	index := acl.NewIndex()
	b := newImageBuilder(emptyImage(), index)
	if err := b.restore(found, func(rules []acl.Binding) { index.Add(rules...) }); err != nil {
		t.Fatal(err)
	}
	if got := b.image(); got.Hash() != image.Hash() || got.Offset() != image.Offset() || index.Len() != s.ACLs().Len() {
		t.Errorf("restored %s at %d with %d rules, want %s at %d with %d",
			got.Hash(), got.Offset(), index.Len(), image.Hash(), image.Offset(), s.ACLs().Len())
	}
}

// stageEnv is the environment variable with the snapshot stage at which a child process kills itself.
const stageEnv = "METADATA_TEST_STAGE"

// stages lists the points of a snapshot at which a process may be killed.
var stages = []string{"parts written", "end written", "log told", "log shortened"}

// killAtStageOptions returns options that make a child process kill itself at the given stage of its second snapshot.
func killAtStageOptions(stage string) Options {
	timesReached := 0
	return Options{
		thresholds: snapshotThresholds{entries: 20, bytes: 1 << 30},
		onSnapshotStage: func(currentStage string) {
			if currentStage != stage {
				return
			}
			timesReached++
			if timesReached == 2 {
				_ = unix.Kill(os.Getpid(), unix.SIGKILL) // the process dies here
				select {}
			}
		},
	}
}

func TestKillInTheMiddleOfASnapshotLosesNothing(t *testing.T) {
	t.Parallel()
	for _, stage := range stages {
		t.Run(stage, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			acked := map[string]bool{}
			for round := range 2 {
				cmd, lines := startChild(t, dir, stageEnv+"="+stage)
				for lines.Scan() {
					word, name, _ := strings.Cut(lines.Text(), " ")
					if word != "acked" {
						t.Fatalf("child says %q", lines.Text())
					}
					acked[name] = true
				}
				if err := cmd.Wait(); err == nil || cmd.ProcessState.Exited() {
					t.Fatalf("child ended with %v, want that it was killed", err)
				}
				s := open(t, Options{Dir: dir, NodeID: 1})
				configs := s.Image().Configs(Resource{Type: ResourceBroker})
				for name := range acked {
					if configs[name] == "" {
						t.Errorf("round %d: %s was acknowledged and is gone", round, name)
					}
				}
				checkChangesAreAtomic(t, s)
				if err := s.Append(testContext(t), alice()); err != nil {
					t.Errorf("round %d: Append() after a kill = %v", round, err)
				}
				if err := s.Close(); err != nil {
					t.Fatal(err)
				}
			}
			// The next snapshot succeeds and truncates the log.
			s := open(t, Options{Dir: dir, NodeID: 1, thresholds: snapshotThresholds{entries: 1, bytes: 1 << 30}})
			before := s.Image().Offset()
			appendTestEntries(t, s, 0, 2)
			testenv.Eventually(t, "the log is shortened", func() bool { return logStart(t, s) >= before-1 })
		})
	}
}

// No broker has joined, so each of the three takes snapshots whenever one is due. They must not delete parts of each
// other's snapshots.
func TestSnapshotsOfSeveralBrokersDoNotInterfere(t *testing.T) {
	t.Parallel()
	c := newSharedCluster(t, 3)
	var stores []*Store
	for id := range int32(3) {
		o := remoteOptions(c, id+1)
		o.thresholds = snapshotThresholds{entries: 5, bytes: 1 << 30}
		stores = append(stores, open(t, o))
	}
	const perStore = 60
	var wg sync.WaitGroup
	for n, s := range stores {
		wg.Go(func() {
			for i := range perStore {
				if err := appendWithRetries(t, s, n*perStore+i); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for range 5 { // a new broker can start, however the log has been truncated so far
		fresh := open(t, remoteOptions(c, 9))
		if got := fresh.Image(); got.ClusterID() != stores[0].Image().ClusterID() {
			t.Errorf("a new broker is of cluster %q", got.ClusterID())
		}
		if err := fresh.Close(); err != nil {
			t.Fatal(err)
		}
	}
	wg.Wait()
	checkNewBroker := func(wantRules int) {
		t.Helper()
		waitForRunningSnapshots(t, stores...)
		fresh := open(t, remoteOptions(c, 10))
		waitForSameImage(t, append(stores, fresh)...)
		if n := fresh.ACLs().Len(); n != wantRules {
			t.Errorf("a new broker has %d rules, want %d", n, wantRules)
		}
		if err := fresh.Close(); err != nil {
			t.Fatal(err)
		}
	}
	// Check the concurrent snapshots before later ones replace them.
	appended := len(stores) * perStore
	checkNewBroker(appended)

	// The log is truncated only up to the previous snapshot, so slow snapshots need more entries.
	testenv.Eventually(t, "the log was shortened", func() bool {
		if err := appendWithRetries(t, stores[0], appended); err != nil {
			t.Fatal(err)
		}
		appended++
		return logStart(t, stores[0]) > perStore
	})
	checkNewBroker(appended)
}

// If a broker stops in the middle of a snapshot, another broker takes one instead.
func TestAnotherBrokerTakesOverAfterAnInterruptedSnapshot(t *testing.T) {
	t.Parallel()
	for _, stage := range stages {
		t.Run(stage, func(t *testing.T) {
			t.Parallel()
			c := newSharedCluster(t, 1)
			stageReached := make(chan struct{})
			var once sync.Once
			o := remoteOptions(c, 1)
			o.thresholds = snapshotThresholds{entries: 20, bytes: 1 << 30}
			var first *Store
			o.onSnapshotStage = func(currentStage string) {
				if currentStage == stage {
					once.Do(func() { close(stageReached) })
					<-first.ctx.Done() // blocks here until the store is closed
				}
			}
			first = open(t, o)
			join(t, first, longSession)
			o = remoteOptions(c, 2)
			o.thresholds = snapshotThresholds{entries: 20, bytes: 1 << 30}
			second := open(t, o)
			join(t, second, longSession)
			appendTestEntries(t, first, 0, 20)
			select {
			case <-stageReached:
			case <-testContext(t).Done():
				t.Fatal("broker 1 takes no snapshot")
			}
			if err := first.Leave(testContext(t)); err != nil {
				t.Fatal(err)
			}
			if err := first.Close(); err != nil {
				t.Fatal(err)
			}
			appendBetweenSnapshots(t, second, 20, 60)
			testenv.Eventually(t, "broker 2 has shortened the log", func() bool { return logStart(t, second) >= 30 })
			fresh := open(t, remoteOptions(c, 3))
			waitForSameImage(t, second, fresh)
			if n := fresh.ACLs().Len(); n != 80 {
				t.Errorf("a new broker has %d rules, want 80", n)
			}
		})
	}
}

// For any contents of the snapshot topic, reading yields a snapshot, no snapshot or an error. Restoring a snapshot that
// was found either succeeds or returns an error.
func FuzzSnapshot(f *testing.F) {
	id := snapshotID{node: 1, incarnation: 2, attempt: 3, offset: 4}
	var part, end writer
	part.snapshotHeader(snapshotPart, id)
	part.uvarint(0)
	part.buf = appendRecords(part.buf, everyRecord())
	end.snapshotHeader(snapshotEnd, id)
	end.uvarint(1)
	end.varint(7)    // feature epoch
	end.uvarint(1)   // number of writer marks
	end.varint(1)    // the mark's node
	end.varint(2)    // the mark's incarnation
	end.uvarint(9)   // the mark's sequence number
	end.varint(1)    // offset of the previous snapshot
	end.varint(0)    // first part of the previous snapshot
	end.varint(10)   // size of the previous snapshot
	end.varint(1000) // bytes since the previous snapshot
	f.Add(part.buf, end.buf)
	f.Add(end.buf, part.buf)
	f.Fuzz(func(_ *testing.T, first, second []byte) {
		collector := snapshotReader{pending: map[int32]*pendingSnapshot{}}
		for _, value := range [][]byte{first, second} {
			if err := collector.add(value); err != nil {
				return
			}
		}
		if collector.newest == nil {
			return
		}
		index := acl.NewIndex()
		_ = newImageBuilder(emptyImage(), index).restore(collector.newest, func(rules []acl.Binding) { index.Add(rules...) })
	})
}
