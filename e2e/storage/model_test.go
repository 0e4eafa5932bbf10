package storage

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed of the model test")
	killCount = flag.Int("kills", 30, "the model test runs one seed after another until it has killed a process this often")
)

const (
	restartsPerSeed = 15
	stepsShown      = 40
	// settleTime bounds the wait for what the broker does in the background.
	settleTime = time.Minute
)

// Random requests, stops and kills are applied to a cluster and to an in-memory model, and every response is checked against the
// model. A seed fixes the requests. It cannot fix where a kill lands or when retention runs, so repeat a failed seed with -count.
func TestClusterAgreesWithModel(t *testing.T) {
	var total tally
	begin, reported := time.Now(), time.Now()
	for seed := *firstSeed; total.kills < *killCount && !t.Failed(); seed++ {
		store := embedded
		if seed%3 == 0 {
			store = shared
		}
		ran := false
		t.Run(fmt.Sprintf("%s-%d", store, seed), func(t *testing.T) {
			ran = true
			newModel(t, store, seed, &total).run()
		})
		if !ran {
			t.Fatal("select seeds with -seed and -kills, not with -run")
		}
		if time.Since(reported) > 10*time.Second {
			reported = time.Now()
			fmt.Fprintf(os.Stderr, "model: %d of %d kills, %v\n", total.kills, *killCount, time.Since(begin).Round(time.Second))
		}
	}
	fmt.Fprintf(os.Stderr, "model: %d kills (%d left a request without a result), %d clean stops, %d steps, %d records, %d transactions, %d fetches, "+
		"%d deletions by retention\n", total.kills, total.unanswered, total.stops, total.steps, total.records, total.transactions,
		total.fetches, total.expiries)
}

// tally counts what a test has exercised.
type tally struct{ kills, unanswered, stops, steps, records, transactions, fetches, expiries int }

// model is what a cluster must contain, and the client that changes and checks it.
type model struct {
	t       *testing.T
	seed    uint64
	random  *rand.Rand
	mode    mode
	cluster *cluster
	conn    conn
	tally   *tally
	history []string

	topics     []*topic
	partitions []*partition
	producers  []*producer
	facts      map[string]*fact

	killInWrite bool                    // the next write is interrupted by a kill
	latency     map[int16]time.Duration // of the last write, per API key
	needsAudit  bool                    // there was a restart, or a write has no result
	storeKilled bool                    // the process that stores the data was killed since the last audit
}

func newModel(t *testing.T, mode mode, seed uint64, total *tally) *model {
	t.Helper()
	c := newCluster(t, mode, t.TempDir(), []string{"log.retention.check.interval.ms=50"}, nil)
	m := &model{
		t: t, seed: seed, random: rand.New(rand.NewPCG(seed, 0)), mode: mode, cluster: c, conn: conn{address: c.brokerAddress}, tally: total,
		facts: map[string]*fact{}, latency: map[int16]time.Duration{},
		producers: []*producer{
			{name: "idempotent-a"},
			{name: "idempotent-b"},
			{name: "txn-v1", transactional: true},
			{name: "txn-v2", transactional: true, bumpsEpoch: true},
		},
	}
	t.Cleanup(m.conn.close)
	c.start()
	topics := modelTopics()
	for i, topic := range topics {
		if m.uses() || len(m.topics) == 0 && i == len(topics)-1 {
			m.createTopic(topic)
		}
	}
	return m
}

// uses decides whether a run has a topic or a kind of step. Even seeds leave a third of them out, so that a frequent fault does
// not hide a rare one.
func (m *model) uses() bool { return m.seed%2 == 1 || m.random.IntN(3) > 0 }

// step is a kind of step, with its weight among ordinary steps and among those that a kill interrupts.
type step struct {
	do                 func()
	weight, killWeight int
}

func (m *model) run() {
	var ordinary, interrupted []func()
	for i, s := range []step{
		{m.producePlain, 20, 2},
		{m.produceIdempotent, 12, 3},
		{m.produceAgain, 3, 0},
		{m.replaceProducer, 2, 1},
		{m.produceInTransaction, 16, 2},
		{m.endTransaction, 8, 2},
		{m.commitWideTransaction, 1, 6},
		{m.deleteRecords, 8, 3},
		{m.awaitRetention, 1, 0},
		{m.commitOffset, 5, 2},
		{m.alterUser, 1, 1},
		{m.createOrDeleteTopic, 1, 1},
		{m.fetchAtRandom, 25, 0},
		{m.consume, 2, 0},
	} {
		if i == 0 || m.uses() {
			ordinary = append(ordinary, slices.Repeat([]func(){s.do}, s.weight)...)
			interrupted = append(interrupted, slices.Repeat([]func(){s.do}, s.killWeight)...)
		}
	}
	for round := range restartsPerSeed {
		for range m.random.IntN(80) {
			m.step(pick(m, ordinary...))
		}
		if round == restartsPerSeed-3 && m.uses() {
			m.step(m.produceBacklog)
		}
		switch m.random.IntN(5) {
		case 0:
			m.step(func() { m.restart(syscall.SIGTERM) })
		case 1:
			m.step(func() { m.restart(syscall.SIGKILL) })
		default:
			for m.killInWrite = true; m.killInWrite; {
				m.step(pick(m, interrupted...))
			}
		}
	}
}

func (m *model) step(do func()) {
	m.tally.steps++
	do()
	for m.needsAudit {
		m.audit()
	}
}

func pick[T any](m *model, choices ...T) T { return choices[m.random.IntN(len(choices))] }

func (m *model) oneIn(n int) bool { return m.random.IntN(n) == 0 }

// some returns from 1 to limit partitions in random order.
func (m *model) some(limit int) []*partition {
	all := slices.Clone(m.partitions)
	m.random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:1+m.random.IntN(min(limit, len(all)))]
}

// one returns a partition. Each topic is equally likely.
func (m *model) one() *partition {
	t := pick(m, m.topics...)
	return m.partition(t.name, m.random.Int32N(t.partitions))
}

func (m *model) partition(topic string, index int32) *partition {
	i := slices.IndexFunc(m.partitions, func(p *partition) bool { return p.topic.name == topic && p.index == index })
	if i < 0 {
		m.fail("unknown partition", "a response names %s-%d", topic, index)
	}
	return m.partitions[i]
}

// note adds a line to the steps that a failure prints.
func (m *model) note(format string, args ...any) {
	m.history = append(m.history, fmt.Sprintf("%5d %.300s", len(m.history), fmt.Sprintf(format, args...)))
}

// fail ends the run with a kind of fault and its details.
func (m *model) fail(kind, format string, args ...any) {
	m.t.Helper()
	shown := m.history[max(0, len(m.history)-stepsShown):]
	if testing.Verbose() {
		shown = m.history
	}
	m.t.Fatalf("FAULT %s: %s\nrepeat with: go test ./e2e/storage -run TestClusterAgreesWithModel -seed %d -kills 1\nlast steps (-v shows all):\n%s",
		kind, fmt.Sprintf(format, args...), m.seed, strings.Join(shown, "\n"))
}

// restart ends the broker, the engine or both with sig, and starts them again.
func (m *model) restart(sig syscall.Signal) {
	all := m.cluster.processes
	victims := all
	if m.mode == shared {
		victims = pick(m, all[:1], all[:1], all[:1], all[:1], all[1:], all)
	}
	for _, p := range slices.Backward(victims) {
		p.stop(m.t, sig)
		m.note("%s %v, and started again", p.args[0], sig)
	}
	if sig == syscall.SIGKILL {
		m.tally.kills++
		m.storeKilled = m.storeKilled || victims[0] == all[0]
	} else {
		m.tally.stops++
	}
	m.needsAudit = true
	m.cluster.start()
}

// write sends a request that changes something. It must be the last request of its step, because a kill may interrupt it. The
// response is nil if the request may or may not have taken effect.
func (m *model) write(req kmsg.Request) kmsg.Response {
	m.t.Helper()
	begin, kill := time.Now(), m.killInWrite
	var resp kmsg.Response
	err := m.conn.send(req)
	if err == nil && kill {
		m.pauseWithin(m.latency[req.Key()])
		m.killInWrite = false
		m.restart(syscall.SIGKILL)
	}
	if err == nil {
		resp, err = m.conn.receive(req)
	}
	if !kill {
		m.latency[req.Key()] = time.Since(begin)
	}
	unavailable := err != nil
	if err == nil {
		err = firstError(resp)
		unavailable = isUnavailable(err)
	}
	switch {
	case err == nil:
		return resp
	case kill:
		m.tally.unanswered++
	case !unavailable || m.mode == embedded: // a broker may need a while to notice that its engine is back
		m.fail("request refused", "%s v%d: %v", kmsg.NameForKey(req.Key()), req.GetVersion(), err)
	}
	m.note("  no result: %v", err)
	m.needsAudit = true
	return nil
}

// pauseWithin waits for a random part of a request's latency. Short pauses are more likely, because a busy machine adds to them.
func (m *model) pauseWithin(latency time.Duration) {
	pause := time.Duration(math.Pow(m.random.Float64(), 3) * float64(min(latency, 20*time.Millisecond)))
	if pause > 20*time.Microsecond {
		timeout := unix.NsecToTimeval(pause.Nanoseconds())
		_, _ = unix.Select(0, nil, nil, nil, &timeout) // Go's timers are too coarse
	}
}

// try sends a request that is safe to repeat, until the cluster is available.
func (m *model) try(req kmsg.Request) (resp kmsg.Response) {
	m.t.Helper()
	var err error
	if !kit.WaitFor(settleTime, func() bool {
		if resp, err = m.conn.roundTrip(req); err != nil {
			return false
		}
		err = firstError(resp)
		return !isUnavailable(err)
	}) {
		m.fail("cluster unavailable", "%s v%d for %v: %v", kmsg.NameForKey(req.Key()), req.GetVersion(), settleTime, err)
	}
	return resp
}

// call is try for a request that must succeed.
func (m *model) call(req kmsg.Request) kmsg.Response {
	m.t.Helper()
	resp := m.try(req)
	if err := firstError(resp); err != nil {
		m.fail("request refused", "%s v%d: %v", kmsg.NameForKey(req.Key()), req.GetVersion(), err)
	}
	return resp
}

func isUnavailable(err error) bool {
	return slices.Contains([]error{
		kerr.LeaderNotAvailable, kerr.NotLeaderForPartition, kerr.RequestTimedOut, kerr.BrokerNotAvailable, kerr.NetworkException,
		kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable, kerr.NotCoordinator, kerr.NotController, kerr.ConcurrentTransactions,
	}, err)
}

// firstError returns the first error code at any depth of a response.
func firstError(resp kmsg.Response) error { return errorIn(reflect.ValueOf(resp).Elem()) }

func errorIn(v reflect.Value) error {
	if code := v.FieldByName("ErrorCode"); code.IsValid() && code.Int() != 0 {
		return kerr.ErrorForCode(int16(code.Int()))
	}
	for _, field := range v.Fields() {
		if field.Kind() != reflect.Slice || field.Type().Elem().Kind() != reflect.Struct {
			continue
		}
		for _, element := range field.Seq2() {
			if err := errorIn(element); err != nil {
				return err
			}
		}
	}
	return nil
}

// audit runs after a restart or a write without a result. It finds out what became of the writes in doubt, and then checks
// everything that the cluster stores.
func (m *model) audit() {
	killed := m.storeKilled
	m.needsAudit, m.storeKilled = false, false
	for _, pr := range m.producers {
		if killed && pr.txn != nil {
			pr.txn.mayAbort = true
		}
	}
	m.sync(m.partitions...)
	for _, p := range m.partitions {
		if b := p.pending; b != nil && b.offset >= 0 {
			m.fail("acknowledged records lost", "%v lacks the batch that was acknowledged at offset %d", p, b.offset)
		}
		p.pending, p.pendingStart = nil, 0
	}
	for _, pr := range m.producers {
		m.recoverProducer(pr, killed)
	}
	m.checkFacts()
	m.checkOffsets()
	m.consumeAll(fetch{version: 12, maxBytes: 50 << 20, committed: true}, 1<<20)
}
