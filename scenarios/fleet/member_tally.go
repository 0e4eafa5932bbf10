package fleet

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// The methods in this file record a member's events in its group's tally. Their callers hold the population's lock.

// addSetupLatencies adds the connection's connect and TLS handshake times to the tally, if they are known and have not
// been added yet.
func (m *member) addSetupLatencies(t *Tally, r *Record) {
	if m.sampledPhase == "" && r.Connect > 0 {
		t.Finished[ConnectLatency], m.sampledPhase = append(t.Finished[ConnectLatency], r.Connect), Connecting
	}
	if m.sampledPhase == Connecting && r.TLS > 0 {
		t.Finished[TLSLatency], m.sampledPhase = append(t.Finished[TLSLatency], r.TLS-r.Connect), Handshaking
	}
}

// countOpened counts a connection whose setup is complete, and the response to its PushConfig if it sent one.
func (m *member) countOpened(t *Tally, r *Record) {
	m.addSetupLatencies(t, r)
	t.Counts[CountOpened]++
	if r.Pushed > 0 {
		t.Counts[CountResponses]++
		t.Health.NoteResponse(r.Started)
	}
	if r.Push != 0 {
		t.Counts[CountErrors]++
		t.LastError = fmt.Sprintf("PushConfig returned error code %d", r.Push)
		if r.Push == kerr.UnsupportedVersion.Code {
			t.LastError = "PushConfig returned UNSUPPORTED_VERSION: set client.config.policy.class.name on the broker"
		}
	}
}

// addUnfinished adds the time that the connect, TLS handshake or request in progress has taken so far to latencies.
func (m *member) addUnfinished(latencies map[Latency][]time.Duration, r *Record, now time.Time) {
	switch {
	case r.Connect == 0:
		latencies[ConnectLatency] = append(latencies[ConnectLatency], now.Sub(r.Started))
	case r.Phase == Handshaking && r.TLS == 0:
		latencies[TLSLatency] = append(latencies[TLSLatency], now.Sub(r.Started)-r.Connect)
	case !m.sentAt.IsZero():
		latencies[RequestLatency] = append(latencies[RequestLatency],
			max(min(now.Sub(m.sentAt), now.Sub(m.population.countFrom)), 0))
	}
}

// admit marks the member as connected, and records how long it waited. If the connection is in doubt, admit requests a
// probe instead.
func (m *member) admit(t *Tally) {
	if !m.doubtedAt.IsZero() {
		m.requestProbe()
		return
	}
	if !m.counted {
		t.Finished[AdmissionLatency] = append(t.Finished[AdmissionLatency], time.Since(m.waitingSince))
	}
	m.state, m.counted, m.admitted = connected, true, true
}

func (m *member) requestProbe() {
	m.probeRequested.Store(true)
	m.wake()
}

// confirm clears the doubt about a connection if a request that was sent after the doubt began has had a response.
func (m *member) confirm(t *Tally, sent time.Time) {
	if !m.doubtedAt.IsZero() && sent.After(m.doubtedAt) {
		m.doubtedAt = time.Time{}
		m.admit(t)
	}
}

// countResponse counts the response to the member's request in flight. It leaves out successful lookups, and requests
// that were sent before [Population.ForgetResponses].
func (m *member) countResponse(t *Tally, r *responseSummary) {
	sent := m.sentAt
	m.sentAt, m.throttled = time.Time{}, r.throttle > 0
	if r.noResponse {
		return
	}
	if sent.After(m.disturbedAt) {
		m.disturbedAt = time.Time{}
	}
	if m.counted {
		m.confirm(t, sent)
	}
	if sent.Before(m.population.countFrom) || r.lookup && r.code == 0 {
		return
	}
	t.Finished[RequestLatency] = append(t.Finished[RequestLatency], time.Since(sent))
	if r.throttle > 0 {
		t.Counts[CountThrottled]++
	}
	if m.app != nil {
		return // an application counts only the results that its library would report
	}
	t.Counts[CountResponses]++
	t.Health.NoteResponse(sent)
	t.Counts[CountRecords] += r.records
	if r.code != 0 {
		t.Counts[CountErrors]++
		t.LastError = kerr.TypedErrorForCode(r.code).Message
	}
	if isAuthorizationError(r.code) {
		t.Counts[CountDenied]++
	}
}

// isAuthorizationError reports whether code is a topic, group or cluster authorization failure.
func isAuthorizationError(code int16) bool {
	return code == kerr.TopicAuthorizationFailed.Code || code == kerr.GroupAuthorizationFailed.Code ||
		code == kerr.ClusterAuthorizationFailed.Code
}

// failedLogin reports whether the connection ended in a TLS or SASL error.
func (r *Record) failedLogin() bool {
	return r.Outcome == TLSFailed || r.Outcome == SASLFailed || r.Outcome == ReauthFailed
}

// countClosed counts the end of the member's connection, and updates the member's state. Unless the client closed it on
// purpose, it also sets the tally's LastError.
func (m *member) countClosed(t *Tally, r *Record) {
	m.addSetupLatencies(t, r)
	if r.Outcome == TimedOut {
		t.Counts[CountTimeouts]++
		m.addUnfinished(t.GivenUp, r, r.Ended)
	}
	onPurpose := r.Outcome == ClosedByClient || r.Outcome == Abandoned
	m.admitted = onPurpose && m.state == connected // a client that loses its connection waits for admission again
	if m.state == connected {
		m.state, m.waitingSince = waiting, r.Ended
	}
	m.client, m.sentAt, m.throttled = nil, time.Time{}, false
	switch {
	case onPurpose:
		return
	case r.Outcome == Shortage || r.Outcome == BadAnswer && r.Phase == Connecting: // the socket could not be set up
		m.population.err = cmp.Or(m.population.err, fmt.Errorf("group %s cannot open a connection on this machine: %s",
			r.Group, r.Error))
	case r.failedLogin():
		t.Counts[CountFailed]++
	case r.First == 0:
		t.Counts[CountRefused]++
	default:
		t.Counts[CountDropped]++
	}
	phaseNames := map[Phase]string{
		Connecting: "the TCP handshake", Handshaking: "the TLS handshake", Greeting: "ApiVersions",
		Authenticating: "SASL",
		Pushing:        "PushConfig", Held: "normal operation", Reauthenticating: "re-authentication",
	}
	t.LastError = fmt.Sprintf("%s during %s (%s)", r.Outcome, phaseNames[r.Phase], r.Error)
	if !slices.ContainsFunc(m.route.targets, func(to Target) bool { return m.applyMove(to).Address == r.Remote }) {
		host := cmp.Or(m.target.Name, r.Remote.Addr().String())
		t.LastError += " at the advertised address " + net.JoinHostPort(host, strconv.Itoa(int(r.Remote.Port())))
	}
	if m.app != nil {
		m.app.connectionFailed(t, r, m.target.Name)
	}
}

// markStopped marks the member as stopped. If it was still waiting to be admitted, for the first time or again, the
// wait is added to the tally's GivenUp.
func (m *member) markStopped(t *Tally) {
	if wait := time.Since(m.waitingSince); wait > 0 && !m.admitted && m.cohort.behaviour().completesSetup() {
		t.GivenUp[AdmissionLatency] = append(t.GivenUp[AdmissionLatency], wait)
	}
	m.state = stopped
	if m.app != nil {
		m.app.health.Stop(m.population.instant(time.Now()))
	}
}

// addState adds the member to the gauges of t.
func (m *member) addState(t *Tally, now time.Time) {
	switch {
	case m.state == stopped:
		t.GaveUp++
	case m.state == connected:
		t.Connected++
		if !m.disturbedAt.IsZero() {
			t.Unconfirmed++
		}
	case m.waitingSince.After(now):
		t.NotDue++
	default:
		t.Waiting++
		if m.cohort.behaviour().completesSetup() {
			t.Pending[AdmissionLatency] = append(t.Pending[AdmissionLatency], now.Sub(m.waitingSince))
		}
	}
}

// addConnection adds the member's connection to the gauges of t.
func (m *member) addConnection(t *Tally, now time.Time) {
	if m.client == nil {
		return
	}
	if !m.doubtedAt.IsZero() {
		t.Doubted++
	}
	if m.throttled {
		t.Throttled++
	}
	if m.state == connected && m.sentAt.IsZero() {
		t.Open++
		return // nothing is in progress
	}
	r := m.client.record()
	m.addSetupLatencies(t, &r)
	if !r.Ended.IsZero() {
		return
	}
	m.addUnfinished(t.Pending, &r, now)
	if r.Connect > 0 {
		t.Open++
	}
	if r.Outcome == Opening {
		t.Opening++
	}
}
