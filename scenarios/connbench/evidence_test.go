package connbench

import (
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func names(candidates []Candidate) string {
	var all []string
	for _, c := range candidates {
		if c.Limit != nil {
			c.Name = c.Limit.Key
		}
		all = append(all, c.Name)
	}
	return strings.Join(all, " ")
}

// seen is the evidence of a target with these limits (key=value, separated by commas), and of clients from 10.0.0.1 that were
// admitted at these times. Each arrived a round trip before it was admitted, or at the start if they all queued.
func seen(limits string, admitted []time.Duration, queued bool) *evidence {
	const roundTrip = 80 * time.Millisecond
	e := &evidence{known: &known{quotas: true, limits: &Limits{Listener: "SSL", Windows: Windows{11, time.Second}}}}
	for entry := range strings.FieldsFuncSeq(limits, func(r rune) bool { return r == ',' }) {
		key, value, _ := strings.Cut(entry, "=")
		l := LimitValue{Key: key}
		l.Value, _ = strconv.ParseFloat(value, 64)
		l.Name = strings.TrimSuffix(strings.Fields(key)[0], ".overrides")
		if name, ok := strings.CutPrefix(l.Name, "listener.name.ssl."); ok {
			l.Name, l.Listener = name, "SSL"
		}
		e.limits.Apply = append(e.limits.Apply, l)
	}
	for _, at := range admitted {
		rec := client(fleet.Up, at, 0)
		if rec.TLS = roundTrip; queued {
			rec.Started, rec.TLS = rec.Started.Add(-at), at+roundTrip
		}
		e.records = append(e.records, *rec)
	}
	return e
}

func client(outcome fleet.Outcome, started, ended time.Duration) *fleet.Record {
	zero := time.Unix(1e9, 0)
	return &fleet.Record{
		Outcome: outcome, Protocol: fleet.SSL, Local: netip.MustParseAddrPort("10.0.0.1:4000"), Started: zero.Add(started), Ended: zero.Add(ended),
	}
}

// evenly is the times of n connections at a rate.
func evenly(n int, perSecond float64) []time.Duration {
	times := make([]time.Duration, n)
	for i := range times {
		times[i] = time.Duration(float64(i) / perSecond * float64(time.Second))
	}
	return times
}

// judged is the limit that a verdict names, or "?" and its candidates.
func judged(c causes) string {
	var v Verdict
	switch {
	case !v.attribute(c, ""):
		return "none"
	case v.Kind == EndLimit:
		return v.Limit.Key
	}
	return "? " + names(v.Candidates)
}

func TestAClosedConnectionIsJudgedByTheCountsOfItsAddress(t *testing.T) {
	const rate = "connection_creation_rate of ip default"
	for limits, want := range map[string]string{
		"":                          "none",
		"max.connections=20":        "none",
		"max.connections.per.ip=20": MaxPerIP,
		"max.connections.per.ip=30": "? " + MaxPerIP,
		"max.connections.per.ip=20," + rate + "=100":                             MaxPerIP,
		"max.connections.per.ip=30," + rate + "=2":                               rate,
		"max.connections.per.ip=30," + rate + "=100":                             "? " + MaxPerIP + " " + rate,
		rate + "=100,connection_creation_rate of ip 10.0.0.1=2":                  "connection_creation_rate of ip 10.0.0.1",
		"connection_creation_rate of ip 10.0.0.2=2":                              "none",
		"max.connections.per.ip.overrides 10.0.0.1=20,max.connections.per.ip=5":  perIPOverrides + " 10.0.0.1",
		"max.connections.per.ip=20,max.connections.per.ip.overrides 10.0.0.1=50": "? " + perIPOverrides + " 10.0.0.1",
		"max.connections.per.ip=20,max.connections.per.ip.overrides 10.0.0.11=1": MaxPerIP,
		"max.connections.per.ip=5,max.connections.per.ip.overrides app=20":       "? " + MaxPerIP + " " + perIPOverrides + " app",
	} {
		for _, took := range []time.Duration{time.Millisecond, 2 * time.Second} {
			got := judged(seen(limits, evenly(20, 100), false).closed(client(fleet.ClosedByBroker, time.Second, time.Second+took)))
			if got != want {
				t.Errorf("closed after %v with 20 up and %q = %s, want %s", took, limits, got, want)
			}
		}
	}
}

func TestAClosedConnectionIsJudgedByTheAddressThatTheBrokerSees(t *testing.T) {
	const override = perIPOverrides + " 10.9.9.9"
	for _, c := range []struct{ limits, knownProxy, unknownProxy string }{
		{"max.connections.per.ip=20", MaxPerIP, "? " + MaxPerIP},
		{override + "=20", override, "? " + override},
		{"max.connections.per.ip=5," + override + "=20", override, "? " + MaxPerIP + " " + override},
		{override + "=30", "? " + override, "none"},
	} {
		e, first := seen(c.limits, evenly(20, 100), false), client(fleet.ClosedByBroker, time.Second, 2*time.Second)
		for i := range e.records {
			e.records[i].Local = netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(1 + i)}), 4000)
		}
		if got := judged(e.closed(first)); got != c.unknownProxy {
			t.Errorf("20 up through an unknown proxy with %q = %s, want %s", c.limits, got, c.unknownProxy)
		}
		e.proxy = &Proxy{Addr: netip.MustParseAddr("10.9.9.9")}
		if got := judged(e.closed(first)); got != c.knownProxy {
			t.Errorf("20 up through a known proxy with %q = %s, want %s", c.limits, got, c.knownProxy)
		}
	}
}

func TestAWaitingConnectionIsJudgedByTheCountsOfTheRun(t *testing.T) {
	const listener = "listener.name.ssl.max.connections"
	for _, c := range []struct{ limits, heldBy, want string }{
		{"", "", "none"},
		{"max.connections.per.ip=20", "", "none"},
		{"max.connections=10", "", "none"},
		{"max.connections=20", "", MaxConnections},
		{"max.connections=21", "", "? " + MaxConnections},
		{"max.connections=21", MaxConnections, MaxConnections},
		{"max.connections=21," + listener + "=20", "", listener},
		{"max.connections=20," + listener + "=20", "", "? " + MaxConnections + " " + listener},
		{"max.connections=20,max.ssl.connections=20", MaxSSLConnections, MaxSSLConnections},
		{"max.connections=20,max.connection.creation.rate=1", CreationRate, MaxConnections},
		{"max.connections=99,max.connection.creation.rate=50", "", "? " + MaxConnections + " " + CreationRate},
	} {
		e := seen(c.limits, evenly(20, 100), false)
		e.heldBy = c.heldBy
		if got := judged(e.waited(client(fleet.TimedOut, time.Second, 11*time.Second))); got != c.want {
			t.Errorf("timed out with 20 up and %q, held by %q = %s, want %s", c.limits, c.heldBy, got, c.want)
		}
	}
	unread := &evidence{known: &known{}}
	if got, want := judged(unread.waited(client(fleet.TimedOut, 0, time.Second))), "? "+MaxConnections+" "+CreationRate+" "+MaxSSLConnections; got != want {
		t.Errorf("timed out with unknown limits = %s, want %s", got, want)
	}
}

func TestARateIsNamedOnlyWhereItsRuleDelayedClients(t *testing.T) {
	const listener = "listener.name.ssl." + CreationRate
	throttled := acceptorRate(Windows{11, time.Second}, 50, 48, 50*time.Millisecond, 20)
	stalled := append(evenly(100, 1000), 15*time.Second) // by something else: the burst is 500
	for _, c := range []struct {
		name, limits string
		admitted     []time.Duration
		queued       bool
		want         string
	}{
		{"throttled", CreationRate + "=50", throttled, true, CreationRate},
		{"throttled by the lower rate", CreationRate + "=80," + listener + "=50", throttled, true, listener},
		{"throttled by equal rates", CreationRate + "=50," + listener + "=50", throttled, true, "? " + CreationRate + " " + listener},
		{"paced just below the rate", CreationRate + "=50", evenly(1000, 48), false, "none"},
		{"a slow broker", CreationRate + "=50", evenly(800, 40), true, "none"},
		{"a broker as slow as its rate", CreationRate + "=50", evenly(1000, 49), true, "? " + CreationRate},
		{"a burst just within the rate", CreationRate + "=50", evenly(490, 1000), true, "none"},
		{"a stall within the burst", CreationRate + "=50", stalled, true, "none"},
	} {
		whole := client(fleet.Up, 0, 20*time.Second)
		replay, pace := seen(c.limits, c.admitted, c.queued).replay(), 48.0
		if c.queued {
			pace = 0
		}
		if got := judged(causes{replay.held(span{whole.Started, whole.Ended}, 0.1), replay.near(pace)}); got != c.want {
			t.Errorf("%s = %s, want %s", c.name, got, c.want)
		}
	}
	e := seen("max.connections=5000,"+CreationRate+"=50", throttled, true)
	if got := judged(e.waited(client(fleet.TimedOut, time.Second, 6*time.Second))); got != CreationRate {
		t.Errorf("timed out behind throttled clients = %s, want the rate", got)
	}
}
