package quota

import (
	"context"
	"net/netip"
	"time"
)

// Waited describes how long a connection waited for admission, and why. The zero value means that it did not wait.
type Waited struct {
	Rate  time.Duration // time spent in the delay of a connection rate limit
	Slot  time.Duration // time spent waiting for a slot after that delay
	Limit Limit         // the last limit that blocked the connection
}

// Acquire takes a slot for a connection from addr on the named listener. It follows Kafka's steps:
//
//  1. It records the connection on the listener's creation rate and, unless the
//     listener is protected, on the broker's. The records stay even if a rate is exceeded.
//  2. It waits until the longer of the two rates' delays is over and a slot is free.
//  3. If the address has a rate quota, it records the connection on that rate. If
//     the quota is exceeded, it undoes all records and returns a [*ThrottledError].
//  4. It counts the connection. If the address was at its maximum already, it
//     returns a [*TooManyError] and a slot to release once the socket is closed.
//
// The other errors are [ErrNoListener] and the error of ctx, which ends the wait. The time spent waiting is returned
// with any error. Acquire does not normally allocate if it admits a connection without waiting, from an address that is
// already tracked.
func (q *Connections) Acquire(ctx context.Context, name string, addr netip.Addr) (Slot, Waited, error) {
	addr = canonical(addr)
	now := time.Now()
	q.mu.Lock()
	// Check ctx under the lock. An acceptor that was cancelled before its listener was removed must not get a slot of a
	// new listener with the same name.
	if err := ctx.Err(); err != nil {
		q.mu.Unlock()
		return Slot{}, Waited{}, err
	}
	l := q.listeners[name]
	if l == nil {
		q.mu.Unlock()
		return Slot{}, Waited{}, ErrNoListener
	}
	delay, limit, exempt := q.recordRates(l, now)
	if delay == 0 && q.blockingLimit(l) == None {
		slot, err := q.admit(l, addr, exempt, now)
		q.endUpdate()
		return slot, Waited{}, err
	}
	w := &waiter{
		listener: l, addr: addr, since: now, delay: delay, rateLimit: limit, exempt: exempt, ready: make(chan struct{}),
	}
	q.waiters = append(q.waiters, w)
	q.endUpdate()
	return q.wait(ctx, w)
}

// recordRates records a connection on the creation rates of the broker and of the listener. It returns the longer of
// the two delays, and the limit that imposed that delay. exempt is true if the listener is protected (exempt from the
// broker-wide limits), so that the broker's rate was skipped.
func (q *Connections) recordRates(l *listener, now time.Time) (delay time.Duration, limit Limit, exempt bool) {
	nowMs := q.millisSinceStart(now)
	exempt = q.isProtected(l)
	if !exempt {
		delay = q.creationRate.throttle(q.window, q.config.CreationRate, nowMs)
		if delay > 0 {
			limit = ConnectionRate
		}
	}
	if listenerDelay := l.creationRate.throttle(q.window, l.limits.CreationRate, nowMs); listenerDelay > delay {
		delay, limit = listenerDelay, ListenerConnectionRate
	}
	if delay > 0 {
		l.throttleTime.record(delay, nowMs)
	}
	return delay, limit, exempt
}

// admit applies the per-IP limits and counts the connection (steps 3 and 4 of Acquire). The caller has found a free
// slot. If the address exceeds its rate quota, admit takes the connection off all rates again and returns a
// ThrottledError. If the address is at its maximum, admit returns both a slot and a TooManyError. exempt means that the
// connection was not recorded on the broker's rate.
func (q *Connections) admit(l *listener, addr netip.Addr, exempt bool, now time.Time) (Slot, error) {
	nowMs := q.millisSinceStart(now)
	q.ips.expireSensors(nowMs, expiriesPerAdmission)
	entry := q.ips.getOrCreate(addr)
	if limit, _ := q.ips.rateLimit(addr); limit != Unlimited {
		sensor := q.ips.touchSensor(entry, nowMs)
		if delay := sensor.throttle(q.window, limit, nowMs); delay > 0 {
			sensor.unrecord(q.window, nowMs)
			l.creationRate.unrecord(q.window, nowMs)
			l.ipThrottleTime.record(delay, nowMs)
			if !exempt {
				q.creationRate.unrecord(q.window, nowMs)
			}
			return Slot{}, &ThrottledError{Addr: addr, Listener: l.name, Delay: delay, Rate: limit}
		}
	}
	previousCount := entry.count
	slot := q.takeSlot(l, entry)
	if limit, _ := q.config.maxForIP(addr); previousCount >= limit {
		return slot, &TooManyError{Addr: addr, Listener: l.name, Max: limit}
	}
	return slot, nil
}
