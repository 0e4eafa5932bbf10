package fleet

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/internal/condition/health"
)

// application is a member with several connections. Its state machine runs on the member's goroutine and never waits for the
// network: each attempt and each request has a goroutine of its own, which posts the result to the inbox.
//
// An application bootstraps at its route's targets, and then uses only the addresses that Metadata and FindCoordinator return.
type application struct {
	*member
	library *library
	health  *health.App

	now, alarm time.Time     // of this pass of the state machine; the earliest time at which it has more to do
	missing    bool          // in this pass, it needed a connection that it does not have
	late       time.Duration // of this pass, after its alarm
	unsure     string        // why, in this pass, the library may have an error that the model has not

	bootstrapped  bool      // it has had metadata at some time
	known         bool      // it uses the brokers of its metadata, not the bootstrap servers
	reachedBroker bool      // it has connected to one of those brokers
	unreachable   bool      // its latest failure was in a TCP handshake
	hasLost       bool      // an attempt or a connection has failed at some time
	searchDue     time.Time // of its next attempt to connect to any broker

	metadata    job
	producerID  job
	lookup      job // of the coordinator
	offsets     job // the group's committed offsets
	commit      job
	coordinator *peer
	partitions  []partition

	round time.Time // when the next record or commit is due
	// uncommitted is the latest round whose commit has neither ended nor been counted as an error; zero: none.
	uncommitted time.Time
	backlog

	// Guarded by the population's lock. Only the state machine changes peers, so it reads them without the lock.
	peers []*peer
	inbox []func()
	// hidesLogins is set while a failed login would not reach the application. A Java producer reports one only while it waits for
	// metadata or a producer ID, and it keeps its metadata as long as one broker is connected.
	hidesLogins bool
}

// job is a request that an application has to send.
type job struct {
	due     time.Time // since when it is wanted; zero: it is not
	running bool
	retry   time.Time // it is not sent earlier
	tries   int       // since its last success
	code    int16     // of its latest response
	sent    time.Time // of that request, if it failed
}

// refusal returns the error of the job's latest response if the library does not retry it, and otherwise 0.
func (t *job) refusal() int16 {
	if retriable(t.code) {
		return 0
	}
	return t.code
}

// partition is a partition of the application's topic, and its Produce or Fetch.
type partition struct {
	job
	cursor
	leader  *peer
	records []time.Time // that a producer has queued, by when they were due
}

// want makes the job due, unless it already is.
func (t *job) want(since time.Time) {
	if t.due.IsZero() {
		t.due = since
	}
}

// newApplication makes m an application. The caller holds the population's lock.
func newApplication(m *member) {
	a := &application{member: m, library: m.cohort.library, health: m.cohort.health.Add(m.index)}
	a.nextTo = m.index
	m.app = a
	for i := range m.route.targets {
		p := a.newPeer(int32(-1 - i))
		p.next, p.listed = m.route.targets[(m.index+i)%len(m.route.targets)], true
		a.peers = append(a.peers, p)
	}
}

// begin opens the first connections, and plans the first requests.
func (a *application) begin(ctx context.Context) {
	for _, p := range a.peers[:min(a.library.bootstraps, len(a.peers))] {
		a.connect(ctx, p)
	}
	a.round = a.now.Add(time.Duration(float64(a.cohort.Every) * fraction(a.index)))
	a.health.Start(a.instant(a.now), a.instant(a.round))
	a.metadata.want(a.now)
	if a.library.idempotent {
		a.producerID.want(a.now)
	}
	if a.library.consumer { // a consumer polls from its start
		a.lookup.want(a.now)
		a.offsets.want(a.now)
		a.commit.want(a.now)
	}
}

// advance is one pass of the state machine. It returns false once the application has ended with ctx.
func (a *application) advance(ctx context.Context) bool {
	var inbox []func()
	a.update(func(*Tally) { inbox, a.inbox = a.inbox, nil })
	a.now = time.Now()
	a.late = 0
	if !a.alarm.IsZero() {
		a.late = a.now.Sub(a.alarm)
	}
	a.alarm = time.Time{}
	a.missing = false
	a.unsure = ""
	for _, handle := range inbox {
		handle()
	}
	switch {
	case ctx.Err() != nil:
		return a.end()
	case a.round.IsZero() && !a.reached(a.due):
	default:
		if a.round.IsZero() {
			a.begin(ctx)
		}
		a.reap()
		if a.library.consumer {
			a.poll()
		} else {
			a.sendRecords()
		}
		a.askCluster(ctx)
		a.askCoordinator(ctx)
		a.askLeaders(ctx)
		a.update(a.publish)
	}
	a.timer.Reset(time.Until(a.alarm))
	return true
}

// reached reports whether t has come. If not, the state machine runs again then.
func (a *application) reached(t time.Time) bool {
	if t.After(a.now) && (a.alarm.IsZero() || t.Before(a.alarm)) {
		a.alarm = t
	}
	return !t.After(a.now)
}

// ready reports whether a job is to be sent now.
func (a *application) ready(t *job) bool {
	return !t.due.IsZero() && !t.running && a.reached(t.due) && a.reached(t.retry)
}

// post hands the result of an attempt or a request to the state machine.
func (a *application) post(handle func()) {
	a.update(func(*Tally) { a.inbox = append(a.inbox, handle) })
	a.wake()
}

func (a *application) instant(t time.Time) health.Instant { return a.population.instant(t) }

// settle ends a request of a job. An error keeps the job due.
func (a *application) settle(t *job, sent time.Time, code int16) {
	if code == 0 {
		if t.code != 0 {
			a.cohort.health.Retract(errorName(t.code))
		}
		*t = job{}
		return
	}
	t.running = false
	t.code = code
	t.sent = sent
	t.retry = a.now.Add(a.backoff.grown(retryBackoff, retryBackoffMax, t.tries))
	t.tries++
	if retriable(code) {
		a.warn(errorName(code))
	}
}

// warn reports an error that the library retries.
func (a *application) warn(text string) { a.cohort.health.Warn(a.instant(time.Now()), text) }

// count counts an operation that has ended for the application.
func (a *application) count(began time.Time, code int16) {
	outcome := health.OK
	if isDenial(code) {
		outcome = health.Denied
	} else if code != 0 {
		outcome = health.Error
	}
	a.cohort.health.Ended(a.instant(a.now), a.instant(began), outcome, errorName(code))
}

// countError counts an operation that the library has given up.
func (a *application) countError(began time.Time, text string) {
	a.cohort.health.Ended(a.instant(a.now), a.instant(began), health.GaveUp, text)
}

// errorName returns the name of an error code; "" for 0.
func errorName(code int16) string {
	if code == 0 {
		return ""
	}
	return kerr.TypedErrorForCode(code).Message
}

// end closes the connections. It returns true while a goroutine still holds one, whose result will wake the state machine.
func (a *application) end() (busy bool) {
	var how How
	a.update(func(*Tally) { how = a.cohort.how })
	for _, p := range a.peers {
		if p.busy {
			p.held.sock.interrupt()
			busy = true
		} else if p.held != nil {
			p.close(how)
		}
	}
	return busy
}
