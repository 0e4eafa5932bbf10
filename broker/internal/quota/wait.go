package quota

import (
	"context"
	"net/netip"
	"slices"
	"time"
)

// waiter is a connection whose acceptor is blocked in Acquire. The goroutine that frees a slot admits the waiter while
// it still holds the lock. So a new connection cannot overtake a waiter, and no waiter is woken without a result.
type waiter struct {
	listener  *listener
	addr      netip.Addr
	since     time.Time
	delay     time.Duration
	rateLimit Limit // the rate limit that imposed the delay
	slotLimit Limit // the limit that most recently left no free slot after the delay
	exempt    bool  // the listener was protected, so the connection was not recorded on the broker's rate

	done   bool // the wait is over: the ready channel is closed, and slot, err and waited are final
	ready  chan struct{}
	slot   Slot
	err    error
	waited Waited
}

// wait blocks until w is admitted or refused, or ctx ends. When the rate delay of w is over, wait calls admitWaiters,
// because no other goroutine would notice the end of the delay.
func (q *Connections) wait(ctx context.Context, w *waiter) (Slot, Waited, error) {
	var delayOver <-chan time.Time
	if w.delay > 0 {
		timer := time.NewTimer(w.delay)
		defer timer.Stop()
		delayOver = timer.C
	}
	for {
		select {
		case <-w.ready:
			return w.slot, w.waited, w.err
		case <-delayOver:
			delayOver = nil
			q.beginUpdate()
			q.admitWaiters()
			q.endUpdate()
		case <-ctx.Done():
			q.beginUpdate()
			if !w.done {
				q.failWaiter(w, ctx.Err(), time.Now())
			}
			q.endUpdate()
			return w.slot, w.waited, w.err
		}
	}
}

// recordBlockingLimits stores, in each waiter whose delay is over, the limit that leaves it no free slot. It must run
// before counts or limits change, because that limit may no longer apply afterwards.
func (q *Connections) recordBlockingLimits() {
	if len(q.waiters) == 0 {
		return
	}
	now := time.Now()
	for _, w := range q.waiters {
		if now.Sub(w.since) < w.delay {
			continue
		}
		if limit := q.blockingLimit(w.listener); limit != None {
			w.slotLimit = limit
		}
	}
}

// admitWaiters admits the waiters that can proceed, in order of arrival. It must run after every change that may free a
// slot.
func (q *Connections) admitWaiters() {
	if len(q.waiters) == 0 {
		return
	}
	now := time.Now()
	stillWaiting := q.waiters[:0]
	for _, w := range q.waiters {
		if !q.tryAdmit(w, now) {
			stillWaiting = append(stillWaiting, w)
		}
	}
	clear(q.waiters[len(stillWaiting):])
	q.waiters = stillWaiting
}

// tryAdmit ends the wait of w if the rate delay is over and a slot is free, and reports whether the wait has ended. An
// ended wait is recorded as the acceptor's blocked time. The per-IP limits may still refuse w. The caller removes w
// from q.waiters.
func (q *Connections) tryAdmit(w *waiter, now time.Time) bool {
	if now.Sub(w.since) < w.delay || q.blockingLimit(w.listener) != None {
		return false
	}
	w.listener.blocked.mark(now.Sub(w.since), now)
	slot, err := q.admit(w.listener, w.addr, w.exempt, now)
	w.complete(slot, err, now)
	return true
}

// failWaitersOf ends all waits on a removed listener with ErrNoListener.
func (q *Connections) failWaitersOf(l *listener) {
	now := time.Now()
	for _, w := range slices.Clone(q.waiters) {
		if w.listener == l {
			q.failWaiter(w, ErrNoListener, now)
		}
	}
}

// failWaiter ends a wait with an error. As in Kafka, the wait does not count as blocked time, because the acceptor is
// stopping.
func (q *Connections) failWaiter(w *waiter, err error, now time.Time) {
	q.waiters = slices.DeleteFunc(q.waiters, func(other *waiter) bool { return other == w })
	w.complete(Slot{}, err, now)
}

// complete stores the result, splits the time waited into a rate delay and a wait for a slot, and wakes the waiting
// acceptor.
func (w *waiter) complete(slot Slot, err error, now time.Time) {
	w.slot, w.err, w.done = slot, err, true
	total := now.Sub(w.since)
	w.waited = Waited{Rate: total, Limit: w.rateLimit}
	if w.slotLimit != None {
		rateWait := min(total, w.delay)
		w.waited = Waited{Rate: rateWait, Slot: total - rateWait, Limit: w.slotLimit}
	}
	close(w.ready)
}
