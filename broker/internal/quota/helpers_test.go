package quota

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// The first three listeners mirror those of Kafka's tests. INTERNAL is the inter-broker listener in the configs that
// set one.
const (
	external = "EXTERNAL"
	admin    = "ADMIN"
	internal = "INTERNAL"
	secure   = "SSL"
)

func addr(s string) netip.Addr { return netip.MustParseAddr(s) }

// clientAddr returns the default client address for a listener. Its last byte is the first letter of the listener's
// name, so that each listener has a different address.
func clientAddr(listener string) netip.Addr {
	return netip.AddrFrom4([4]byte{10, 0, 0, listener[0]})
}

// configWith returns the default config with INTERNAL as the inter-broker listener, after applying the given function
// to it.
func configWith(change func(c *Config)) Config {
	c := noLimits()
	c.InterBroker = internal
	c.Listeners = map[string]ListenerConfig{}
	change(&c)
	return c
}

// withListeners returns a Connections with the listeners EXTERNAL, ADMIN and INTERNAL, and a window of two samples, as
// in Kafka's tests.
func withListeners(c Config) *Connections {
	q := New(Window{Samples: 2, Size: time.Second}, c)
	for _, name := range []string{external, admin, internal} {
		q.AddListener(name, false)
	}
	return q
}

// attempt holds the result of one call to Acquire.
type attempt struct {
	slot   Slot
	waited Waited
	err    error
	done   chan struct{}
	cancel func()
}

// connect calls Acquire on a new goroutine, and returns once the connection is admitted, refused or waiting. It must
// run in a synctest bubble.
func connect(t *testing.T, q *Connections, listener string, from netip.Addr) *attempt {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	a := &attempt{done: make(chan struct{}), cancel: cancel}
	go func() {
		defer close(a.done)
		a.slot, a.waited, a.err = q.Acquire(ctx, listener, from)
	}()
	synctest.Wait()
	return a
}

func (a *attempt) isWaiting() bool {
	select {
	case <-a.done:
		return false
	default:
		return true
	}
}

// open opens n connections, each of which must be admitted without waiting.
func open(t *testing.T, q *Connections, listener string, n int) []*attempt {
	t.Helper()
	attempts := make([]*attempt, n)
	for i := range attempts {
		attempts[i] = connect(t, q, listener, clientAddr(listener))
		if attempts[i].isWaiting() || attempts[i].err != nil || attempts[i].waited != (Waited{}) {
			t.Fatalf("connection %d on %s: waits %v, error %v, waited %v; want it open at once",
				i+1, listener, attempts[i].isWaiting(), attempts[i].err, attempts[i].waited)
		}
	}
	return attempts
}

func (a *attempt) mustWait(t *testing.T, why string) {
	t.Helper()
	if !a.isWaiting() {
		t.Fatalf("%s: %v after %v, want it to wait", why, a.err, a.waited)
	}
}

// mustBeAdmitted fails the test if the connection is still waiting or was refused. description identifies the
// connection in the message.
func (a *attempt) mustBeAdmitted(t *testing.T, description string) {
	t.Helper()
	if a.isWaiting() || a.err != nil {
		t.Fatalf("%s: waits %v, error %v, want it open", description, a.isWaiting(), a.err)
	}
}

// listenerState returns the state of the named listener.
func listenerState(t *testing.T, q *Connections, name string) ListenerState {
	t.Helper()
	for _, l := range q.State().Listeners {
		if l.Name == name {
			return l
		}
	}
	t.Fatalf("no listener %s", name)
	return ListenerState{}
}

func mustNotHaveBlocked(t *testing.T, q *Connections) {
	t.Helper()
	for _, l := range q.State().Listeners {
		if l.Blocked.Count != 0 {
			t.Errorf("blocked time of %s = %d ns, want none", l.Name, l.Blocked.Count)
		}
	}
}

// advanceTime advances the clock of a synctest bubble by d.
func advanceTime(d time.Duration) {
	if d > 0 {
		<-time.After(d)
	}
	synctest.Wait()
}

// acceptConnections mirrors the helper of that name in Kafka's tests. It opens n connections, one per interval, or more
// slowly if the limits require it. It returns how many were throttled by the per-IP rate, and the elapsed time.
func acceptConnections(t *testing.T, q *Connections, listener string, from netip.Addr, n int, interval time.Duration) (throttledCount int, took time.Duration) {
	t.Helper()
	start := time.Now()
	next := start.Add(interval)
	for range n {
		_, _, err := q.Acquire(t.Context(), listener, from)
		var throttled *ThrottledError
		switch {
		case errors.As(err, &throttled):
			throttledCount++
		case err != nil:
			t.Error(err)
		}
		if d := time.Until(next); d > 0 {
			<-time.After(d)
		}
		next = next.Add(interval)
	}
	return throttledCount, time.Since(start)
}

// noLimits returns a Config in which every limit is off.
func noLimits() Config {
	return Config{MaxConnections: Unlimited, MaxSSLConnections: Unlimited, MaxPerIP: Unlimited, CreationRate: Unlimited}
}

// replaceIPRates is like SetIPRates, but removes all other overrides.
func (q *Connections) replaceIPRates(byDefault int, overrides map[netip.Addr]int) {
	q.SetIPRates(byDefault, overrides, slices.Collect(maps.Keys(q.State().IPRates))...)
}
