package fleet

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/internal/step/health"
)

// application models an application that uses a client library. It is a member with several connections. Its state
// machine runs on the member's goroutine and never waits for the network: each connection attempt and each request has
// its own goroutine, which posts the result to the inbox.
//
// An application bootstraps at its routes' targets, and then uses only the addresses that Metadata and FindCoordinator
// return.
type application struct {
	*member
	library *library
	health  *health.App
	routes  []*route // one for each address family that it has

	// now is when the current pass of the state machine began, and nextWakeup is when the next pass must begin at the
	// latest.
	now, nextWakeup time.Time
	lacksConnection bool          // this pass needed a connection that is not available
	wakeupDelay     time.Duration // how long after its scheduled wakeup this pass began
	// uncertainty explains why the real library might report an error at this point although the model does not. Each
	// pass resets it to "".
	uncertainty string

	bootstrapped bool // metadata has been received at least once
	knowsBrokers bool // the application uses the brokers from the metadata, not the bootstrap servers
	// reachedBroker is set if the latest connection that was set up went to a broker from the metadata, not to a
	// bootstrap server. It is tracked only for libraries with resetsOnRebootstrap.
	reachedBroker bool
	// the latest connection failure was an unresolved host name or a failed TCP handshake
	unreachable          bool
	hadConnectionFailure bool // a connection attempt or a connection has failed at least once
	// nextAnyBrokerAttempt is the earliest time at which selectBroker may start another connection attempt.
	nextAnyBrokerAttempt time.Time

	metadata          job
	producerID        job
	coordinatorLookup job // the FindCoordinator request
	offsetFetch       job // the OffsetFetch request for the group's committed offsets
	commit            job
	coordinator       *peer
	partitions        []partition

	// nextRound is when the next round begins; it is zero until the application has started. In each round a producer
	// sends one record, and a consumer commits once and fetches each partition.
	nextRound time.Time
	// uncommittedRound is the start of the latest round whose commit has neither completed nor been counted as an
	// error. It is zero if there is none.
	uncommittedRound time.Time
	backlog

	// The population's lock guards the following fields. Only the state machine changes the peers slice, so the state
	// machine may read it without the lock.
	peers []*peer
	inbox []func()
	// hidesLoginFailures is set while the library would not report a failed login to the application. A Java producer
	// reports it only while it waits for metadata or a producer ID, and it keeps its metadata as long as one broker is
	// connected.
	hidesLoginFailures bool
	// backlogged is the latest result of [application.outrunsLibrary].
	backlogged bool
	// unused is set while the application knows its brokers, and has not needed a connection to one of them yet.
	unused bool
}

// job tracks a request that an application has to send: when it is due, whether it is in flight, and its retries.
type job struct {
	due       time.Time // when the request became or becomes due; zero if none is needed
	inFlight  bool
	notBefore time.Time // the request is not sent before this time
	failures  int       // error responses since the last success
	code      int16     // the error code of the latest response
	sentAt    time.Time // when the latest request that got an error response was sent
}

// nonRetriableCode returns the error code of the job's latest response if the library does not retry that error, and
// otherwise 0.
func (j *job) nonRetriableCode() int16 {
	if isRetriable(j.code) {
		return 0
	}
	return j.code
}

// partition holds the state of one partition of the application's topic. The embedded job tracks the partition's next
// Produce or Fetch request.
type partition struct {
	job
	cursor
	leader  *peer
	records []time.Time // a producer's queued records, each represented by the time at which it was due
}

// schedule makes the job due at the given time, unless it already has a due time.
func (j *job) schedule(due time.Time) {
	if j.due.IsZero() {
		j.due = due
	}
}

// attachApplication turns m into an application, with one peer for each bootstrap server. The caller holds the
// population's lock.
func attachApplication(m *member, routes []*route) {
	a := &application{member: m, routes: routes, library: m.cohort.library, health: m.cohort.health.Add(m.index)}
	a.nextPartition = m.index
	m.app = a
	servers := a.bootstrapServers()
	for i := range servers {
		p := a.newPeer(int32(-1 - i)) // bootstrap servers have negative node IDs
		p.setAddresses(servers[(m.index+i)%len(servers)])
		p.eligible = true
		a.peers = append(a.peers, p)
	}
}

// start opens the library's initial bootstrap connections, if it has any. It schedules the first requests, and the
// first round (a producer's first record, or a consumer's first periodic fetch and commit).
func (a *application) start(ctx context.Context) {
	for _, p := range a.peers[:min(a.library.bootstrapConnections, len(a.peers))] {
		a.connect(ctx, p)
	}
	stagger := time.Duration(float64(a.cohort.Every) * spreadFraction(a.index))
	a.nextRound = a.now.Add(stagger)
	a.health.Start(a.instant(a.now), a.instant(a.nextRound))
	a.metadata.schedule(a.now)
	if a.library.idempotent {
		a.producerID.schedule(a.now)
	}
	if a.library.consumer { // a consumer polls as soon as it starts
		a.coordinatorLookup.schedule(a.now)
		a.offsetFetch.schedule(a.now)
		a.commit.schedule(a.now)
	}
}

// advance runs one pass of the state machine: it handles the results in the inbox, sends the requests that are due, and
// sets the timer for the next pass. Once ctx is done it closes the connections instead, and returns false when all of
// them are closed.
func (a *application) advance(ctx context.Context) bool {
	var inbox []func()
	a.update(func(*Tally) { inbox, a.inbox = a.inbox, nil })
	a.now = time.Now()
	a.wakeupDelay = 0
	if !a.nextWakeup.IsZero() {
		a.wakeupDelay = a.now.Sub(a.nextWakeup)
	}
	a.nextWakeup = time.Time{}
	a.lacksConnection = false
	a.uncertainty = ""
	for _, handle := range inbox {
		handle()
	}
	switch {
	case ctx.Err() != nil:
		return a.closeConnections()
	case a.nextRound.IsZero() && !a.checkDue(a.due):
		// The application has not started, and is not due to start yet.
	default:
		if a.nextRound.IsZero() {
			a.start(ctx)
		}
		a.reapConnections()
		if a.library.consumer {
			a.poll()
		} else {
			a.sendRecords()
		}
		a.sendLookups(ctx)
		a.sendCoordinatorRequest(ctx)
		a.sendLeaderRequests(ctx)
		a.update(a.publishState)
	}
	a.wakeAfter(time.Until(a.nextWakeup))
	return true
}

// checkDue reports whether time t had been reached at the start of this pass. If not, it schedules another pass for t
// at the latest.
func (a *application) checkDue(t time.Time) bool {
	a.wakeUpBy(t)
	return !t.After(a.now)
}

// wakeUpBy schedules another pass of the state machine for time t at the latest, unless t has been reached already.
func (a *application) wakeUpBy(t time.Time) {
	if t.After(a.now) && (a.nextWakeup.IsZero() || t.Before(a.nextWakeup)) {
		a.nextWakeup = t
	}
}

// shouldSend reports whether a job is due, not in flight and past its retry backoff. If the job only has to wait for a
// later time, shouldSend schedules another pass for that time.
func (a *application) shouldSend(j *job) bool {
	return !j.due.IsZero() && !j.inFlight && a.checkDue(j.due) && a.checkDue(j.notBefore)
}

// post queues a function that handles the result of a connection attempt or a request, and wakes the state machine to
// run it.
func (a *application) post(handle func()) {
	a.update(func(*Tally) { a.inbox = append(a.inbox, handle) })
	a.wake()
}

// instant converts t to a [health.Instant], the time since the population's epoch.
func (a *application) instant(t time.Time) health.Instant { return a.population.instant(t) }

// completeJob records the error code of a job's response. Success resets the job, and retracts the job's previous error
// from the group's health report. After an error the job stays due and is retried after a backoff. A retriable error is
// also reported as a warning.
func (a *application) completeJob(j *job, sent time.Time, code int16) {
	if code == 0 {
		if j.code != 0 {
			a.cohort.health.Retract(errorName(j.code))
		}
		*j = job{}
		return
	}
	j.inFlight = false
	j.code = code
	j.sentAt = sent
	j.notBefore = a.now.Add(a.backoff.exponential(retryBackoff, retryBackoffMax, j.failures))
	j.failures++
	if isRetriable(code) {
		a.warn(errorName(code))
	}
}

// warn adds a warning to the group's health report, for an error that the library retries and the application does not
// see.
func (a *application) warn(text string) { a.cohort.health.Warn(a.instant(time.Now()), text) }

// countResult counts an operation whose result the application sees, as a success, an authorization error or another
// error.
func (a *application) countResult(began time.Time, code int16) {
	outcome := health.OK
	if isAuthorizationError(code) {
		outcome = health.Denied
	} else if code != 0 {
		outcome = health.Error
	}
	a.cohort.health.Ended(a.instant(a.now), a.instant(began), outcome, errorName(code))
}

// countGivenUp counts an error for an operation that the library has given up on.
func (a *application) countGivenUp(began time.Time, text string) {
	a.cohort.health.Ended(a.instant(a.now), a.instant(began), health.GaveUp, text)
}

// errorName returns the name of a Kafka error code, or "" for 0.
func errorName(code int16) string {
	if code == 0 {
		return ""
	}
	return kerr.TypedErrorForCode(code).Message
}

// closeConnections closes the idle connections and interrupts the busy connections. It reports whether any connection
// is still busy; that connection's goroutine will wake the state machine.
func (a *application) closeConnections() (busy bool) {
	var closeMode How
	a.update(func(*Tally) { closeMode = a.cohort.closeMode })
	for _, p := range a.peers {
		if p.busy {
			p.conn.sock.interrupt()
			busy = true
		} else if p.conn != nil {
			p.close(closeMode)
		}
	}
	return busy
}
