package fleet

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/internal/condition"
)

// The methods in this file turn what happens to an application into its group's tally. Their callers hold the population's lock.

// work is what decides whether an application works.
type work struct {
	succeeded time.Time // when the oldest of its latest requests was sent, if all of them succeeded
	failed    time.Time // when the newest of those that failed was sent
	due       time.Time // of the oldest that it still has to finish; zero: none
}

// summarize returns what decides whether the application works now.
func (a *application) summarize() work {
	w := work{succeeded: a.now}
	add := func(o outcome, due time.Time, needed bool) {
		if !o.ok && o.sent.After(w.failed) {
			w.failed = o.sent
		}
		if needed && !o.ok {
			w.succeeded = time.Time{}
		} else if needed && o.sent.Before(w.succeeded) {
			w.succeeded = o.sent
		}
		if !due.IsZero() && (w.due.IsZero() || due.Before(w.due)) {
			w.due = due
		}
	}
	for _, lookup := range []*job{&a.metadata, &a.producerID, &a.lookup, &a.offsets} {
		add(lookup.outcome, time.Time{}, false)
	}
	add(a.commit.outcome, a.commit.due, a.library.consumer)
	add(outcome{}, a.unsent.due, len(a.partitions) == 0)
	for i := range a.partitions {
		switch part := &a.partitions[i]; {
		case a.library.consumer:
			add(part.outcome, part.due, true)
		case part.leader != nil: // a record that one leader has acknowledged says nothing about the others
			add(part.leader.produced, part.due, true)
		default:
			add(outcome{}, part.due, true)
		}
	}
	return w
}

// publish records the state of the application after a pass of its state machine.
func (a *application) publish(t *Tally) {
	a.work = a.summarize()
	switch has := a.known && !a.missing && a.doubted.IsZero(); {
	case a.state == connected && !has:
		a.state, a.since, a.counted = waiting, a.now, false
	case a.state == waiting && has && slices.ContainsFunc(a.peers, func(p *peer) bool { return p.listed && p.up }):
		a.admit(t)
	}
}

// responded counts a response on one of the application's connections. The libraries retry a retriable error without telling the
// application, so it is not counted.
func (a *application) responded(t *Tally, p *peer, r *reply) {
	if p.sent.After(a.doubted) {
		a.doubted = time.Time{}
	}
	if p.sent.After(p.doubted) {
		p.doubted = time.Time{}
	}
	if p.sent.After(a.disturbed) {
		a.disturbed = time.Time{}
	}
	if retriable(r.code) {
		t.LastError = kerr.TypedErrorForCode(r.code).Message
		r.code, r.lookup = 0, r.records == 0
	}
	p.responded(t, r)
}

// doubt is [Population.Doubt] for an application. It sends no probe: its next response ends the doubt.
func (a *application) doubt(match func(Target) bool, now time.Time) {
	for _, p := range a.peers {
		if p.client == nil || !match(p.target) {
			continue
		}
		if p.doubted, a.doubted = now, now; a.state == connected {
			a.state, a.since, a.counted = waiting, now, false
		}
	}
}

// addWork adds the application to Working or Undecided, unless it is known not to work.
func (a *application) addWork(t *Tally, now time.Time) {
	w, since := &a.work, a.population.working
	switch {
	case a.state == gone, !w.due.IsZero() && now.Sub(w.due) > condition.Overdue, w.failed.After(since):
	case w.succeeded.After(since):
		t.Working++
	default:
		t.Undecided++
	}
}
