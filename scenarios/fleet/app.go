package fleet

import (
	"context"
	"time"
)

// application is a member with several connections. Its state machine runs on the member's goroutine and never waits for the
// network: each attempt and each request has a goroutine of its own, which posts the result to the inbox.
//
// An application bootstraps at its route's targets, and then uses only the addresses that Metadata and FindCoordinator return.
type application struct {
	*member
	library *library

	now, alarm time.Time // of this pass of the state machine; the earliest time at which it has more to do
	missing    bool      // in this pass, it needed a connection that it does not have

	bootstrapped  bool      // it has had metadata at some time
	known         bool      // it uses the brokers of its metadata, not the bootstrap servers
	reachedBroker bool      // it has connected to one of those brokers
	unreachable   bool      // its latest failure was in a TCP handshake
	searchDue     time.Time // of its next attempt to connect to any broker

	metadata    job
	producerID  job
	lookup      job // of the coordinator
	offsets     job // the group's committed offsets
	commit      job
	coordinator *peer
	partitions  []partition

	round  time.Time // when the next record or fetch is due
	unsent job       // what is due while the partitions are not known
	nextTo int       // the partition of the next record

	// Guarded by the population's lock. Only the state machine changes peers, so it reads them without the lock.
	peers []*peer
	inbox []func()
	work  work
}

// job is a request that an application has to send.
type job struct {
	due     time.Time // since when it is wanted; zero: it is not
	count   int       // the records that wait
	running bool
	retry   time.Time // it is not sent earlier
	tries   int       // since its last success
	outcome outcome
}

// outcome is the result of the latest request of a kind.
type outcome struct {
	sent time.Time
	ok   bool
}

// partition is a partition of the application's topic, and its Produce or Fetch.
type partition struct {
	job
	cursor
	leader *peer
}

// want makes the job due, unless it already is.
func (t *job) want(since time.Time) {
	if t.due.IsZero() {
		t.due = since
	}
}

// newApplication makes m an application. The caller holds the population's lock.
func newApplication(m *member) {
	a := &application{member: m, library: m.cohort.library, nextTo: m.index}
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
	a.metadata.want(a.now)
	if a.library.idempotent {
		a.producerID.want(a.now)
	}
	if a.library.consumer { // a consumer polls from its start
		a.lookup.want(a.now)
		a.offsets.want(a.now)
		a.commit.want(a.now)
		a.unsent.want(a.now)
	}
}

// advance is one pass of the state machine. It returns false once the application has ended with ctx.
func (a *application) advance(ctx context.Context) bool {
	var inbox []func()
	a.update(func(*Tally) { inbox, a.inbox = a.inbox, nil })
	a.now, a.alarm, a.missing = time.Now(), time.Time{}, false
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
		a.tick()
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

// tick adds the records, fetches and commits that have become due.
func (a *application) tick() {
	for ; a.reached(a.round); a.round = a.round.Add(a.cohort.Every) {
		a.unsent.want(a.round)
		a.unsent.count++
		if a.library.consumer {
			a.commit.want(a.round)
		}
	}
	if a.unsent.due.IsZero() || len(a.partitions) == 0 {
		return
	}
	if a.library.consumer {
		for i := range a.partitions {
			a.partitions[i].want(a.unsent.due)
		}
	} else {
		for range a.unsent.count {
			p := &a.partitions[a.nextTo%len(a.partitions)]
			p.want(a.unsent.due)
			p.count++
			a.nextTo++
		}
	}
	a.unsent = job{}
}

// settle ends a request of a job. A retriable error keeps the job due. Any other error is a result that the application sees.
func (a *application) settle(t *job, sent time.Time, code int16) {
	t.running = false
	if code == 0 {
		*t = job{outcome: outcome{sent, true}}
		return
	}
	t.retry = a.now.Add(a.backoff.grown(retryBackoff, retryBackoffMax, t.tries))
	t.tries++
	if !retriable(code) {
		t.outcome = outcome{sent, false}
	}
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
