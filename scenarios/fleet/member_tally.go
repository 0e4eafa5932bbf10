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

// The methods in this file turn what happens to a member into its group's tally. Their callers hold the population's lock.

// sample adds the connect and handshake times of the connection that are known and not yet added.
func (m *member) sample(t *Tally, r *Record) {
	if m.sampled == "" && r.Connect > 0 {
		t.Finished[ConnectLatency], m.sampled = append(t.Finished[ConnectLatency], r.Connect), Connecting
	}
	if m.sampled == Connecting && r.TLS > 0 {
		t.Finished[TLSLatency], m.sampled = append(t.Finished[TLSLatency], r.TLS-r.Connect), Handshaking
	}
}

// opened counts a connection whose setup is complete, and the response to its pushed configs.
func (m *member) opened(t *Tally, r *Record) {
	m.sample(t, r)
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

// addUnfinished adds the time so far of the connect, handshake or request that is under way.
func (m *member) addUnfinished(to map[Latency][]time.Duration, r *Record, now time.Time) {
	switch {
	case r.Connect == 0:
		to[ConnectLatency] = append(to[ConnectLatency], now.Sub(r.Started))
	case r.Phase == Handshaking && r.TLS == 0:
		to[TLSLatency] = append(to[TLSLatency], now.Sub(r.Started)-r.Connect)
	case !m.sent.IsZero():
		to[RequestLatency] = append(to[RequestLatency], max(min(now.Sub(m.sent), now.Sub(m.population.since)), 0))
	}
}

// admit counts the member as connected. A connection in doubt must first respond to a probe.
func (m *member) admit(t *Tally) {
	if !m.doubted.IsZero() {
		m.requestProbe()
		return
	}
	if !m.counted {
		t.Finished[AdmissionLatency] = append(t.Finished[AdmissionLatency], time.Since(m.since))
	}
	m.state, m.counted, m.admitted = connected, true, true
}

func (m *member) requestProbe() {
	m.probe.Store(true)
	m.wake()
}

// confirm ends the doubt about a connection that has responded to a later request.
func (m *member) confirm(t *Tally, sent time.Time) {
	if !m.doubted.IsZero() && sent.After(m.doubted) {
		m.doubted = time.Time{}
		m.admit(t)
	}
}

func (m *member) responded(t *Tally, r *reply) {
	sent := m.sent
	m.sent, m.throttled = time.Time{}, r.throttle > 0
	if r.none {
		return
	}
	if sent.After(m.disturbed) {
		m.disturbed = time.Time{}
	}
	if m.counted {
		m.confirm(t, sent)
	}
	if sent.Before(m.population.since) || r.lookup && r.code == 0 {
		return
	}
	t.Finished[RequestLatency] = append(t.Finished[RequestLatency], time.Since(sent))
	if r.throttle > 0 {
		t.Counts[CountThrottled]++
	}
	if m.app != nil {
		return // it counts what the application sees
	}
	t.Counts[CountResponses]++
	t.Health.NoteResponse(sent)
	t.Counts[CountRecords] += r.records
	if r.code != 0 {
		t.Counts[CountErrors]++
		t.LastError = kerr.TypedErrorForCode(r.code).Message
	}
	if isDenial(r.code) {
		t.Counts[CountDenied]++
	}
}

func isDenial(code int16) bool {
	return code == kerr.TopicAuthorizationFailed.Code || code == kerr.GroupAuthorizationFailed.Code || code == kerr.ClusterAuthorizationFailed.Code
}

// failedLogin reports whether the connection ended in a TLS or SASL error.
func (r *Record) failedLogin() bool {
	return r.Outcome == TLSFailed || r.Outcome == SASLFailed || r.Outcome == ReauthFailed
}

// ended counts the end of the member's connection.
func (m *member) ended(t *Tally, r *Record) {
	m.sample(t, r)
	if r.Outcome == TimedOut {
		t.Counts[CountTimeouts]++
		m.addUnfinished(t.GivenUp, r, r.Ended)
	}
	onPurpose := r.Outcome == ClosedByClient || r.Outcome == Abandoned
	m.admitted = onPurpose && m.state == connected // a client that loses its connection is due for admission again
	if m.state == connected {
		m.state, m.since = waiting, r.Ended
	}
	m.client, m.sent, m.throttled = nil, time.Time{}, false
	switch {
	case onPurpose:
		return
	case r.Outcome == Shortage || r.Outcome == BadAnswer && r.Phase == Connecting: // no socket could be set up
		m.population.err = cmp.Or(m.population.err, fmt.Errorf("group %s cannot open a connection on this machine: %s", r.Group, r.Error))
	case r.failedLogin():
		t.Counts[CountFailed]++
	case r.First == 0:
		t.Counts[CountRefused]++
	default:
		t.Counts[CountDropped]++
	}
	during := map[Phase]string{
		Connecting: "the TCP handshake", Handshaking: "the TLS handshake", Greeting: "ApiVersions", Authenticating: "SASL",
		Pushing: "PushConfig", Held: "normal operation", Reauthenticating: "re-authentication",
	}
	t.LastError = fmt.Sprintf("%s during %s (%s)", r.Outcome, during[r.Phase], r.Error)
	if !slices.ContainsFunc(m.route.targets, func(to Target) bool { return m.located(to).Address == r.Remote }) {
		host := cmp.Or(m.target.Name, r.Remote.Addr().String())
		t.LastError += " at the advertised address " + net.JoinHostPort(host, strconv.Itoa(int(r.Remote.Port())))
	}
	if m.app != nil {
		m.app.connectionFailed(t, r, m.target.Name)
	}
}

// leave ends the member. If it was still to be admitted, at first or again, its wait stays in the tally.
func (m *member) leave(t *Tally) {
	if wait := time.Since(m.since); wait > 0 && !m.admitted && m.cohort.behaviour().authenticates() {
		t.GivenUp[AdmissionLatency] = append(t.GivenUp[AdmissionLatency], wait)
	}
	m.state = gone
	if m.app != nil {
		m.app.health.Stop(m.population.instant(time.Now()))
	}
}

// addState adds the member to the gauges of t.
func (m *member) addState(t *Tally, now time.Time) {
	switch {
	case m.state == gone:
		t.GaveUp++
	case m.state == connected:
		t.Connected++
		if !m.disturbed.IsZero() {
			t.Unconfirmed++
		}
	case m.since.After(now):
		t.NotDue++
	default:
		t.Waiting++
		if m.cohort.behaviour().authenticates() {
			t.Pending[AdmissionLatency] = append(t.Pending[AdmissionLatency], now.Sub(m.since))
		}
	}
}

// addConnection adds the member's connection to the gauges of t.
func (m *member) addConnection(t *Tally, now time.Time) {
	if m.client == nil {
		return
	}
	if !m.doubted.IsZero() {
		t.Doubted++
	}
	if m.throttled {
		t.Throttled++
	}
	if m.state == connected && m.sent.IsZero() {
		t.Open++
		return // nothing is under way
	}
	r := m.client.record()
	m.sample(t, &r)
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
