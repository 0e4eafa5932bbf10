package quota

import (
	"maps"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// Connections counts a broker's connections and enforces its connection limits. It is safe for concurrent use. One
// mutex guards all state, and is held only for bounded work, such as a pass over the waiting connections or over the
// samples of three rates.
type Connections struct {
	window   window
	start    time.Time // origin of the millisecond timestamps of the rates
	onExcess func()
	excess   atomic.Int64 // result of unclaimedExcess, kept here so that Exceeded can read it without the lock

	mu           sync.Mutex // guards the fields below
	config       Config
	listeners    map[string]*listener
	total        int // open connections, including those of removed listeners
	ssl          int // open connections that a TLS listener admitted
	claims       int // open connections that are claimed for eviction
	sslClaims    int // claimed connections that a TLS listener admitted
	creationRate rate
	waiters      []*waiter // in order of arrival
	ips          ipTable
}

// New returns a Connections that enforces c and measures rates over w.
func New(w Window, c Config) *Connections {
	w = w.withDefaults()
	q := &Connections{
		window:    window{samples: w.Samples, sizeMs: w.Size.Milliseconds()},
		start:     time.Now(),
		config:    c.clone(),
		listeners: map[string]*listener{},
	}
	q.ips.init()
	return q
}

// OnExcess sets the callback that runs when the number of connections to evict has grown. In response, each network
// loop should soon check [Connections.Exceeded]. f runs on the goroutine that caused the excess, with no lock of this
// package held. It may run concurrently, and must not block. Call OnExcess once, before q is used concurrently.
func (q *Connections) OnExcess(f func()) { q.onExcess = f }

// Configure replaces all limits except the per-IP rates. Waiting connections are admitted if the new limits allow it. A
// delay that a rate limit has already imposed does not change.
func (q *Connections) Configure(c Config) {
	c = c.clone()
	q.beginUpdate()
	defer q.endUpdate()
	q.config = c
	for name, l := range q.listeners {
		l.limits = c.listener(name)
	}
	q.admitWaiters()
}

// SetIPRates changes the per-IP connection rate quotas (KIP-612), in connections per second, in one step. It sets the
// default, drops the overrides of the removed addresses, and then sets the given overrides. Other overrides stay.
// [Unlimited] means no quota. With a quota of zero, every connection is held for one [Window.Size] and then closed.
func (q *Connections) SetIPRates(byDefault int, overrides map[netip.Addr]int, removed ...netip.Addr) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.ips.defaultRate = byDefault
	if q.ips.sharesOverrides {
		q.ips.rateOverrides, q.ips.sharesOverrides = maps.Clone(q.ips.rateOverrides), false
	}
	for _, addr := range removed {
		delete(q.ips.rateOverrides, canonical(addr))
	}
	for addr, perSecond := range overrides {
		q.ips.rateOverrides[canonical(addr)] = perSecond
	}
}

// millisSinceStart converts now to the timestamp that the rates use.
func (q *Connections) millisSinceStart(now time.Time) int64 { return now.Sub(q.start).Milliseconds() }

// beginUpdate locks q.mu for a change that may end a wait. Before that change is made, it records the limit that blocks
// each waiter.
func (q *Connections) beginUpdate() {
	q.mu.Lock()
	q.recordBlockingLimits()
}

// endUpdate unlocks q.mu after counts or limits may have changed. It publishes the new excess, which is the number of
// connections that must still be evicted, and calls onExcess if the excess has grown.
func (q *Connections) endUpdate() {
	before := q.excess.Load()
	after := q.unclaimedExcess()
	if after != before {
		q.excess.Store(after)
	}
	q.mu.Unlock()
	if after > before && q.onExcess != nil {
		q.onExcess()
	}
}
