package connbench

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// evidence is everything that a verdict rests on, as plain data. A run collects it, and [judge] reads it.
type evidence struct {
	settings    loadSettings
	interrupted bool // the run's context ended
	aborted     bool // an error ended the run, and [Run] returns it

	connections  int // open after the last step
	steps        []stepEvidence
	records      []fleet.Record // of all clients, including those of the warm-up
	measuredFrom time.Time      // the start of the first step; zero if there was none

	targets          []*targetEvidence
	processes        []processEvidence
	stoppedFor       *descriptorUsage // the process for whose file descriptors the run opened no more connections
	outOfDescriptors *descriptorUsage // a process that had only its reserve left after a client had failed
	fullContainer    *containerUsage  // the cgroup for whose memory limit the run ended its load
	testRefused      bool             // after it had dropped clients, a target refused one more connection

	clientShortage error // why a client process could not start the next step
	workers        []WorkerInfo
	lostWorker     *fleet.LostError
	// unconnectedWorker is the result of [evidence.failureWithoutRoute], if the coordinator could connect afterwards.
	unconnectedWorker *fleet.Record
}

// loadSettings are the values of [Options] that a verdict depends on.
type loadSettings struct {
	largestStep                int
	rate                       float64
	parallel                   int
	timeout, maxLatency, every time.Duration
	tls                        bool
}

// stepEvidence is a step's figures, and the readings that explain them.
type stepEvidence struct {
	Step

	connecting   span          // from the first client's start until the last had connected or failed
	roundTrip    time.Duration // the fastest TCP connect
	wholeStep    cpuPeriod     // while clients were connecting
	timedPeriods []cpuPeriod   // in which a lack of CPU time on this machine would delay the clients
	slowWorker   string        // [Step.saturatedWorker] while clients were connecting
}

// cpuPeriod is the use of this machine's CPUs in one period. The cores of a process that could not be read are 0.
type cpuPeriod struct {
	load                                       machine.Load
	targetCores, clientCores, coordinatorCores float64
}

// span is a period of time.
type span struct{ from, to time.Time }

func (s span) length() time.Duration { return s.to.Sub(s.from) }

// overlap returns how much of s lies within other.
func (s span) overlap(other span) time.Duration {
	return max(0, min(s.length(), other.length(), s.to.Sub(other.from), other.to.Sub(s.from)))
}

// processEvidence is the state of one of the target's processes.
type processEvidence struct {
	pid             int
	target          string // the name of the process's first target
	exited          bool
	killedUnder     int64  // the memory limit of its cgroup, if the OOM killer ended a process there during the run
	outOfMemory     string // how the JVM ran out of memory; "" if it did not
	unreadMemory    string // what could not be ruled out about the JVM's memory, and why; "" if nothing
	descriptorsRead bool
	log             []string // the end of its log
}

// targetEvidence is what a run has read about one target.
type targetEvidence struct {
	name  string
	addr  netip.AddrPort
	pid   int    // 0 if unknown
	proxy *Proxy // nil if none is known

	exclusive bool // see [Options.Exclusive]

	limits           *Limits // nil if the target's configs could not be read
	ipQuotasRead     bool
	setupConnections []time.Time // the starts of the run's test and admin connections, which count toward rates

	// The following fields are read only after a client of this target has failed before its admission.
	others               *otherConnections // including the control's; nil if they could not be counted
	controlConnections   int
	heldBy, heldListener string // the results of [Control.Holds]
}

// isLocal reports whether the target is known to run on this machine.
func (t *targetEvidence) isLocal() bool { return t.pid != 0 || t.addr.Addr().IsLoopback() }

// listener returns the name of the target's listener, or "" if it is unknown.
func (t *targetEvidence) listener() string {
	if t.limits == nil {
		return ""
	}
	return t.limits.Listener
}

// waitingLimitsRead reports whether all limits that can make a client wait were read.
func (t *targetEvidence) waitingLimitsRead() bool { return t.listener() != "" }

// maxIdle returns the broker's idle timeout. It is 0 if it is unknown, and negative if it is disabled.
func (t *targetEvidence) maxIdle() time.Duration {
	if t.limits == nil {
		return 0
	}
	return t.limits.maxIdle
}

// limitsNamed returns the target's limits that have one of these names.
func (t *targetEvidence) limitsNamed(names ...string) []*LimitValue {
	if t.limits == nil {
		return nil
	}
	var found []*LimitValue
	for i := range t.limits.Apply {
		if l := &t.limits.Apply[i]; slices.Contains(names, l.Name) {
			found = append(found, l)
		}
	}
	return found
}

// addressLimit returns the per-address limit of this name that applies to addr: the address's own, or else the default.
// It returns nil if neither is set.
func (t *targetEvidence) addressLimit(name string, addr netip.Addr) *LimitValue {
	var byDefault *LimitValue
	for _, l := range t.limitsNamed(name) {
		if l.hostAddr() == addr {
			return l
		}
		if l.host() == "" {
			byDefault = l
		}
	}
	return byDefault
}

// isSameBroker reports whether two targets are known to be listeners of one broker.
func (t *targetEvidence) isSameBroker(other *targetEvidence) bool {
	if t.limits == nil || other.limits == nil {
		return false
	}
	sameID := t.limits.broker != brokerID{} && t.limits.broker == other.limits.broker
	mayBeSameProcess := t.pid == other.pid || t.pid == 0 || other.pid == 0
	return sameID && mayBeSameProcess
}

// otherConnections counts the connections of a broker that do not belong to the run's clients.
type otherConnections struct {
	byListener map[string]int     // by name, in upper case
	byAddress  map[netip.Addr]int // empty if the broker itself counted the connections
}

// count returns the connections of a listener, or of all listeners for "".
func (o *otherConnections) count(listener string) int {
	sum := 0
	for name, n := range o.byListener {
		if listener == "" || strings.EqualFold(name, listener) {
			sum += n
		}
	}
	return sum
}

// target returns the target with this name, which is also the name of its clients' group.
func (e *evidence) target(name string) *targetEvidence {
	return e.targets[slices.IndexFunc(e.targets, func(t *targetEvidence) bool { return t.name == name })]
}

// brokerEvidence is a target together with all of the run's clients of its broker.
type brokerEvidence struct {
	*targetEvidence

	clients []brokerClient
}

// brokerClient is a client and the name of the listener that it connected to.
type brokerClient struct {
	*fleet.Record

	listener string
}

// broker returns the target with this name, with its own clients and those of the other targets on its broker.
func (e *evidence) broker(name string) *brokerEvidence {
	b := &brokerEvidence{targetEvidence: e.target(name)}
	for _, t := range e.targets {
		if t.name != name && !t.isSameBroker(b.targetEvidence) {
			continue
		}
		for i := range e.records {
			if rec := &e.records[i]; rec.Group == t.name {
				b.clients = append(b.clients, brokerClient{rec, t.listener()})
			}
		}
	}
	return b
}

// failedClients returns the clients that failed after the warm-up, in the order of their failures.
func (e *evidence) failedClients() []fleet.Record { return failedSince(e.records, e.measuredFrom) }

// droppedClients returns the clients that failed after they had come up, in the order of their failures.
func (e *evidence) droppedClients() []fleet.Record {
	return slices.DeleteFunc(failedSince(e.records, time.Time{}), func(rec fleet.Record) bool { return rec.Ready == 0 })
}

// failureWithoutRoute returns the first failure of a fleet worker that never established a TCP connection to that
// client's target, or nil.
func (e *evidence) failureWithoutRoute() *fleet.Record {
	type path struct {
		worker int // 0 is the coordinator
		target string
	}
	established := map[path]bool{}
	for i := range e.records {
		if rec := &e.records[i]; rec.Connect > 0 {
			established[path{rec.Worker, rec.Group}] = true
		}
	}
	failed := e.failedClients()
	for i := range failed {
		if rec := &failed[i]; rec.Worker != 0 && !established[path{rec.Worker, rec.Group}] {
			return rec
		}
	}
	return nil
}

// failedSince returns the clients that failed at or after a time, in the order of their failures.
func failedSince(records []fleet.Record, since time.Time) []fleet.Record {
	var failed []fleet.Record
	for i := range records {
		rec := &records[i]
		if rec.Err() != nil && rec.Outcome != fleet.Abandoned && !rec.Ended.Before(since) {
			failed = append(failed, *rec)
		}
	}
	slices.SortFunc(failed, func(a, b fleet.Record) int { return a.Ended.Compare(b.Ended) })
	return failed
}

// admittedAt returns when a client had completed its TLS handshake or got its first response. Either shows that it had
// a slot. It returns the zero time for a client that did neither.
func admittedAt(rec *fleet.Record) time.Time {
	switch {
	case rec.TLS > 0:
		return rec.Started.Add(rec.TLS)
	case rec.First > 0:
		return rec.Started.Add(rec.First)
	}
	return time.Time{}
}

func wasAdmitted(rec *fleet.Record) bool { return !admittedAt(rec).IsZero() }

// wasClosed reports whether the broker closed or reset a client's connection.
func wasClosed(rec *fleet.Record) bool {
	return rec.Outcome == fleet.ClosedByBroker || rec.Outcome == fleet.Reset
}
