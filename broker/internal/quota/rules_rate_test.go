package quota

import (
	"errors"
	"math"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// acceptOnAllListeners runs acceptConnections on the three listeners concurrently, and returns the elapsed time of
// each.
func acceptOnAllListeners(t *testing.T, q *Connections, n int, interval time.Duration) map[string]time.Duration {
	t.Helper()
	var mu sync.Mutex
	took := map[string]time.Duration{}
	var acceptors sync.WaitGroup
	for _, name := range []string{external, admin, internal} {
		acceptors.Go(func() {
			_, d := acceptConnections(t, q, name, clientAddr(name), n, interval)
			mu.Lock()
			defer mu.Unlock()
			took[name] = d
		})
	}
	acceptors.Wait()
	for _, name := range []string{external, admin, internal} {
		if got := q.IP(clientAddr(name)).Connections; got != n {
			t.Errorf("%s has %d connections, want %d", name, got, n)
		}
	}
	return took
}

// isRateNear reports whether n connections in d are within epsilon of the rate want, in connections per second.
func isRateNear(n int, d time.Duration, want, epsilon float64) bool {
	return math.Abs(float64(n)/d.Seconds()-want) <= epsilon
}

func TestRule11BelowTheBrokersRateNothingIsThrottled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := withListeners(configWith(func(c *Config) { c.CreationRate = 125 }))
		acceptOnAllListeners(t, q, 200, 25*time.Millisecond)
		mustNotHaveBlocked(t, q)
		for _, l := range q.State().Listeners {
			if !math.IsNaN(l.ThrottleTime) {
				t.Errorf("throttle time of %s = %v, want NaN", l.Name, l.ThrottleTime)
			}
		}
	})
}

func TestRule12AboveTheBrokersRateClientsAreThrottledAndBrokersAreNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := withListeners(configWith(func(c *Config) { c.CreationRate = 90 }))
		took := acceptOnAllListeners(t, q, 400, 10*time.Millisecond)
		if took[internal] != 4*time.Second || listenerState(t, q, internal).Blocked.Count != 0 {
			t.Errorf("the inter-broker listener took %v, want 4 s unblocked", took[internal])
		}
		if !isRateNear(800, max(took[external], took[admin]), 90, 15) {
			t.Errorf("800 connections took %v and %v, want about 90 a second", took[external], took[admin])
		}
		for _, name := range []string{external, admin} {
			l := listenerState(t, q, name)
			if l.Blocked.Count == 0 || !(l.ThrottleTime > 0) {
				t.Errorf("%s: blocked %d ns, throttle time %v, want both", name, l.Blocked.Count, l.ThrottleTime)
			}
		}
	})
}

func TestRule13ListenerRateThrottlesEveryListenerIncludingInterBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rates := func(perSecond int) Config {
			return configWith(func(c *Config) {
				c.CreationRate = 125
				for _, name := range []string{external, admin, internal} {
					c.Listeners[name] = ListenerConfig{MaxConnections: Unlimited, CreationRate: perSecond}
				}
			})
		}
		below := withListeners(rates(50))
		acceptOnAllListeners(t, below, 200, 25*time.Millisecond)
		mustNotHaveBlocked(t, below)

		above := withListeners(rates(30))
		for name, d := range acceptOnAllListeners(t, above, 600, 25*time.Millisecond) {
			l := listenerState(t, above, name)
			if !isRateNear(600, d, 30, 7) || l.Blocked.Count == 0 || !(l.ThrottleTime > 0) {
				t.Errorf("%s: 600 connections in %v, blocked %d ns, throttle time %v; want about 30 a second", name, d, l.Blocked.Count, l.ThrottleTime)
			}
		}
	})
}

func TestRule14IPRateThrottlesTheAddressWithoutBlockingTheAcceptor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := withListeners(noLimits())
		q.replaceIPRates(Unlimited, map[netip.Addr]int{clientAddr(external): 30})
		if held, took := acceptConnections(t, q, external, clientAddr(external), 200, 40*time.Millisecond); held != 0 || took != 8*time.Second {
			t.Errorf("below its rate: %d held, in %v", held, took)
		}
		if held, took := acceptConnections(t, q, admin, clientAddr(admin), 200, 20*time.Millisecond); held != 0 || took != 4*time.Second {
			t.Errorf("without a rate: %d held, in %v", held, took)
		}
		for _, l := range q.State().Listeners {
			if !math.IsNaN(l.IPThrottleTime) {
				t.Errorf("IP throttle time of %s = %v, want NaN", l.Name, l.IPThrottleTime)
			}
		}

		q = withListeners(noLimits())
		q.replaceIPRates(Unlimited, map[netip.Addr]int{clientAddr(external): 20})
		held, took := acceptConnections(t, q, external, clientAddr(external), 80, 25*time.Millisecond)
		if !isRateNear(80-held, took, 20, 1) {
			t.Errorf("%d of 80 went in within %v, want 20 a second", 80-held, took)
		}
		q.replaceIPRates(20, map[netip.Addr]int{clientAddr(external): 20})
		held, took = acceptConnections(t, q, admin, clientAddr(admin), 80, 25*time.Millisecond)
		if !isRateNear(80-held, took, 20, 1) {
			t.Errorf("%d of 80 went in within %v, want the default to hold them at 20 a second", 80-held, took)
		}
		for name, throttled := range map[string]bool{external: true, admin: true, internal: false} {
			l := listenerState(t, q, name)
			if (l.IPThrottleTime > 0) != throttled || !math.IsNaN(l.ThrottleTime) {
				t.Errorf("%s: IP throttle time %v, throttle time %v", name, l.IPThrottleTime, l.ThrottleTime)
			}
		}
		mustNotHaveBlocked(t, q)
	})
}

func TestRule15ListenerRateBlocksBeforeBothAddressesAreThrottled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := withListeners(configWith(func(c *Config) {
			c.Listeners[external] = ListenerConfig{MaxConnections: Unlimited, CreationRate: 35}
		}))
		q.replaceIPRates(25, nil)
		var held [2]int
		var both sync.WaitGroup
		for i := range held {
			both.Go(func() {
				held[i], _ = acceptConnections(t, q, external, netip.AddrFrom4([4]byte{192, 0, 2, byte(i)}), 35, 0)
			})
		}
		both.Wait()
		if held[0] > 0 && held[1] > 0 {
			t.Errorf("held = %v, want those of one address at most", held)
		}
		if l := listenerState(t, q, external); l.Blocked.Count == 0 {
			t.Error("the listener's rate did not block")
		}
	})
}

func TestRule16IPThrottledConnectionCountsInNoRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := withListeners(configWith(func(*Config) {}))
		q.replaceIPRates(Unlimited, map[netip.Addr]int{clientAddr(external): 0, clientAddr(internal): 0})
		for _, name := range []string{external, internal} {
			a := connect(t, q, name, clientAddr(name))
			var throttled *ThrottledError
			if !errors.As(a.err, &throttled) || *throttled != (ThrottledError{Addr: clientAddr(name), Listener: name, Delay: time.Second, Rate: 0}) {
				t.Fatalf("%s: %v, want it held for a window", name, a.err)
			}
			l := listenerState(t, q, name)
			if s := q.State(); s.CreationRate != 0 || l.CreationRate != 0 || q.IP(clientAddr(name)).CreationRate != 0 || s.Connections != 0 || s.IPs != 0 {
				t.Errorf("%s: rates of broker %v, listener %v, address %v, connections %d: want none", name,
					s.CreationRate, l.CreationRate, q.IP(clientAddr(name)).CreationRate, s.Connections)
			}
			if l.IPThrottleTime != 1000 {
				t.Errorf("%s: IP throttle time = %v, want 1000", name, l.IPThrottleTime)
			}
			a.slot.Release() // a throttled connection has the zero slot, so this does nothing
		}
	})
}

func TestRule18AListenersRateCanBeLiftedAndSetWhileItRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rate := func(perSecond int) Config {
			return configWith(func(c *Config) {
				c.Listeners[external] = ListenerConfig{MaxConnections: Unlimited, CreationRate: perSecond}
			})
		}
		q := withListeners(rate(20))
		q.Configure(rate(Unlimited))
		if _, took := acceptConnections(t, q, external, clientAddr(external), 1000, 0); took != 0 {
			t.Errorf("1000 connections took %v", took)
		}
		mustNotHaveBlocked(t, q)
		advanceTime(2 * time.Second) // let the burst leave the window, because the new limit would otherwise count it
		q.Configure(rate(10))
		if _, took := acceptConnections(t, q, external, clientAddr(external), 200, 5*time.Millisecond); !isRateNear(200, took, 10, 3) {
			t.Errorf("200 connections took %v, want about 10 a second", took)
		}
	})
}

// Connections are recorded even while the rate is unlimited.
func TestRule18NewRateLimitCountsAnEarlierBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := withListeners(noLimits())
		open(t, q, external, 100)
		q.Configure(configWith(func(c *Config) { c.CreationRate = 10 }))
		a := connect(t, q, external, clientAddr(external))
		a.mustWait(t, "after a burst")
		if w := listenerState(t, q, external).Waiting; w.Limit != ConnectionRate || w.Delay != time.Second {
			t.Errorf("waiting = %+v, want one second for the broker's rate", w)
		}
		advanceTime(time.Second)
		if want := (Waited{Rate: time.Second, Limit: ConnectionRate}); a.isWaiting() || a.waited != want {
			t.Errorf("waited = %+v, want %+v", a.waited, want)
		}
	})
}

func TestRule19TheBrokersRateCanBeChangedWhileItRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := withListeners(noLimits())
		q.Configure(configWith(func(c *Config) { c.CreationRate = 50 }))
		if got := q.State().Config.CreationRate; got != 50 {
			t.Errorf("CreationRate = %d", got)
		}
		if _, took := acceptConnections(t, q, external, clientAddr(external), 400, 5*time.Millisecond); !isRateNear(400, took, 50, 20) {
			t.Errorf("400 connections took %v, want about 50 a second", took)
		}
	})
}

func TestRule20IPRateOverrideTakesPrecedenceOverTheDefault(t *testing.T) {
	q := withListeners(noLimits())
	want := func(name string, perSecond int, override bool) {
		t.Helper()
		if got := q.IP(clientAddr(name)); got.Rate != perSecond || got.RateOverride != override {
			t.Errorf("quota of %s = %d (its own: %v), want %d (%v)", name, got.Rate, got.RateOverride, perSecond, override)
		}
	}
	q.replaceIPRates(50, nil)
	want(external, 50, false)
	want(admin, 50, false)
	q.replaceIPRates(50, map[netip.Addr]int{clientAddr(external): 30})
	want(external, 30, true)
	want(admin, 50, false)
	q.replaceIPRates(20, map[netip.Addr]int{clientAddr(external): 30})
	want(external, 30, true)
	want(admin, 20, false)
	q.replaceIPRates(Unlimited, map[netip.Addr]int{clientAddr(external): 30})
	want(external, 30, true)
	want(admin, Unlimited, false)
	q.replaceIPRates(Unlimited, nil)
	want(external, Unlimited, false)
}

func TestRule21ChangedIPRateAppliesToTheNextConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := withListeners(noLimits())
		connectUntilThrottled := func(name string, want int) {
			t.Helper()
			for range 40 {
				if a := connect(t, q, name, clientAddr(name)); a.err != nil {
					break
				}
			}
			if got := q.IP(clientAddr(name)).Connections; got != want {
				t.Errorf("%s has %d connections, want %d", name, got, want)
			}
		}
		q.replaceIPRates(Unlimited, map[netip.Addr]int{clientAddr(external): 20})
		connectUntilThrottled(external, 20)
		q.replaceIPRates(Unlimited, map[netip.Addr]int{clientAddr(external): 30})
		connectUntilThrottled(external, 30)
		q.replaceIPRates(Unlimited, nil)
		connectUntilThrottled(external, 70)
		connectUntilThrottled(admin, 40)
		// The ADMIN address gets its first quota, so its 40 earlier connections were not measured, and 20 more are
		// admitted.
		q.replaceIPRates(20, nil)
		connectUntilThrottled(admin, 60)
		mustNotHaveBlocked(t, q)
	})
}

func TestRule22AMaximumAndARateTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := withListeners(configWith(func(c *Config) { c.MaxConnections, c.CreationRate = 350, 25 }))
		if _, took := acceptConnections(t, q, external, clientAddr(external), 349, 10*time.Millisecond); !isRateNear(349, took, 25, 8) {
			t.Errorf("349 connections took %v, want about 25 a second", took)
		}
		last := connect(t, q, external, clientAddr(external))
		advanceTime(time.Second)
		last.mustBeAdmitted(t, "connection 350")
		advanceTime(time.Minute) // the earlier connections leave the window
		a := connect(t, q, external, clientAddr(external))
		a.mustWait(t, "connection 351")
		last.slot.Release()
		<-a.done
		a.mustBeAdmitted(t, "after a close")
		if a.waited.Rate != 0 || a.waited.Limit != MaxConnections {
			t.Errorf("waited = %+v, want for max.connections only", a.waited)
		}
	})
}
