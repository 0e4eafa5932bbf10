package quota

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Acceptors, closers, reconfigurations and readers run concurrently. The test is for the race detector, and checks that
// no slot is leaked or released twice.
func TestConcurrentUseLeaksNoSlots(t *testing.T) {
	t.Parallel()
	q := New(Window{Samples: 2, Size: 50 * time.Millisecond}, noLimits())
	var woken atomic.Int64
	q.OnExcess(func() { woken.Add(1) })
	names := modelListeners()
	for i, name := range names {
		q.AddListener(name, i%2 == 1)
	}
	ctx, stop := context.WithTimeout(t.Context(), 700*time.Millisecond)
	defer stop()
	var workers sync.WaitGroup
	var open sync.Map // maps each *Slot to its listener's name
	for i, name := range names {
		workers.Go(func() { runAcceptor(ctx, t, q, name, &open, rand.New(rand.NewPCG(1, uint64(i)))) })
		workers.Go(func() { runCloser(ctx, q, name, &open, rand.New(rand.NewPCG(2, uint64(i)))) })
	}
	workers.Go(func() { runReconfigurer(ctx, q, rand.New(rand.NewPCG(3, 0))) })
	workers.Go(func() { runStateReader(ctx, q) })
	workers.Wait()
	n := 0
	open.Range(func(slot, _ any) bool {
		n++
		slot.(*Slot).Release()
		return true
	})
	if s := q.State(); s.Connections != 0 || s.SSL != 0 || s.IPs != 0 || len(q.waiters) != 0 || q.claims != 0 || q.sslClaims != 0 {
		t.Errorf("left: %+v, %d waiting, %d claims", s, len(q.waiters), q.claims)
	}
	t.Logf("%d open at the end, loops woken %d times", n, woken.Load())
}

// runAcceptor simulates the acceptor of the named listener until ctx ends. It acquires slots for random addresses, with
// random timeouts, and stores the slots of admitted connections in openSlots.
func runAcceptor(ctx context.Context, t *testing.T, q *Connections, name string, openSlots *sync.Map, r *rand.Rand) {
	t.Helper()
	for ctx.Err() == nil {
		attemptCtx, cancel := context.WithTimeout(ctx, time.Duration(1+r.IntN(20))*time.Millisecond)
		slot, _, err := q.Acquire(attemptCtx, name, netip.AddrFrom4([4]byte{10, 0, 0, byte(r.IntN(20))}))
		cancel()
		var tooMany *TooManyError
		var throttled *ThrottledError
		switch {
		case err == nil:
			openSlots.Store(&slot, name)
		case errors.As(err, &tooMany):
			slot.Release()
		case errors.As(err, &throttled), errors.Is(err, ErrNoListener), errors.Is(err, context.DeadlineExceeded):
		default:
			t.Error(err)
			return
		}
	}
}

// runCloser simulates a listener's network loops. It evicts excess connections, and closes others at random.
func runCloser(ctx context.Context, q *Connections, name string, openSlots *sync.Map, r *rand.Rand) {
	for ctx.Err() == nil {
		openSlots.Range(func(slot, listenerName any) bool {
			s := slot.(*Slot)
			if listenerName != name {
				return true
			}
			evict := false
			if q.Exceeded(name) {
				_, evict = s.Evict()
			}
			if evict || r.IntN(4) == 0 {
				openSlots.Delete(s)
				s.Release()
			}
			return ctx.Err() == nil
		})
	}
}

// runReconfigurer sets random limits every few milliseconds until ctx ends, and sometimes replaces a listener.
func runReconfigurer(ctx context.Context, q *Connections, r *rand.Rand) {
	pick := func(values ...int) int { return values[r.IntN(len(values))] }
	for ctx.Err() == nil {
		c := noLimits()
		c.InterBroker = internal
		c.MaxConnections, c.MaxSSLConnections, c.MaxPerIP = pick(5, 50, Unlimited), pick(3, 20, Unlimited), pick(2, 10, Unlimited)
		c.CreationRate = pick(1000, Unlimited, Unlimited)
		c.Listeners = map[string]ListenerConfig{"SSL": {pick(4, 30), pick(100, Unlimited)}}
		q.Configure(c)
		q.replaceIPRates(pick(10, 1000, Unlimited), map[netip.Addr]int{netip.AddrFrom4([4]byte{10, 0, 0, 1}): pick(0, 50, Unlimited)})
		if r.IntN(4) == 0 {
			q.RemoveListener("SASL_SSL")
			q.AddListener("SASL_SSL", r.IntN(2) == 0)
		}
		<-time.After(time.Duration(r.IntN(5)) * time.Millisecond)
	}
}

// runStateReader reads the state and records blocked time, once per millisecond until ctx ends.
func runStateReader(ctx context.Context, q *Connections) {
	for ctx.Err() == nil {
		q.State()
		q.EachIP(func(a netip.Addr, _ int) bool { return q.IP(a).Connections >= 0 })
		q.EachIPRate(func(netip.Addr, float64) bool { return true })
		q.Blocked(internal, time.Millisecond)
		<-time.After(time.Millisecond)
	}
}
