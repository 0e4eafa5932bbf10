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

// brokerPair holds a brokerlab broker and a Kafka broker that run with the same properties.
type brokerPair struct {
	brokerlab, kafka *brokerProcess
	// stalled is set once Kafka has timed out. It may still be working on that request, so its state is unknown.
	stalled atomic.Bool
}

// newPair starts brokerlab and Kafka in parallel, and stops them when t ends. The properties are lines of
// server.properties that override [brokerProcess.defaultProperties], and "key=" removes a default. A line
// "ours:key=value" applies only to brokerlab, and "kafka:key=value" only to Kafka. Listeners with port 0 get free
// ports. metadata.version sets the level at which Kafka's storage is formatted.
//
// Use newPair for cases that need their own properties, or whose changes would affect other cases. Otherwise use
// [sharedPair].
func newPair(t *testing.T, properties ...string) *brokerPair {
	t.Helper()
	needKafka(t)
	b, err := startPair(t.TempDir(), properties)
	t.Cleanup(func() { b.stop(t) })
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// sharedPair returns the brokerlab broker and the Kafka broker that most cases share. Such a case must undo its changes
// or use resource names of its own. TestMain stops the brokers.
func sharedPair(t *testing.T) *brokerPair {
	t.Helper()
	return sharedBrokers.get(t)
}

var sharedBrokers lazyPair

// lazyPair holds a brokerlab broker and a Kafka broker that start on first use and run until TestMain stops them. After
// Kafka has timed out, the next test gets new brokers.
type lazyPair struct {
	mu         sync.Mutex // held by get while it starts or replaces the brokers
	properties []string
	pair       *brokerPair
	dir        string
	err        error
}

// get returns the two brokers. It starts them on first use, and replaces them after a request to Kafka has timed out.
// It skips t if Kafka is missing, and fails t if the brokers cannot be started.
func (l *lazyPair) get(t *testing.T) *brokerPair {
	t.Helper()
	needKafka(t)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pair != nil && l.pair.stalled.Load() {
		if err := l.stop(); err != nil {
			t.Error(err)
		}
		l.pair = nil
	}
	if l.pair == nil && l.err == nil {
		if l.dir, l.err = os.MkdirTemp("", "brokerlab-fidelity-"); l.err == nil { //nolint:usetesting // the directory outlives the test, so t.TempDir does not fit
			l.pair, l.err = startPair(l.dir, l.properties)
		}
	}
	if l.err != nil {
		t.Fatal(l.err)
	}
	return l.pair
}

// stop stops both brokers, if they were started, and removes their directory.
func (l *lazyPair) stop() error {
	if l.pair == nil {
		return nil
	}
	defer func() { _ = os.RemoveAll(l.dir) }()
	return l.pair.inParallel((*brokerProcess).stop)
}

// startPair starts a brokerlab broker and a Kafka broker in parallel. It returns the brokers even after an error, so
// that the caller can stop them.
func startPair(dir string, properties []string) (*brokerPair, error) {
	b := &brokerPair{brokerlab: newBrokerProcess("ours", dir), kafka: newBrokerProcess("kafka", dir)}
	err := b.inParallel(func(p *brokerProcess) error { return p.start(properties) })
	return b, err
}

// inParallel calls action for both brokers at the same time. If a call fails, it returns that error with the broker's
// name.
func (b *brokerPair) inParallel(action func(*brokerProcess) error) error {
	var group sync.WaitGroup
	var errs [2]error
	for i, p := range b.brokers() {
		group.Go(func() { errs[i] = action(p) })
	}
	group.Wait()
	for i, p := range b.brokers() {
		if errs[i] != nil {
			return fmt.Errorf("%s: %w", p.name, errs[i])
		}
	}
	return nil
}

func (b *brokerPair) brokers() []*brokerProcess { return []*brokerProcess{b.brokerlab, b.kafka} }

// restart shuts both brokers down and starts them again with the same data and ports. The properties replace the
// earlier ones, and have the same form as for newPair.
func (b *brokerPair) restart(t *testing.T, properties ...string) {
	t.Helper()
	b.stop(t)
	if err := b.inParallel(func(p *brokerProcess) error { return p.start(properties) }); err != nil {
		t.Fatal(err)
	}
}

// stop stops both brokers. If t has failed, it logs the end of each broker's output.
func (b *brokerPair) stop(t *testing.T) {
	t.Helper()
	if err := b.inParallel((*brokerProcess).stop); err != nil {
		t.Error(err)
	}
	if t.Failed() {
		for _, p := range b.brokers() {
			t.Logf("the end of what %s said:\n%s", p.name, p.logTail())
		}
	}
}

// compare runs a case as a subtest of t. It calls the run function for both brokers in parallel and compares the
// results as JSON. The name identifies the case in differences.txt, so it must be unique; its form is area/case. The
// run function must remove or sort anything that always differs, as [brokerProcess.view] does for responses.
//
// If Kafka times out and the case then ends early or has unlisted differences, there is no reference result. The case
// fails with that reason and t ends, because later cases depend on Kafka's state.
func (b *brokerPair) compare(t *testing.T, name string, run func(t *testing.T, p *brokerProcess) any) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		var observed [2]any
		var done [2]bool
		before := b.timeouts()
		t.Run("seen", func(t *testing.T) {
			for i, p := range b.brokers() {
				t.Run(p.name, func(t *testing.T) {
					t.Parallel()
					observed[i] = run(t, p)
					done[i] = true
				})
			}
		})
		complete := done == [2]bool{true, true}
		if b.kafkaTimedOut(before) && (!complete || len(knownDifferences.peekUnlisted(name, observed[0], observed[1])) > 0) {
			b.stalled.Store(true)
			knownDifferences.incomplete.Store(true)
			t.Fatalf("%s: %s", name, referenceTimedOut)
		}
		if !complete {
			knownDifferences.incomplete.Store(true)
			return
		}
		knownDifferences.check(t, name, observed[0], observed[1])
	})
	if b.stalled.Load() {
		t.FailNow()
	}
}

// referenceTimedOut is the failure of a case for which Kafka gave no result.
const referenceTimedOut = "the reference (Apache Kafka) timed out, so nothing was compared. This is not a difference of brokerlab: " +
	"check whether other work is using the CPU"

// timeouts returns how many requests have timed out so far, at brokerlab and at Kafka.
func (b *brokerPair) timeouts() [2]int64 {
	return [2]int64{b.brokerlab.timeouts.Load(), b.kafka.timeouts.Load()}
}

// kafkaTimedOut reports whether Kafka has had more new timeouts than brokerlab. The before parameter is an earlier
// result of [brokerPair.timeouts]. The counts are compared because a case may provoke a timeout at both brokers.
func (b *brokerPair) kafkaTimedOut(before [2]int64) bool {
	now := b.timeouts()
	brokerlabTimeouts := now[0] - before[0]
	kafkaTimeouts := now[1] - before[1]
	return kafkaTimeouts > brokerlabTimeouts
}

// prepare runs a step between cases, such as set-up or clean-up, on each broker. If the step ends t because Kafka timed
// out, prepare reports that as the cause.
func (b *brokerPair) prepare(t *testing.T, step func(*brokerProcess)) {
	t.Helper()
	before := b.timeouts()
	finished := false
	defer func() {
		if !finished && b.kafkaTimedOut(before) {
			b.stalled.Store(true)
			t.Error(referenceTimedOut)
		}
	}()
	for _, p := range b.brokers() {
		step(p)
	}
	finished = true
}

func TestMain(m *testing.M) {
	flag.Parse()
	// Tests run one after another, so that Kafka gets the CPU that it needs. Only the two brokers of a case run in
	// parallel.
	if err := flag.Set("test.parallel", "2"); err != nil {
		panic(err)
	}
	begun := time.Now()
	code := m.Run()
	for _, brokers := range []*lazyPair{&sharedBrokers, &aclBrokers} {
		if err := brokers.stop(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = max(code, 1)
		}
	}
	_ = os.RemoveAll(classesDir)
	unfiltered := flag.Lookup("test.run").Value.String() == "" && flag.Lookup("test.skip").Value.String() == ""
	fullRun := code == 0 && kit.RunsLong() && unfiltered
	if stale := knownDifferences.staleLines(fullRun); len(stale) > 0 {
		for _, line := range stale {
			fmt.Fprintln(os.Stderr, line)
		}
		code = max(code, 1)
	}
	fmt.Fprintf(os.Stderr, "fidelity: brokerlab and Kafka %s: %d cases, %d fields compared, %d differ and are listed, %d s\n",
		kafkaVersion, knownDifferences.cases.Load(), knownDifferences.fields.Load(), knownDifferences.listed.Load(), int(time.Since(begun).Seconds()))
	os.Exit(code)
}

// sortedKeys returns the keys of m in sorted order.
func sortedKeys[M ~map[string]V, V any](m M) []string { return slices.Sorted(maps.Keys(m)) }
