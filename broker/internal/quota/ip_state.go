package quota

import (
	"net/netip"
	"time"
)

// IPState holds the counts and limits of one address.
type IPState struct {
	Connections  int
	Max          int     // maximum number of connections
	Rate         int     // quota in new connections per second, or Unlimited
	CreationRate float64 // measured connections per second; recorded only while a quota applies
	Override     bool    // Max is an override for this address
	RateOverride bool    // Rate is an override for this address
}

// IP returns the connection count, the measured rate and the limits of addr.
func (q *Connections) IP(addr netip.Addr) IPState {
	addr = canonical(addr)
	q.mu.Lock()
	defer q.mu.Unlock()
	var s IPState
	s.Max, s.Override = q.config.maxForIP(addr)
	s.Rate, s.RateOverride = q.ips.rateLimit(addr)
	if e := q.ips.entries[addr]; e != nil {
		s.Connections = e.count
		if e.sensor != nil {
			s.CreationRate, _ = e.sensor.measure(q.window, q.millisSinceStart(time.Now()))
		}
	}
	return s
}

// EachIP calls f for each address that has connections, until f returns false. The order is unspecified, and no lock is
// held during the calls.
func (q *Connections) EachIP(f func(addr netip.Addr, connections int) bool) {
	type row struct {
		addr  netip.Addr
		count int
	}
	var rows []row
	q.forEachIPEntry(func(e *ipEntry) {
		if e.count > 0 {
			rows = append(rows, row{e.addr, e.count})
		}
	})
	for _, r := range rows {
		if !f(r.addr, r.count) {
			return
		}
	}
}

// EachIPRate is like [Connections.EachIP] for the addresses whose rate is measured: those that have connected under a
// rate quota in the last hour.
func (q *Connections) EachIPRate(f func(addr netip.Addr, perSecond float64) bool) {
	type row struct {
		addr      netip.Addr
		perSecond float64
	}
	nowMs := q.millisSinceStart(time.Now())
	q.mu.Lock()
	for !q.ips.expireSensors(nowMs, entriesPerLock) {
		q.yieldLock()
	}
	q.mu.Unlock()
	var rows []row
	q.forEachIPEntry(func(e *ipEntry) {
		if e.sensor != nil {
			perSecond, _ := e.sensor.measure(q.window, nowMs)
			rows = append(rows, row{e.addr, perSecond})
		}
	})
	for _, r := range rows {
		if !f(r.addr, r.perSecond) {
			return
		}
	}
}
