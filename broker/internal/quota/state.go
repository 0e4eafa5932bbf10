package quota

import (
	"cmp"
	"net/netip"
	"slices"
	"time"
)

// State is a consistent snapshot of the counts, rates and limits. Its maps are shared with the [Connections], which
// never modifies them. The caller must not modify them either.
type State struct {
	Connections   int     // all connections of the broker, as Kafka counts them
	SSL           int     // connections that TLS listeners admitted
	CreationRate  float64 // new connections per second, excluding a protected listener
	Config        Config
	IPDefaultRate int // default per-IP rate quota, or Unlimited
	IPRates       map[netip.Addr]int
	Listeners     []ListenerState // sorted by name
	IPs           int             // number of addresses that have connections
}

// ListenerState holds the counts and rates of one listener.
type ListenerState struct {
	Name        string
	TLS         bool
	Protected   bool // exempt from the broker-wide limits
	Connections int
	// CreationRate is the measured rate of new connections per second.
	CreationRate float64
	// Blocked measures the time that the acceptor was blocked.
	Blocked Meter
	// ThrottleTime is the recent average of the delays that the broker's and the listener's rate limits imposed.
	// IPThrottleTime is the same average for the per-IP rate quotas. Both are in milliseconds, and NaN if there was no
	// recent delay.
	ThrottleTime, IPThrottleTime float64
	// Waiting is the connection for which the acceptor is blocked, or nil.
	Waiting *Waiting
}

// Waiting describes a connection that waits to be admitted.
type Waiting struct {
	Addr  netip.Addr
	Since time.Time
	Limit Limit         // the limit that blocks it now
	Delay time.Duration // delay imposed by a rate limit, counted from Since
}

// State returns a snapshot of the current counts, rates and limits.
func (q *Connections) State() State {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	perSecond, _ := q.creationRate.measure(q.window, q.millisSinceStart(now))
	q.ips.sharesOverrides = true
	s := State{
		Connections: q.total, SSL: q.ssl, CreationRate: perSecond, Config: q.config,
		IPDefaultRate: q.ips.defaultRate, IPRates: q.ips.rateOverrides, IPs: q.ips.connected,
		Listeners: make([]ListenerState, 0, len(q.listeners)),
	}
	for _, l := range q.listeners {
		s.Listeners = append(s.Listeners, q.listenerState(l, now))
	}
	slices.SortFunc(s.Listeners, func(a, b ListenerState) int { return cmp.Compare(a.Name, b.Name) })
	return s
}

// listenerState returns the state of one listener, including the first connection that waits on it. q.mu must be held.
func (q *Connections) listenerState(l *listener, now time.Time) ListenerState {
	nowMs := q.millisSinceStart(now)
	perSecond, _ := l.creationRate.measure(q.window, nowMs)
	s := ListenerState{
		Name: l.name, TLS: l.tls, Protected: q.isProtected(l), Connections: l.count,
		CreationRate: perSecond, Blocked: l.blocked.read(now),
		ThrottleTime: l.throttleTime.measure(nowMs), IPThrottleTime: l.ipThrottleTime.measure(nowMs),
	}
	i := slices.IndexFunc(q.waiters, func(w *waiter) bool { return w.listener == l })
	if i >= 0 {
		w := q.waiters[i]
		s.Waiting = &Waiting{Addr: w.addr, Since: w.since, Limit: w.rateLimit, Delay: w.delay}
		if now.Sub(w.since) >= w.delay {
			s.Waiting.Limit = q.blockingLimit(l)
		}
	}
	return s
}
