package fidelity

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// both is brokerlab and Kafka, which run with the same properties.
type both struct {
	ours, kafka *peer
	// stalled is set once Kafka has timed out. It may still be working on that request, so its state is unknown.
	stalled atomic.Bool
}

// pair starts brokerlab and Kafka, both at once, and ends them with t. Properties are lines of server.properties. They come
// over those that every pair has (see [defaults]): "key=" takes one of those away. A line "ours:key=value" or
// "kafka:key=value" is for one of the two. The ports of listeners that are 0 are filled in. metadata.version is the level at
// which Kafka's storage is formatted.
//
// A pair is for what others must not see, or what needs properties of its own; cases that can share use [shared].
func pair(t *testing.T, properties ...string) *both {
	t.Helper()
	needKafka(t)
	b, err := startBoth(t.TempDir(), properties)
	t.Cleanup(func() { b.stop(t) })
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// shared is the one pair that all cases use that leave it as they found it, or use names of their own. TestMain ends it.
func shared(t *testing.T) *both {
	t.Helper()
	return theShared.get(t)
}

var theShared kept

// kept is a pair that is started when it is first asked for and lives until TestMain ends it. After a timeout of Kafka, the next
// test gets a new pair.
type kept struct {
	mu         sync.Mutex // guards the fields below
	properties []string
	both       *both
	dir        string
	err        error
}

func (k *kept) get(t *testing.T) *both {
	t.Helper()
	needKafka(t)
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.both != nil && k.both.stalled.Load() {
		if err := k.end(); err != nil {
			t.Error(err)
		}
		k.both = nil
	}
	if k.both == nil && k.err == nil {
		if k.dir, k.err = os.MkdirTemp("", "brokerlab-fidelity-"); k.err == nil { //nolint:usetesting // it outlives the test
			k.both, k.err = startBoth(k.dir, k.properties)
		}
	}
	if k.err != nil {
		t.Fatal(k.err)
	}
	return k.both
}

func (k *kept) end() error {
	if k.both == nil {
		return nil
	}
	defer func() { _ = os.RemoveAll(k.dir) }()
	return k.both.each((*peer).stop)
}

func startBoth(dir string, properties []string) (*both, error) {
	b := &both{ours: newPeer("ours", dir), kafka: newPeer("kafka", dir)}
	err := b.each(func(p *peer) error { return p.start(properties) })
	return b, err
}

// each does something to both peers at the same time.
func (b *both) each(do func(*peer) error) error {
	var group sync.WaitGroup
	var errs [2]error
	for i, p := range b.peers() {
		group.Go(func() { errs[i] = do(p) })
	}
	group.Wait()
	for i, p := range b.peers() {
		if errs[i] != nil {
			return fmt.Errorf("%s: %w", p.name, errs[i])
		}
	}
	return nil
}

func (b *both) peers() []*peer { return []*peer{b.ours, b.kafka} }

// restart stops both peers in order and starts them again on the same data and ports, with other properties than they had:
// all that pair would be given.
func (b *both) restart(t *testing.T, properties ...string) {
	t.Helper()
	b.stop(t)
	if err := b.each(func(p *peer) error { return p.start(properties) }); err != nil {
		t.Fatal(err)
	}
}

func (b *both) stop(t *testing.T) {
	t.Helper()
	if err := b.each((*peer).stop); err != nil {
		t.Error(err)
	}
	if t.Failed() {
		for _, p := range b.peers() {
			t.Logf("the end of what %s said:\n%s", p.name, p.tail())
		}
	}
}

// compare runs a case as a subtest of t: run is called with each peer, for both at the same time, and what it returns, as
// JSON, is compared. Name is the case's in differences.txt, so it has to be one of a kind: area/what. What must differ has to be
// taken out or put in order by run; [peer.view] does so for answers.
//
// If Kafka times out, the case has no reference result. It fails with that reason and t ends, since later cases depend on its state.
func (b *both) compare(t *testing.T, name string, run func(t *testing.T, p *peer) any) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		var seen [2]any
		var done [2]bool
		before := b.timeouts()
		t.Run("seen", func(t *testing.T) {
			for i, p := range b.peers() {
				t.Run(p.name, func(t *testing.T) {
					t.Parallel()
					seen[i] = run(t, p)
					done[i] = true
				})
			}
		})
		complete := done == [2]bool{true, true}
		if b.kafkaTimedOut(before) && (!complete || len(theList.odd(name, seen[0], seen[1])) > 0) {
			b.stalled.Store(true)
			theList.incomplete.Store(true)
			t.Fatalf("%s: %s", name, referenceTimedOut)
		}
		if !complete {
			theList.incomplete.Store(true)
			return
		}
		theList.judge(t, name, seen[0], seen[1])
	})
	if b.stalled.Load() {
		t.FailNow()
	}
}

// referenceTimedOut is the failure of a case for which Kafka gave no result.
const referenceTimedOut = "the reference (Apache Kafka) timed out, so nothing was compared. This is not a difference of brokerlab: " +
	"check whether other work is using the CPU"

// timeouts returns how many requests have timed out so far, at brokerlab and at Kafka.
func (b *both) timeouts() [2]int64 { return [2]int64{b.ours.timeouts.Load(), b.kafka.timeouts.Load()} }

// kafkaTimedOut reports whether more requests have timed out at Kafka than at brokerlab since before. A case may provoke a timeout
// at both.
func (b *both) kafkaTimedOut(before [2]int64) bool {
	now := b.timeouts()
	return now[1]-before[1] > now[0]-before[0]
}

// prepare runs a step between cases, such as set-up or clean-up, on each peer. If the step ends t because Kafka timed out, prepare
// reports that as the cause.
func (b *both) prepare(t *testing.T, step func(*peer)) {
	t.Helper()
	before, finished := b.timeouts(), false
	defer func() {
		if !finished && b.kafkaTimedOut(before) {
			b.stalled.Store(true)
			t.Error(referenceTimedOut)
		}
	}()
	for _, p := range b.peers() {
		step(p)
	}
	finished = true
}

func TestMain(m *testing.M) {
	flag.Parse()
	// Tests run one after another, so that Kafka gets the CPU that it needs. Only the two peers of a case run in parallel.
	if err := flag.Set("test.parallel", "2"); err != nil {
		panic(err)
	}
	begun := time.Now()
	code := m.Run()
	for _, k := range []*kept{&theShared, &theAuthority} {
		if err := k.end(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = max(code, 1)
		}
	}
	_ = os.RemoveAll(binaryDir)
	_ = os.RemoveAll(classesDir)
	whole := code == 0 && kit.RunsLong() && flag.Lookup("test.run").Value.String() == "" && flag.Lookup("test.skip").Value.String() == ""
	if gone := theList.gone(whole); len(gone) > 0 {
		for _, line := range gone {
			fmt.Fprintln(os.Stderr, line)
		}
		code = max(code, 1)
	}
	fmt.Fprintf(os.Stderr, "fidelity: brokerlab and Kafka %s: %d cases, %d fields compared, %d differ and are listed, %d s\n",
		kafkaVersion, theList.cases.Load(), theList.fields.Load(), theList.listed.Load(), int(time.Since(begun).Seconds()))
	os.Exit(code)
}

// ordered are the keys of a map, in order.
func ordered[M ~map[string]V, V any](m M) []string { return slices.Sorted(maps.Keys(m)) }
