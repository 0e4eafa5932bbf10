package crew_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/fleet/crew"
)

// topic is the topic of all tests. Each test has its own cluster.
const topic = "fleet"

// workerEnv is the environment variable that makes the test binary run as a worker. Its value is the seed broker's
// address, the topic and the worker's name, separated by commas.
const workerEnv = "BROKERLAB_TEST_CREW_WORKER"

// waitTimeout limits the waits for a coordinator and for its assignments. It is long because group sessions last ten
// seconds, and machines may be slow.
const waitTimeout = 3 * time.Minute

func TestMain(m *testing.M) {
	arguments := strings.Split(os.Getenv(workerEnv), ",")
	if len(arguments) != 3 {
		os.Exit(m.Run())
	}
	o := options(arguments[0], arguments[1], arguments[2], func(line string) { _, _ = fmt.Fprintln(os.Stdout, line) })
	err := crew.Work(context.Background(), o, func(s fleet.SourceSpec) (fleet.Source, error) { return fleet.Loopback(s.Prefix), nil })
	_, _ = fmt.Fprintln(os.Stdout, err)
	os.Exit(1)
}

func options(seed, topic, name string, say func(string)) crew.Options {
	return crew.Options{Topic: topic, Client: []kgo.Opt{kgo.SeedBrokers(seed)}, Name: name, Say: say}
}

// startCluster starts a kfake broker, which holds the topics and is also the target of the fleet's clients.
func startCluster(t *testing.T) netip.AddrPort {
	t.Helper()
	c, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return netip.MustParseAddrPort(c.ListenAddrs()[0])
}

// workerProcess is a worker that runs in its own process, and the lines that it has printed.
type workerProcess struct {
	cmd *exec.Cmd

	mu    sync.Mutex // guards lines
	lines []string
}

// startWorker runs the test binary as a worker of the cluster at addr, and collects the worker's output. The worker is
// killed when the test ends.
func startWorker(t *testing.T, addr netip.AddrPort, name string) *workerProcess {
	t.Helper()
	p := &workerProcess{cmd: exec.CommandContext(t.Context(), os.Args[0])}
	p.cmd.Env = append(os.Environ(), workerEnv+"="+addr.String()+","+topic+","+name)
	readEnd, writeEnd, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	p.cmd.Stdout, p.cmd.Stderr = writeEnd, writeEnd
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	_ = writeEnd.Close()
	var reader sync.WaitGroup
	reader.Go(func() {
		for lines := bufio.NewScanner(readEnd); lines.Scan(); {
			p.mu.Lock()
			p.lines = append(p.lines, lines.Text())
			p.mu.Unlock()
		}
	})
	t.Cleanup(func() {
		_ = p.cmd.Process.Kill()
		_ = p.cmd.Wait()
		reader.Wait()
		if t.Failed() {
			t.Logf("worker %s said\n%s", name, strings.Join(p.lines, "\n"))
		}
	})
	return p
}

func (p *workerProcess) hasPrinted(part string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.lines, func(line string) bool { return strings.Contains(line, part) })
}

// gather returns a coordinator with the given name, once that many workers have joined.
func gather(t *testing.T, addr netip.AddrPort, name string, workers int) *crew.Coordinator {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	logLine := func(line string) { t.Log(name + ": " + line) }
	c, err := crew.Gather(ctx, options(addr.String(), topic, name, logLine), workers)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func give(t *testing.T, c *crew.Coordinator, n int) (*fleet.Workers, []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	workers, holders, err := c.Give(ctx, n)
	if err != nil {
		t.Fatal(err)
	}
	return workers, holders
}

// idlePlan returns a plan for count idle plaintext clients of the target.
func idlePlan(target netip.AddrPort, count int) fleet.Plan {
	return fleet.Plan{Groups: []fleet.Group{{Name: "idle", Count: count, Target: target, Protocol: fleet.Plaintext}}}
}

// countUp returns the total number of clients that are up.
func countUp(stats []fleet.Stats) (n int) {
	for i := range stats {
		n += stats[i].Up
	}
	return n
}

// One of four workers is killed during a run. Each of its assignments is reported as lost, and the other workers
// continue. A worker that joins late takes part only in the next run. Unrecognized records in the topics do no harm.
func TestTheAssignmentsOfAKilledWorkerAreReportedAsLost(t *testing.T) {
	testenv.Long(t, "it waits for a timeout")
	t.Parallel()
	addr := startCluster(t)
	const clients, shares = 125, crew.Partitions
	for _, name := range []string{"one", "two", "three"} {
		startWorker(t, addr, name)
	}
	doomed := startWorker(t, addr, "doomed")
	c := gather(t, addr, "first", 4)
	produceInvalidRecords(t, addr)
	workers, holders := give(t, c, shares)
	if err := workers.Add(t.Context(), crew.Split(idlePlan(addr, clients), shares), nil); err != nil {
		t.Fatal(err)
	}
	stats, err := workers.Stats()
	if err != nil || countUp(stats) != clients {
		t.Fatalf("Stats() = %d up, %v, want all %d", countUp(stats), err, clients)
	}
	for _, name := range []string{"one", "two", "three", "doomed"} {
		if n := slices.Index(holders, name); n < 0 {
			t.Errorf("worker %s has no share: %v", name, holders)
		}
	}
	records, err := workers.Records()
	if err != nil || len(records) != clients {
		t.Errorf("Records() = %d, %v, want %d", len(records), err, clients)
	}

	late := startWorker(t, addr, "late")
	testenv.Eventually(t, "the late one waits", func() bool { return late.hasPrinted("is waiting on topic") })
	if errKill := doomed.cmd.Process.Signal(unix.SIGKILL); errKill != nil {
		t.Fatal(errKill)
	}
	testenv.Eventually(t, "its shares are lost", func() bool {
		_, _ = workers.Stats()
		return len(workers.Lost()) > 0
	})
	stats, err = workers.Stats()
	lost := workers.Lost()
	lostClients := 0
	for i, holder := range holders {
		lostErr := lost[i]
		if (holder == "doomed") != (lostErr != nil) {
			t.Errorf("share %d of %s: %v", i+1, holder, lostErr)
		}
		if lostErr == nil {
			continue
		}
		lostClients += lostErr.Clients
		if !errors.Is(err, lostErr) || !strings.Contains(lostErr.Error(), fmt.Sprintf("assignment %d of %d (worker doomed)", i+1, shares)) {
			t.Errorf("Stats() = %v, want %v in it, named by share and worker", err, lostErr)
		}
	}
	if lostClients == 0 || countUp(stats) != clients-lostClients {
		t.Errorf("%d of %d are up, and %d lost", countUp(stats), clients, lostClients)
	}
	if n, _ := workers.CloseAll(fleet.FIN); n != clients-lostClients {
		t.Errorf("CloseAll() = %d, want %d", n, clients-lostClients)
	}
	if err := workers.Close(); err != nil {
		t.Errorf("Close() = %v", err)
	}
	c.Close()
	if late.hasPrinted("accepted the assignment") {
		t.Error("the late worker has a part in a run that had begun")
	}

	c = gather(t, addr, "second", 4)
	defer c.Close()
	if names := c.Workers(); !slices.Equal(names, []string{"late", "one", "three", "two"}) {
		t.Errorf("Workers() = %v, want the late one in place of the killed one", names)
	}
	workers, holders = give(t, c, 4)
	slices.Sort(holders)
	if !slices.Equal(holders, c.Workers()) {
		t.Errorf("the four shares of the next run are held by %v, want one by each, the late one too", holders)
	}
	if err := workers.Close(); err != nil {
		t.Errorf("Close() = %v", err)
	}
}

// produceInvalidRecords writes malformed and forged messages to both topics.
func produceInvalidRecords(t *testing.T, addr netip.AddrPort) {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr.String()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	header := func(keysAndValues ...string) (headers []kgo.RecordHeader) {
		for i := 0; i < len(keysAndValues); i += 2 {
			headers = append(headers, kgo.RecordHeader{Key: keysAndValues[i], Value: []byte(keysAndValues[i+1])})
		}
		return headers
	}
	for _, headers := range [][]kgo.RecordHeader{
		nil,
		header("kind", "offer"),
		header("kind", "offer", "run", "nobody", "share", "0", "of", "1", "from", "nobody", "to", "", "seq", "0"),
		header("kind", "take", "run", "nobody", "share", "99999", "of", "1", "from", "nobody", "seq", "0"),
		header("kind", "data", "run", "nobody", "share", "-1", "from", "x", "seq", "99999999999999999999"),
		header("kind", "end", "run", "nobody", "share", "0", "from", "x", "seq", "0"),
	} {
		for _, targetTopic := range []string{topic, topic + "-reports"} {
			msg := &kgo.Record{Topic: targetTopic, Value: []byte("\x00{garbage"), Headers: headers}
			if err := cl.ProduceSync(t.Context(), msg).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// With two coordinators on one topic, the second begins when the first has ended. The workers drop the assignments of a
// coordinator that disappears.
func TestASecondCoordinatorWaitsForTheFirst(t *testing.T) {
	t.Parallel()
	addr := startCluster(t)
	const clients = 20
	worker := startWorker(t, addr, "one")
	first := gather(t, addr, "first", 1)
	workers, _ := give(t, first, 2)
	if err := workers.Add(t.Context(), crew.Split(idlePlan(addr, clients), 2), nil); err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	var logged []string
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	type gathered struct {
		c   *crew.Coordinator
		err error
	}
	second := make(chan gathered, 1)
	go func() {
		c, err := crew.Gather(ctx, options(addr.String(), topic, "second", func(line string) {
			mu.Lock()
			defer mu.Unlock()
			logged = append(logged, line)
		}), 1)
		second <- gathered{c, err}
	}()
	testenv.Eventually(t, "the second says for whom it waits", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return slices.ContainsFunc(logged, func(line string) bool { return strings.Contains(line, "has a coordinator: first") })
	})
	select {
	case g := <-second:
		t.Fatalf("Gather() = %v while another coordinator is there", g.err)
	default:
	}
	if stats, err := workers.Stats(); err != nil || countUp(stats) != clients {
		t.Errorf("Stats() of the first = %d up, %v, want %d", countUp(stats), err, clients)
	}
	first.Close() // close without ending the assignments, as if the coordinator had crashed
	g := <-second
	if g.err != nil {
		t.Fatal(g.err)
	}
	defer g.c.Close()
	secondWorkers, holders := give(t, g.c, 2)
	if !slices.Equal(holders, []string{"one", "one"}) {
		t.Errorf("holders = %v", holders)
	}
	testenv.Eventually(t, "the first's shares are dropped", func() bool { return worker.hasPrinted("dropped the assignment") })
	if err := secondWorkers.Close(); err != nil {
		t.Errorf("Close() = %v", err)
	}
}

// A waiting worker rejoins a topic that was re-created, as happens after the restart of a cluster without persistent
// storage.
func TestAWorkerRejoinsARecreatedTopic(t *testing.T) {
	t.Parallel()
	addr := startCluster(t)
	w := startWorker(t, addr, "steady")
	testenv.Eventually(t, "it waits", func() bool { return w.hasPrinted("is waiting on topic") })
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr.String()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if _, err := kadm.NewClient(cl).DeleteTopics(t.Context(), topic, topic+"-reports"); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "it says so", func() bool { return w.hasPrinted("re-created; rejoining") })
	workers, holders := give(t, gather(t, addr, "after", 1), 2)
	defer workers.Close()
	if err := workers.Add(t.Context(), crew.Split(idlePlan(addr, 10), 2), nil); err != nil {
		t.Fatal(err)
	}
	if stats, err := workers.Stats(); err != nil || countUp(stats) != 10 || holders[0] != "steady" {
		t.Errorf("Stats() = %d up, %v, with %v, want all 10", countUp(stats), err, holders)
	}
}

func TestARunWaitsForTheSecondRoundOfARebalance(t *testing.T) {
	t.Parallel()
	addr := startCluster(t)
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	// This member keeps the group between the rounds until the coordinator has noticed.
	held, release := context.WithCancel(ctx)
	defer release()
	var assigned atomic.Bool
	slow, err := kgo.NewClient(kgo.SeedBrokers(addr.String()), kgo.ConsumerGroup(topic+"-workers"), kgo.ConsumeTopics(topic),
		kgo.HeartbeatInterval(100*time.Millisecond), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { assigned.Store(true) }),
		kgo.OnPartitionsRevoked(func(_ context.Context, _ *kgo.Client, gone map[string][]int32) {
			if len(gone) > 0 {
				<-held.Done()
			}
		}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(slow.Close)
	if _, err = kadm.NewClient(slow).CreateTopic(ctx, crew.Partitions, 1, nil, topic); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the first member has all partitions", assigned.Load)
	startWorker(t, addr, "second")
	c, err := crew.Gather(ctx, options(addr.String(), topic, "coordinator", func(line string) {
		if strings.Contains(line, "partitions are assigned") {
			release()
		}
	}), 2)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if c.Shares() != crew.Partitions || held.Err() == nil {
		t.Errorf("Shares() = %d, want %d after a wait for the rebalance", c.Shares(), crew.Partitions)
	}
}

func TestWaitingForWorkersEndsWithAReason(t *testing.T) {
	testenv.Long(t, "it waits for a timeout")
	t.Parallel()
	addr := startCluster(t)
	ctx, cancel := context.WithTimeoutCause(t.Context(), 15*time.Second, errors.New("waited long enough"))
	defer cancel()
	_, err := crew.Gather(ctx, options(addr.String(), topic, "alone", nil), 2)
	if err == nil || !strings.Contains(err.Error(), "waited long enough") || !strings.Contains(err.Error(), "0 of 2 workers") {
		t.Errorf("Gather() = %v, want why it has waited for what", err)
	}
}

func TestWaitingReturnsTheWorkersNames(t *testing.T) {
	t.Parallel()
	addr := startCluster(t)
	o := options(addr.String(), topic, "asker", nil)
	if names, err := crew.Waiting(t.Context(), o); err != nil || len(names) != 0 {
		t.Errorf("Waiting() = %v, %v, want nobody where there is no topic", names, err)
	}
	startWorker(t, addr, "early")
	testenv.Eventually(t, "the worker waits", func() bool {
		names, err := crew.Waiting(t.Context(), o)
		return err == nil && slices.Equal(names, []string{"early"})
	})
}

func TestWorkReturnsNilIfCancelledWhileJoining(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := crew.Work(ctx, options(startCluster(t).String(), topic, "hasty", nil), nil); err != nil {
		t.Errorf("Work() = %v, want nil", err)
	}
}

func TestSplitPlansAddUpToTheOriginal(t *testing.T) {
	t.Parallel()
	plan := fleet.Plan{Rate: 100, Groups: []fleet.Group{{Name: "a", Count: 7}, {Name: "b", Count: 3}}}
	for n := 1; n < 15; n++ {
		sums, rate, least, most := [2]int{}, 0.0, 1<<30, 0
		for _, p := range crew.Split(plan, n) {
			sums[0], sums[1] = sums[0]+p.Groups[0].Count, sums[1]+p.Groups[1].Count
			rate += p.Rate
			least, most = min(least, p.Connections()), max(most, p.Connections())
		}
		if sums != [2]int{7, 3} || rate < 99.9 || rate > 100.1 || most-least > 1 {
			t.Errorf("Split(plan, %d) = %v clients, rate %v, between %d and %d in a share", n, sums, rate, least, most)
		}
	}
}
