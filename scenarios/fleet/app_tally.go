package fleet

import (
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/condition/health"
)

// The methods in this file record an application's events in its group's tally. Their callers hold the population's
// lock.

// publish records the state of the application after a pass of its state machine.
func (a *application) publish(t *Tally) {
	a.population.cpu.Late(a.wakeupDelay)
	if slices.ContainsFunc(a.peers, func(p *peer) bool { return p.throttled }) {
		t.Health.Unseen = never
		t.Health.UnseenWhy = "a quota throttles the model, and its library may wait longer: run it with --real"
	}
	if a.uncertainty != "" {
		t.Health.UnsureErrors = a.uncertainty
	}
	isJavaProducer := a.library.blocks && !a.library.consumer
	canSend := a.knowsBrokers && a.producerID.due.IsZero()
	a.hidesLoginFailures = isJavaProducer && canSend && a.hasBroker()
	switch hasConnections := a.knowsBrokers && !a.lacksConnection && a.doubtedAt.IsZero(); {
	case a.state == connected && !hasConnections:
		a.state, a.waitingSince, a.counted = waiting, a.now, false
	case a.state == waiting && hasConnections && a.hasBroker():
		a.admit(t)
	}
}

// countPeerResponse counts a response on one of the application's connections. A retriable error is not counted,
// because the libraries retry it without reporting it to the application.
func (a *application) countPeerResponse(t *Tally, p *peer, r *responseSummary) {
	if p.sentAt.After(a.doubtedAt) {
		a.doubtedAt = time.Time{}
	}
	if p.sentAt.After(p.doubtedAt) {
		p.doubtedAt = time.Time{}
	}
	if p.sentAt.After(a.disturbedAt) {
		a.disturbedAt = time.Time{}
	}
	if a.library.consumer && r.throttle > 0 && p.sentAt.After(a.population.countFrom) {
		t.Health.Unmodelled = reasonThrottledConsumer
	}
	if isRetriable(r.code) {
		r.code, r.lookup = 0, r.records == 0
	}
	p.countResponse(t, r)
}

// doubt implements [Population.Doubt] for an application. It sends no probe: the response to the application's next
// request clears the doubt.
func (a *application) doubt(match func(Target) bool, now time.Time) {
	for _, p := range a.peers {
		if p.client == nil || !match(p.target) {
			continue
		}
		if p.doubtedAt, a.doubtedAt = now, now; a.state == connected {
			a.state, a.waitingSince, a.counted = waiting, now, false
		}
	}
}

// connectionFailed reports a failed connection, which t.LastError describes. Only a failed login or TLS handshake can
// reach the application as an error; other failures are warnings.
func (a *application) connectionFailed(t *Tally, r *Record, broker string) {
	text := strings.TrimPrefix(broker+": "+t.LastError, ": ")
	if !r.failedLogin() || a.hidesLoginFailures {
		a.warn(text)
		return
	}
	a.cohort.health.Ended(a.instant(r.Ended), a.instant(r.Started), health.LoginFailed, text)
	if r.Started.After(a.population.countFrom) {
		t.Health.UnsureErrors = reasonRepeatsErrors
	}
}
