package fleet

import (
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/condition/health"
)

// The methods in this file turn what happens to an application into its group's tally. Their callers hold the population's lock.

// publish records the state of the application after a pass of its state machine.
func (a *application) publish(t *Tally) {
	a.population.cpu.Late(a.late)
	if slices.ContainsFunc(a.peers, func(p *peer) bool { return p.throttled }) {
		t.Health.Unseen = never
		t.Health.UnseenWhy = "a quota throttles the model, and its library may wait longer: run it with --real"
	}
	if a.unsure != "" {
		t.Health.UnsureErrors = a.unsure
	}
	isJavaProducer := a.library.blocks && !a.library.consumer
	canSend := a.known && a.producerID.due.IsZero()
	a.hidesLogins = isJavaProducer && canSend && a.hasBroker()
	switch has := a.known && !a.missing && a.doubted.IsZero(); {
	case a.state == connected && !has:
		a.state, a.since, a.counted = waiting, a.now, false
	case a.state == waiting && has && a.hasBroker():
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
	if a.library.consumer && r.throttle > 0 && p.sent.After(a.population.since) {
		t.Health.Unmodelled = throttledConsumer
	}
	if retriable(r.code) {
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

// connectionFailed reports the end of a connection, which t.LastError describes. Only a failed login or handshake reaches the application.
func (a *application) connectionFailed(t *Tally, r *Record, broker string) {
	text := strings.TrimPrefix(broker+": "+t.LastError, ": ")
	if !r.failedLogin() || a.hidesLogins {
		a.warn(text)
		return
	}
	a.cohort.health.Ended(a.instant(r.Ended), a.instant(r.Started), health.LoginFailed, text)
	if r.Started.After(a.population.since) {
		t.Health.UnsureErrors = ownPace
	}
}
