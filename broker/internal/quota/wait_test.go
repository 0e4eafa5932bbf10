package quota

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestAWaitEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := withListeners(configWith(func(c *Config) { c.MaxConnections = 0 }))
		a := connect(t, q, external, clientAddr(external))
		advanceTime(5 * time.Second)
		a.cancel()
		<-a.done
		if want := (Waited{Slot: 5 * time.Second, Limit: MaxConnections}); !errors.Is(a.err, context.Canceled) || a.waited != want {
			t.Errorf("Acquire() = %+v, %v, want %+v, %v", a.waited, a.err, want, context.Canceled)
		}
		if s := q.State(); s.Connections != 0 || listenerState(t, q, external).Waiting != nil {
			t.Errorf("state = %+v, want nothing of it left", s)
		}
		// as in Kafka, a cancelled wait does not count as blocked time, because the acceptor is stopping
		mustNotHaveBlocked(t, q)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, _, err := q.Acquire(ctx, external, clientAddr(external)); !errors.Is(err, context.Canceled) {
			t.Errorf("Acquire() after the end = %v", err)
		}
	})
}

func TestAWaitEndsWithItsListener(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := withListeners(configWith(func(c *Config) { c.MaxConnections = 1 }))
		in := open(t, q, external, 1)[0]
		a, b := connect(t, q, external, clientAddr(external)), connect(t, q, admin, clientAddr(admin))
		q.RemoveListener(external)
		<-a.done
		if !errors.Is(a.err, ErrNoListener) {
			t.Errorf("error = %v, want %v", a.err, ErrNoListener)
		}
		synctest.Wait()
		b.mustWait(t, "the connection of a listener that is gone still counts")
		if q.State().Connections != 1 {
			t.Errorf("connections = %d, want 1", q.State().Connections)
		}
		in.slot.Release()
		<-b.done
		b.mustBeAdmitted(t, "it was released")
	})
}

func TestAReplacedListenerEndsItsWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := withListeners(configWith(func(c *Config) { c.MaxConnections = 0 }))
		a := connect(t, q, external, clientAddr(external))
		q.AddListener(external, true)
		<-a.done
		if !errors.Is(a.err, ErrNoListener) {
			t.Errorf("error = %v, want %v", a.err, ErrNoListener)
		}
	})
}

// Once a connection has been given a delay, changing the rate limit does not change that delay.
func TestARateChangeDoesNotShortenADelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := withListeners(configWith(func(c *Config) { c.CreationRate = 0 }))
		a := connect(t, q, external, clientAddr(external))
		advanceTime(400 * time.Millisecond)
		q.Configure(configWith(func(*Config) {}))
		synctest.Wait()
		a.mustWait(t, "the rate was lifted")
		open(t, q, admin, 1)
		advanceTime(599 * time.Millisecond)
		a.mustWait(t, "a millisecond before its end")
		advanceTime(time.Millisecond)
		a.mustBeAdmitted(t, "the delay is over")
		if want := (Waited{Rate: time.Second, Limit: ConnectionRate}); a.waited != want {
			t.Errorf("waited = %+v, want %+v", a.waited, want)
		}
	})
}

func TestAfterADelayThereMustStillBeASlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := configWith(func(c *Config) {
			c.Listeners[external] = ListenerConfig{MaxConnections: 1, CreationRate: Unlimited}
		})
		q := withListeners(c)
		in := open(t, q, external, 1)[0]
		c.Listeners[external] = ListenerConfig{MaxConnections: 1, CreationRate: 0}
		q.Configure(c)
		a := connect(t, q, external, clientAddr(external))
		if w := listenerState(t, q, external).Waiting; w.Limit != ListenerConnectionRate || w.Delay != time.Second {
			t.Errorf("waiting = %+v, want for the listener's rate", w)
		}
		advanceTime(3 * time.Second)
		a.mustWait(t, "no slot after the delay")
		if w := listenerState(t, q, external).Waiting; w.Limit != ListenerMaxConnections {
			t.Errorf("waiting = %+v, want for the listener's maximum", w)
		}
		in.slot.Release()
		<-a.done
		want := Waited{Rate: time.Second, Slot: 2 * time.Second, Limit: ListenerMaxConnections}
		if a.err != nil || a.waited != want {
			t.Errorf("Acquire() = %+v, %v, want %+v", a.waited, a.err, want)
		}
		if got := listenerState(t, q, external).Blocked.Count; got != uint64(3*time.Second) {
			t.Errorf("blocked = %d ns, want three seconds", got)
		}
	})
}

// A slot that becomes free during a delay is not reserved for the delayed connection. If a slot is free when the delay
// ends, no slot wait is reported.
func TestASlotThatComesFreeDuringADelayIsNotWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := withListeners(configWith(func(c *Config) { c.MaxConnections, c.CreationRate = 1, 0 }))
		first := connect(t, q, external, clientAddr(external))
		second := connect(t, q, admin, clientAddr(admin))
		advanceTime(time.Second)
		first.mustBeAdmitted(t, "first come")
		second.mustWait(t, "the slot is taken")
		third := connect(t, q, external, clientAddr(external))
		advanceTime(100 * time.Millisecond)
		first.slot.Release()
		<-second.done
		second.mustBeAdmitted(t, "it waited for the slot")
		second.slot.Release()
		advanceTime(time.Second)
		third.mustBeAdmitted(t, "its delay is over")
		if want := (Waited{Rate: time.Second, Limit: ConnectionRate}); third.waited != want {
			t.Errorf("waited = %+v, want %+v", third.waited, want)
		}
	})
}

// Freeing a slot admits the waiters in order of arrival. A later connection cannot overtake them.
func TestWaitersAreAdmittedInOrderOfArrival(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := withListeners(configWith(func(c *Config) { c.MaxConnections = 1 }))
		slotHolder := open(t, q, external, 1)[0]
		a, b := connect(t, q, external, clientAddr(external)), connect(t, q, admin, clientAddr(admin))
		slotHolder.slot.Release()
		late := connect(t, q, admin, clientAddr(admin))
		a.mustBeAdmitted(t, "first come")
		b.mustWait(t, "second come")
		late.mustWait(t, "late")
		a.slot.Release()
		synctest.Wait()
		b.mustBeAdmitted(t, "second come")
		late.mustWait(t, "late")
		b.slot.Release()
		synctest.Wait()
		late.mustBeAdmitted(t, "last")
	})
}

// A waiter that exceeds its per-IP rate leaves the slot to the next waiter.
func TestIPThrottledWaiterLeavesItsSlotToTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := withListeners(configWith(func(c *Config) { c.MaxConnections = 1 }))
		q.SetIPRates(Unlimited, map[netip.Addr]int{clientAddr(external): 0})
		slotHolder := open(t, q, admin, 1)[0]
		a, b := connect(t, q, external, clientAddr(external)), connect(t, q, admin, clientAddr(admin))
		advanceTime(time.Minute)
		slotHolder.slot.Release()
		synctest.Wait()
		if _, ok := errors.AsType[*ThrottledError](a.err); !ok {
			t.Fatalf("error = %v, want it held", a.err)
		}
		b.mustBeAdmitted(t, "the slot was left")
		if s := q.State(); s.Connections != 1 || s.CreationRate > 0.1 {
			t.Errorf("state = %+v, want one connection and the other in no rate", s)
		}
		if got := listenerState(t, q, external); got.Blocked.Count == 0 {
			t.Error("the wait for the slot was not marked as blocked")
		}
	})
}

// A connection that the per-IP maximum refuses has first waited for a slot, and holds it until its socket is closed.
func TestARefusedConnectionHasWaitedAndHoldsItsSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := withListeners(configWith(func(c *Config) { c.MaxConnections, c.MaxPerIP = 2, 1 }))
		onExternal := open(t, q, external, 1)
		onAdmin := open(t, q, admin, 1)[0]
		a := connect(t, q, external, clientAddr(external))
		a.mustWait(t, "no slot")
		onAdmin.slot.Release()
		<-a.done
		var tooMany *TooManyError
		if !errors.As(a.err, &tooMany) || a.waited.Limit != MaxConnections {
			t.Fatalf("Acquire() = %+v, %v, want too many after a wait", a.waited, a.err)
		}
		b := connect(t, q, admin, clientAddr(admin))
		b.mustWait(t, "the refused one is not closed yet")
		a.slot.Release()
		<-b.done
		b.mustBeAdmitted(t, "it is closed now")
		onExternal[0].slot.Release()
	})
}

func TestRaisingAnyLimitAdmitsItsWaiters(t *testing.T) {
	for name, change := range map[string]func(c *Config, maximum int){
		"broker":   func(c *Config, n int) { c.MaxConnections = n },
		"TLS":      func(c *Config, n int) { c.MaxSSLConnections = n },
		"listener": func(c *Config, n int) { c.Listeners[secure] = ListenerConfig{n, Unlimited} },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := withTLS(configWith(func(c *Config) { change(c, 1) }), false)
				open(t, q, secure, 1)
				a := connect(t, q, secure, clientAddr(secure))
				a.mustWait(t, "at the limit")
				q.Configure(configWith(func(c *Config) { change(c, 2) }))
				<-a.done
				a.mustBeAdmitted(t, "the limit was raised")
			})
		})
	}
}

func TestWaitingForFullQueuesCountsAsBlockedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := withListeners(noLimits())
		q.Blocked(external, 40*time.Millisecond)
		q.Blocked("NOWHERE", time.Second)
		if got := listenerState(t, q, external).Blocked.Count; got != uint64(40*time.Millisecond) {
			t.Errorf("blocked = %d ns, want 40 ms", got)
		}
	})
}
