package fleet

import (
	"cmp"
	"maps"
	"time"

	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/internal/step/health"
)

// Counter names a kind of event that the clients of a [Population] count.
type Counter string

// The counters. A connection that ends counts as one of refused, dropped and failed, unless the client closed it on
// purpose or it failed for a local reason, such as a lack of file descriptors.
const (
	CountAttempts = Counter(condition.Attempts) // connection attempts started
	CountRefused  = Counter(condition.Refused)  // connections that ended before their first response
	CountDropped  = Counter(condition.Dropped)  // connections that ended after their first response
	CountFailed   = Counter(condition.Failed)   // connections that ended with a TLS or SASL error
	CountOpened   = Counter("opened")           // connections that completed their setup, including TLS and SASL
	CountTimeouts = Counter(condition.Timeouts) // refused or dropped connections on which the client timed out

	CountResponses = Counter(condition.Responses) // responses to PushConfig and to the requests of a behaviour
	CountErrors    = Counter(condition.Errors)    // responses with an error code
	CountDenied    = Counter(condition.Denied)    // responses with an authorization error
	CountThrottled = Counter(condition.Throttled) // responses with a throttle time
	CountRecords   = Counter(condition.Records)   // records acknowledged or fetched

	CountRebalances = Counter(condition.Rebalances) // partition assignments received by consumers that run a real library
)

// AdmissionLatency runs from when a client of a [Population] was due to connect, or lost its connection, until it is
// connected.
const AdmissionLatency Latency = "admission"

// DelayLatency runs from when an application's record or commit was due until it succeeded.
const DelayLatency Latency = "delay"

// Tally holds the events of one group of a [Population] during a period, and the group's state at the end of that
// period. Create one with [NewTally].
type Tally struct {
	Started   bool // the group has been started at some time
	Connected int  // clients that have authenticated, have had a response and are still connected
	Waiting   int  // clients that are due to connect or reconnect, and are not connected
	NotDue    int  // clients that the group's Rate or Parallel still holds back
	Doubted   int  // waiting clients with an open connection that [Population.Doubt] has marked
	GaveUp    int  // clients that lost or never got their connection, and do not reconnect
	// Unconfirmed is the number of connected clients that send requests and have had no response to one since
	// [Population.Disturb].
	Unconfirmed int
	// Throttled is the number of connections whose latest response had a throttle time. That response may be from an
	// earlier period.
	Throttled int
	// Requests is true if the clients' behaviour sends periodic requests.
	Requests bool
	// Open is the number of open TCP connections, whether or not a broker has accepted them.
	Open int
	// Opening is the number of connection attempts in progress: they have neither completed their setup nor failed.
	Opening int
	// Working is the number of applications that work: their latest request to each leader since
	// [Population.ForgetWork] succeeded, and no request is overdue. Undecided is the number of applications that have
	// had no result since then and have nothing overdue, plus those that are not due to start yet.
	Working, Undecided int
	// Health holds the details behind Working, and behind the errors and delays of applications. Its fields may change
	// in any release.
	Health health.Details
	// Pending holds how long each operation that is still in progress has taken so far.
	Pending map[Latency][]time.Duration

	Counts   map[Counter]int
	Finished map[Latency][]time.Duration
	// GivenUp holds how long the clients waited for operations that never finished.
	GivenUp map[Latency][]time.Duration
	// LastError describes the latest connection failure or error code.
	LastError string
	// LastOutcome is how the connection ended that LastError describes. It is "" for any other error.
	LastOutcome Outcome
	// LastErrorCode is the name of the latest error code, also if a connection has failed since.
	LastErrorCode string
}

// NewTally returns an empty tally.
func NewTally() *Tally {
	return &Tally{
		Pending: map[Latency][]time.Duration{}, Counts: map[Counter]int{},
		Finished: map[Latency][]time.Duration{}, GivenUp: map[Latency][]time.Duration{},
	}
}

// Extend merges the tally of the following period into t: its events are added, and its state replaces that of t.
func (t *Tally) Extend(later *Tally) {
	t.Started = later.Started
	t.GaveUp = later.GaveUp
	t.Unconfirmed = later.Unconfirmed
	t.Pending = maps.Clone(later.Pending)
	t.Connected = later.Connected
	t.Waiting = later.Waiting
	t.NotDue = later.NotDue
	t.Doubted = later.Doubted
	t.Throttled = later.Throttled
	t.Requests = later.Requests
	t.Open = later.Open
	t.Opening = later.Opening
	t.Working = later.Working
	t.Undecided = later.Undecided
	t.Health.Extend(&later.Health)
	t.addEvents(later)
}

// Add adds the events and the state of another tally of the same period to t, such as that of another group or worker.
func (t *Tally) Add(other *Tally) {
	t.Started = t.Started || other.Started
	t.Requests = t.Requests || other.Requests
	t.Throttled += other.Throttled
	t.GaveUp += other.GaveUp
	t.Unconfirmed += other.Unconfirmed
	t.Connected += other.Connected
	t.Waiting += other.Waiting
	t.NotDue += other.NotDue
	t.Doubted += other.Doubted
	t.Open += other.Open
	t.Opening += other.Opening
	t.Working += other.Working
	t.Undecided += other.Undecided
	t.Health.Add(&other.Health)
	appendSamples(t.Pending, other.Pending)
	t.addEvents(other)
}

// AddHealth adds the health report of a group's applications to t. It is meant for brokerlab's own runner.
func (t *Tally) AddHealth(r *health.Report) {
	healthTally := NewTally()
	healthTally.Working = r.Working
	healthTally.Undecided = r.Undecided
	healthTally.Health = r.Details
	healthTally.LastError = r.LastError
	healthTally.Finished[DelayLatency] = r.Delays
	healthTally.Pending[DelayLatency] = r.Waiting
	healthTally.GivenUp[DelayLatency] = r.GivenUp
	healthTally.Counts = map[Counter]int{
		CountResponses: r.Responses, CountErrors: r.Errors, CountDenied: r.Denied, CountRecords: r.Records,
		CountRebalances: r.Rebalances,
	}
	maps.DeleteFunc(healthTally.Counts, func(_ Counter, n int) bool { return n == 0 })
	t.Add(healthTally)
}

// addEvents adds the counts and the finished and given-up latencies of another tally to t, and takes the other tally's
// latest errors if it has any.
func (t *Tally) addEvents(other *Tally) {
	for name, n := range other.Counts {
		t.Counts[name] += n
	}
	appendSamples(t.Finished, other.Finished)
	appendSamples(t.GivenUp, other.GivenUp)
	if other.LastError != "" {
		t.setLastError(other.LastOutcome, other.LastError)
	}
	t.LastErrorCode = cmp.Or(other.LastErrorCode, t.LastErrorCode)
}

func (t *Tally) setLastError(outcome Outcome, text string) {
	t.LastOutcome, t.LastError = outcome, text
}

func appendSamples(to, from map[Latency][]time.Duration) {
	for name, samples := range from {
		to[name] = append(to[name], samples...)
	}
}

// ForgetResponses removes the counts and latencies that came from responses.
func (t *Tally) ForgetResponses() {
	for _, name := range []Counter{CountResponses, CountErrors, CountDenied, CountThrottled, CountRecords} {
		delete(t.Counts, name)
	}
	delete(t.Finished, RequestLatency)
	t.Health.ForgetResponses()
}

// ForgetSuccesses removes the counts of responses and records. Errors, throttle times and latencies stay.
func (t *Tally) ForgetSuccesses() {
	delete(t.Counts, CountResponses)
	delete(t.Counts, CountRecords)
	t.Health.OtherErrors = t.Counts[CountErrors]
}
