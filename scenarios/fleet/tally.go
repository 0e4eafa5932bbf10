package fleet

import (
	"maps"
	"time"

	"github.com/brokerlab/brokerlab/internal/condition/health"
)

// Counter names a kind of event that the clients of a [Population] count.
type Counter string

// The counters. A connection that the client did not close on purpose ends as exactly one of refused, dropped and failed.
const (
	CountAttempts Counter = "attempts" // connections begun
	CountRefused  Counter = "refused"  // ended before a first response
	CountDropped  Counter = "dropped"  // ended after it
	CountFailed   Counter = "failed"   // ended by a TLS or SASL error
	CountOpened   Counter = "opened"   // set up, with TLS and SASL
	CountTimeouts Counter = "timeouts" // of refused and dropped, those that the client gave up on

	CountResponses Counter = "responses" // to the requests of a behaviour
	CountErrors    Counter = "errors"    // of responses, those with an error code
	CountDenied    Counter = "denied"    // of errors, the authorization errors
	CountThrottled Counter = "throttled" // of responses, those with a throttle time
	CountRecords   Counter = "records"   // acknowledged or fetched

	CountRebalances Counter = "rebalances" // the assignments that consumers of a real library have received
)

// AdmissionLatency runs from when a client of a [Population] was due to connect, or lost its connection, until it is connected.
const AdmissionLatency Latency = "admission"

// DelayLatency runs from when an application's record or commit was due until it succeeded.
const DelayLatency Latency = "delay"

// Tally is what a group of a [Population] saw in a period, and its state at the end of it. Create one with [NewTally].
type Tally struct {
	Started   bool // the group has been connected at some time
	Connected int  // authenticated, got a response, and still open
	Waiting   int  // due, and not connected yet or again
	NotDue    int  // held back by the group's rate
	Doubted   int  // of Waiting, those with an open connection that [Population.Doubt] has put in doubt
	GaveUp    int  // lost or never got their connection, and do not reconnect
	// Unconfirmed is how many of Connected send requests and have had no response to one since [Population.Disturb].
	Unconfirmed int
	// Throttled is how many clients had a throttle time in their latest response, which may be from an earlier period.
	Throttled int
	// Requests is true if the clients' behaviour is to send requests.
	Requests bool
	// Open is the clients' open TCP connections, whether or not a broker has accepted them.
	Open int
	// Opening is the attempts that are under way: they have neither got their connection set up nor ended.
	Opening int
	// Working is the applications whose latest request to each leader since [Population.ForgetWork] succeeded, with none overdue.
	// Undecided is those that have neither a result since then nor anything overdue, and those that are not due.
	Working, Undecided int
	// Health explains Working, and the errors and delays of applications. Its fields may change in any release.
	Health health.Details
	// Pending are the waits so far of what is under way.
	Pending map[Latency][]time.Duration

	Counts   map[Counter]int
	Finished map[Latency][]time.Duration
	// GivenUp are the waits of what never finished.
	GivenUp map[Latency][]time.Duration
	// LastError is why the latest connection ended, or the latest error code.
	LastError string
}

// NewTally returns an empty tally.
func NewTally() *Tally {
	return &Tally{
		Pending: map[Latency][]time.Duration{}, Counts: map[Counter]int{},
		Finished: map[Latency][]time.Duration{}, GivenUp: map[Latency][]time.Duration{},
	}
}

// Extend adds the period that followed t's: events are added, and the state is replaced.
func (t *Tally) Extend(later *Tally) {
	t.Started, t.GaveUp, t.Unconfirmed, t.Pending = later.Started, later.GaveUp, later.Unconfirmed, maps.Clone(later.Pending)
	t.Connected, t.Waiting, t.NotDue, t.Doubted = later.Connected, later.Waiting, later.NotDue, later.Doubted
	t.Throttled, t.Requests = later.Throttled, later.Requests
	t.Open, t.Opening, t.Working, t.Undecided = later.Open, later.Opening, later.Working, later.Undecided
	t.Health.Extend(&later.Health)
	t.addEvents(later)
}

// Add adds another group's tally of the same period.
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

// AddHealth adds what applications have reported. It is for brokerlab's own runner.
func (t *Tally) AddHealth(r *health.Report) {
	other := NewTally()
	other.Working = r.Working
	other.Undecided = r.Undecided
	other.Health = r.Details
	other.LastError = r.LastError
	other.Finished[DelayLatency] = r.Delays
	other.Pending[DelayLatency] = r.Waiting
	other.GivenUp[DelayLatency] = r.GivenUp
	other.Counts = map[Counter]int{
		CountResponses: r.Responses, CountErrors: r.Errors, CountDenied: r.Denied, CountRecords: r.Records, CountRebalances: r.Rebalances,
	}
	maps.DeleteFunc(other.Counts, func(_ Counter, n int) bool { return n == 0 })
	t.Add(other)
}

func (t *Tally) addEvents(other *Tally) {
	for name, n := range other.Counts {
		t.Counts[name] += n
	}
	appendSamples(t.Finished, other.Finished)
	appendSamples(t.GivenUp, other.GivenUp)
	if other.LastError != "" {
		t.LastError = other.LastError
	}
}

func appendSamples(to, from map[Latency][]time.Duration) {
	for name, samples := range from {
		to[name] = append(to[name], samples...)
	}
}

// ForgetResponses removes what responses have added to t.
func (t *Tally) ForgetResponses() {
	for _, name := range []Counter{CountResponses, CountErrors, CountDenied, CountThrottled, CountRecords} {
		delete(t.Counts, name)
	}
	delete(t.Finished, RequestLatency)
	t.Health.ForgetResponses()
}
