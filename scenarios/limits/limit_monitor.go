package limits

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// sampleInterval is the time between two samples of the broker's and the kernel's counts. Apache Kafka is sampled five
// times less often. The high-water mark of served connections does not depend on sampling, because the kernel maintains
// it.
const sampleInterval = 50 * time.Millisecond

// limitMonitor checks that the broker stays within a connection limit that some listeners share. The kernel's
// high-water mark shows how many connections were served at the same time. Periodic samples check that any further
// established connections are in an accept queue, held by an acceptor, or closing.
type limitMonitor struct {
	fixture *fixture
	// witness counts the listeners' connections in the kernel, independently of the broker.
	witness       *stage.Witness
	limit         int
	listenerNames []string
	cancel        context.CancelFunc
	sampling      sync.WaitGroup

	mu             sync.Mutex // guards the fields below
	violations     []string   // one message for each violation found so far
	samples        int
	maxEstablished int64 // the most established connections in one sample
	maxQueued      int64 // the most connections in accept queues in one sample
}

// monitorLimit starts monitoring a limit that the listeners share, until [limitMonitor.finish] is called or the spec
// ends. It skips the spec if the kernel cannot count exactly.
func (f *fixture) monitorLimit(ctx context.Context, limit int, listeners ...string) *limitMonitor {
	GinkgoHelper()
	kernelCounter := f.Witness(ctx, listeners...)
	m := &limitMonitor{fixture: f, witness: kernelCounter, limit: limit, listenerNames: listeners}
	m.startSampling(ctx)
	return m
}

// startSampling takes samples in the background until stopSampling is called or the spec ends.
func (m *limitMonitor) startSampling(ctx context.Context) {
	ctx, m.cancel = context.WithCancel(ctx)
	m.sampling.Go(func() {
		defer GinkgoRecover()
		interval := sampleInterval
		if stage.Target().IsKafka() {
			interval *= 5 // sampling Kafka from outside its process takes longer
		}
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
				m.sample(ctx)
			}
		}
	})
	DeferCleanup(m.stopSampling)
}

// sample reads the counts and records any violations. The counts are not read atomically, so a violation is recorded
// only if the same kind of violation appears in three readings in a row.
func (m *limitMonitor) sample(ctx context.Context) {
	const attempts = 3
	var persistent []string
	for attempt := range attempts {
		kernel, err := m.fixture.TryKernel(ctx)
		if err != nil {
			return // the broker is down, or the spec has ended
		}
		current := m.check(kernel)
		if attempt > 0 {
			// Keep only the kinds of violation that all earlier readings had too.
			current = slices.DeleteFunc(current, func(violation string) bool {
				return !slices.Contains(violationKinds(persistent), violationKind(violation))
			})
		}
		persistent = current
		if len(persistent) == 0 {
			return
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.violations = append(m.violations, persistent...)
}

// violationKind returns the part of a violation message before the colon. That part contains no counts, so it is the
// same in different readings.
func violationKind(violation string) string {
	kind, _, _ := strings.Cut(violation, ": ")
	return kind
}

// violationKinds returns the [violationKind] of each message.
func violationKinds(violations []string) []string {
	kinds := make([]string, len(violations))
	for i, violation := range violations {
		kinds[i] = violationKind(violation)
	}
	return kinds
}

// acceptQueueCapacity returns the most connections that an accept queue can hold. That is normally the backlog plus
// one. But each CPU checks for room independently before it adds a connection, so every further CPU can add one more.
func acceptQueueCapacity(backlog int64) int64 { return backlog + int64(runtime.NumCPU()) }

// check returns the violations in one reading of the counts, and adds the reading to the monitor's statistics.
func (m *limitMonitor) check(counts *protocol.DescribeKernelResponse) []string {
	var violations []string
	var established, queued, closing int64
	// waitingCapacity is how many connections may be waiting: those that the acceptors hold, plus full accept queues.
	var waitingCapacity int64
	for i := range counts.Ports {
		port := &counts.Ports[i]
		isMonitored := slices.ContainsFunc(m.listenerNames, func(name string) bool {
			return strings.EqualFold(name, port.ListenerName)
		})
		if !isMonitored || port.Broker == nil {
			continue
		}
		established += port.Gauge.Established
		queued += port.AcceptQueue
		closing += port.Closing
		waitingCapacity += port.Broker.Held + acceptQueueCapacity(port.Backlog)
		if port.AcceptQueue > acceptQueueCapacity(port.Backlog) {
			violations = append(violations, fmt.Sprintf("accept queue of %s: %d with a backlog of %d",
				port.ListenerName, port.AcceptQueue, port.Backlog))
		}
		// Check the length of the list only on brokerlab's broker. Apache Kafka is inspected from outside,
		// piece by piece while its connections change, so a count above the limit proves nothing there.
		if port.Broker.Listed > int64(m.limit) && !stage.Target().IsKafka() {
			violations = append(violations, fmt.Sprintf("list of %s: %d over a limit of %d",
				port.ListenerName, port.Broker.Listed, m.limit))
		}
	}
	if maxAllowed := int64(m.limit) + waitingCapacity + closing; established > maxAllowed {
		violations = append(violations, fmt.Sprintf("established: %d, at most %d are allowed with %d closing",
			established, maxAllowed, closing))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.samples++
	m.maxEstablished = max(m.maxEstablished, established)
	m.maxQueued = max(m.maxQueued, queued)
	return violations
}

// listedConnections returns how many connections the broker lists on the monitored listeners, including those in a
// handshake.
func (m *limitMonitor) listedConnections(ctx context.Context) int64 {
	GinkgoHelper()
	n := int64(0)
	for _, name := range m.listenerNames {
		n += m.fixture.Port(ctx, name).Broker.Listed
	}
	return n
}

// setLimit switches the monitor to a new limit, which the caller has already set on the broker. It waits until
// connections above a lowered limit are evicted, and records a violation if the high-water mark exceeds both the old
// and the new limit. It then restarts the kernel's counts, including the high-water mark.
func (m *limitMonitor) setLimit(ctx context.Context, limit int) {
	GinkgoHelper()
	m.stopSampling()
	oldLimit := m.limit
	m.limit = limit
	Eventually(func() int64 { return max(m.witness.Report(ctx).Group.Served, m.listedConnections(ctx)) }).
		WithContext(ctx).WithTimeout(timeout).
		Should(BeNumerically("<=", limit), "connections served or listed on %s after the limit changed from %d to %d",
			strings.Join(m.listenerNames, ", "), oldLimit, limit)
	maxServed := m.maxServed(ctx)
	if maxServed > int64(max(oldLimit, limit)) {
		m.mu.Lock()
		m.violations = append(m.violations,
			fmt.Sprintf("served: the kernel saw %d at one instant while a limit of %d became %d",
				maxServed, oldLimit, limit))
		m.mu.Unlock()
	}
	m.witness.Again(ctx) // restarts the kernel's counts
	m.startSampling(ctx)
}

// allViolations returns the violations recorded so far. It appends a further violation if the kernel's high-water mark
// exceeds the limit.
func (m *limitMonitor) allViolations(ctx context.Context) []string {
	GinkgoHelper()
	maxServed := m.maxServed(ctx)
	m.mu.Lock()
	defer m.mu.Unlock()
	violations := slices.Clone(m.violations)
	if maxServed > int64(m.limit) {
		violations = append(violations, fmt.Sprintf("served: the kernel saw %d at one instant over a limit of %d",
			maxServed, m.limit))
	}
	return violations
}

// maxServed returns the kernel's high-water mark of connections that were served at the same time.
func (m *limitMonitor) maxServed(ctx context.Context) int64 {
	GinkgoHelper()
	return m.witness.Report(ctx).Group.ServedMax
}

// finish stops the monitor, adds its figures to the report, and fails the spec if there was a violation. A non-empty
// label is put before the name of each figure.
func (m *limitMonitor) finish(ctx context.Context, label string) {
	GinkgoHelper()
	m.stopSampling()
	m.sample(ctx) // a short spec may have had no sample yet
	kernel := m.witness.Report(ctx)
	m.mu.Lock()
	maxEstablished, maxQueued, samples := m.maxEstablished, m.maxQueued, m.samples
	m.mu.Unlock()
	if label != "" {
		label += ": "
	}
	report.Attach(report.Figure{
		Name:  label + "most connections served at once",
		Value: float64(kernel.Group.ServedMax),
		Note:  fmt.Sprintf("kernel, exact; limit %d", m.limit),
	})
	report.Attach(report.Figure{
		Name: label + "connections served in total", Value: float64(kernel.Group.ServedTotal), Note: "kernel",
	})
	report.Attach(report.Figure{
		Name:  label + "most established connections",
		Value: float64(maxEstablished),
		Note:  fmt.Sprintf("kernel, %d samples", samples),
	})
	report.Attach(report.Figure{Name: label + "most connections in accept queues", Value: float64(maxQueued)})
	Expect(m.allViolations(ctx)).To(BeEmpty(),
		"violations of the limit of %d connections on %s since the monitoring began",
		m.limit, strings.Join(m.listenerNames, ", "))
	m.witness.Close()
}

// stopSampling stops the periodic samples. The kernel keeps counting.
func (m *limitMonitor) stopSampling() {
	m.cancel()
	m.sampling.Wait()
}
