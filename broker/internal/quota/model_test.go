package quota

import (
	"errors"
	"math"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// For any sequence of operations, Connections must behave like the [reference] model.
func TestRandomOperationsMatchTheReferenceModel(t *testing.T) {
	t.Parallel()
	steps, seeds := 600, uint64(30)
	if testing.Short() {
		seeds = 5
	}
	for seed := range seeds {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			t.Parallel()
			r := rand.New(rand.NewPCG(seed, 1015))
			script := make([]byte, steps*4)
			for i := range script {
				script[i] = byte(r.Uint32())
			}
			synctest.Test(t, func(t *testing.T) { runScript(t, script) })
		})
	}
}

// FuzzConnections compares Connections with the reference model. The input is a script of operations.
func FuzzConnections(f *testing.F) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, n := range []int{8, 60, 400} {
		script := make([]byte, n)
		for i := range script {
			script[i] = byte(r.Uint32())
		}
		f.Add(script)
	}
	f.Fuzz(func(t *testing.T, script []byte) {
		if len(script) > 4000 {
			t.Skip("long")
		}
		synctest.Test(t, func(t *testing.T) { runScript(t, script) })
	})
}

// scriptRunner applies the operations of a script to a Connections and to the reference model.
type scriptRunner struct {
	t        *testing.T
	script   []byte
	actual   *Connections
	model    *reference
	pending  []*refConn // connections whose outcome has not been compared yet
	released []*refConn // the first 8 released connections, kept to test a second Release
	woken    atomic.Int64
	steps    int
}

// nextChoice consumes one byte of the script, and returns a number from 0 to n-1. It returns 0 at the end of the
// script.
func (r *scriptRunner) nextChoice(n int) int {
	if len(r.script) == 0 {
		return 0
	}
	b := r.script[0]
	r.script = r.script[1:]
	return int(b) % n
}

// pickOne returns the value that the next byte of the script selects.
func pickOne[T any](r *scriptRunner, values ...T) T { return values[r.nextChoice(len(values))] }

func modelListeners() []string { return []string{"PLAIN", "SSL", "SASL_SSL", internal} }

func modelAddrs() []netip.Addr {
	return []netip.Addr{addr("10.0.0.1"), addr("10.0.0.2"), addr("::1"), addr("10.0.0.4")}
}

// runScript creates a Connections and a reference model with the same window, config and listeners, applies each
// operation of the script to both, and compares them. The script's bytes make all choices. Every second listener uses
// TLS.
func runScript(t *testing.T, script []byte) {
	t.Helper()
	r := &scriptRunner{t: t, script: script}
	w := Window{Samples: pickOne(r, 11, 2, 3, 1), Size: pickOne(r, time.Second, 2*time.Second, 300*time.Millisecond)}
	c := r.nextConfig()
	r.actual, r.model = New(w, c), newReference(w, c)
	r.actual.OnExcess(func() { r.woken.Add(1) })
	for i, name := range modelListeners()[:2+r.nextChoice(3)] {
		r.actual.AddListener(name, i%2 == 1)
		r.model.addListener(name, i%2 == 1)
	}
	for len(r.script) > 0 && !t.Failed() {
		r.step()
	}
	r.finish()
}

// nextConfig returns a config whose limits the next bytes of the script select. A value is listed several times to make
// it more likely.
func (r *scriptRunner) nextConfig() Config {
	limit := func() int { return pickOne(r, Unlimited, Unlimited, 0, 1, 2, 3, 5, 8, 12) }
	rate := func() int { return pickOne(r, Unlimited, Unlimited, Unlimited, 0, 1, 3, 7, 20) }
	c := Config{
		MaxConnections: limit(), MaxSSLConnections: limit(), MaxPerIP: pickOne(r, Unlimited, Unlimited, 3, 1, 0), CreationRate: rate(),
		InterBroker: pickOne(r, internal, internal, "SSL", ""), PerIP: map[netip.Addr]int{}, Listeners: map[string]ListenerConfig{},
	}
	for range r.nextChoice(3) {
		c.PerIP[pickOne(r, modelAddrs()...)] = pickOne(r, 0, 2, 9, Unlimited)
	}
	for range r.nextChoice(4) {
		c.Listeners[pickOne(r, modelListeners()...)] = ListenerConfig{limit(), rate()}
	}
	return c
}

// step applies the operation that the script selects, and compares the results. Each operation has a range of the
// numbers from 0 to 31, and a wider range makes the operation more frequent.
func (r *scriptRunner) step() {
	r.steps++
	excessBefore, wokenBefore, stateBefore := r.model.excess(), r.woken.Load(), r.actual.State()
	switch op := r.nextChoice(32); {
	case op < 11:
		r.connect()
	case op < 17:
		r.release()
	case op < 19:
		r.evict()
	case op < 20:
		r.cancel()
	case op < 21 && len(r.released) > 0:
		r.released[r.nextChoice(len(r.released))].actual.slot.Release() // a second Release must have no effect
	case op < 22:
		c := r.nextConfig()
		r.model.configure(c)
		r.actual.Configure(c)
	case op < 23:
		r.setIPRates()
	case op < 24:
		name, tls := pickOne(r, modelListeners()...), r.nextChoice(2) == 1
		r.model.addListener(name, tls)
		r.actual.AddListener(name, tls)
	case op < 25:
		name := pickOne(r, modelListeners()...)
		r.model.removeListener(name)
		r.actual.RemoveListener(name)
	default:
		millis := pickOne(r, 1, 10, 37, 100, 333, 1000, 1000, 2500, 12_000, 61_000, 3_700_000)
		r.model.advanceTime(time.Duration(millis) * time.Millisecond)
		advanceTime(time.Duration(millis) * time.Millisecond)
	}
	synctest.Wait()
	if r.model.excess() > excessBefore && r.woken.Load() == wokenBefore {
		r.t.Errorf("the excess went from %d to %d and nobody was woken", excessBefore, r.model.excess())
	}
	r.compare()
	r.checkInvariants(stateBefore)
}

// connect opens a connection in the model and in the Connections, with the listener and the address that the script
// selects.
func (r *scriptRunner) connect() {
	name, from := pickOne(r, modelListeners()...), pickOne(r, modelAddrs()...)
	c := r.model.connect(name, from)
	a := connect(r.t, r.actual, name, from)
	if c == nil {
		if !errors.Is(a.err, ErrNoListener) {
			r.t.Errorf("Acquire() on no listener = %v", a.err)
		}
		return
	}
	c.actual = a
	r.pending = append(r.pending, c)
}

// release releases the slot of an open connection that the script selects, in the model and in the Connections.
func (r *scriptRunner) release() {
	if n := len(r.model.conns); n > 0 {
		c := r.model.conns[r.nextChoice(n)]
		r.model.release(c)
		c.actual.slot.Release()
		if len(r.released) < 8 {
			r.released = append(r.released, c)
		}
	}
}

// evict calls Evict on an open connection that the script selects, and compares the result with the model.
func (r *scriptRunner) evict() {
	if n := len(r.model.conns); n > 0 {
		c := r.model.conns[r.nextChoice(n)]
		want := None
		if !c.claimed {
			want = r.model.exceeded(c.listener, c.listener.tls)
			c.claimed = want != None
		}
		if got, ok := c.actual.slot.Evict(); got != want || ok != (want != None) {
			r.t.Errorf("Evict() = %v, %v, want %v", got, ok, want)
		}
	}
}

// cancel aborts the wait of a connection that the script selects, in the model and in the Connections.
func (r *scriptRunner) cancel() {
	if n := len(r.model.waiting); n > 0 {
		c := r.model.waiting[r.nextChoice(n)]
		r.model.abort(c, isAborted)
		c.actual.cancel()
	}
}

// setIPRates sets per-IP rate quotas that the script selects, in the model and in the Connections.
func (r *scriptRunner) setIPRates() {
	byDefault, rates := pickOne(r, Unlimited, Unlimited, 0, 2, 10), map[netip.Addr]int{}
	for range r.nextChoice(3) {
		rates[pickOne(r, modelAddrs()...)] = pickOne(r, 0, 1, 6, Unlimited)
	}
	r.model.ipDefault, r.model.ipRates = byDefault, rates
	r.actual.replaceIPRates(byDefault, rates)
}

// compare checks the outcomes of the pending connections and the state against the reference model. It compares the
// per-IP sensors only at every eighth step.
func (r *scriptRunner) compare() {
	r.pending = slices.DeleteFunc(r.pending, func(c *refConn) bool {
		if c.actual.isWaiting() != (c.outcome == waits) {
			r.t.Errorf("step %d: waits = %v, want %v", r.steps, c.actual.isWaiting(), c.outcome)
		}
		if c.outcome == waits || r.t.Failed() {
			return false
		}
		if got := outcomeOf(c.actual.err); got != c.outcome || c.actual.waited != c.waited {
			r.t.Errorf("step %d: %s after %+v, want %s after %+v", r.steps, got, c.actual.waited, c.outcome, c.waited)
		}
		return true
	})
	s := r.actual.State()
	perSecond, _ := r.model.created.clone().rate(r.model.ms())
	if s.Connections != len(r.model.conns) || s.SSL != count(r.model.conns, isTLS) || s.CreationRate != perSecond {
		r.t.Errorf("step %d: %d connections, %d TLS, %v a second; want %d, %d, %v", r.steps,
			s.Connections, s.SSL, s.CreationRate, len(r.model.conns), count(r.model.conns, isTLS), perSecond)
	}
	if len(s.Listeners) != len(r.model.listeners) {
		r.t.Errorf("step %d: %d listeners, want %d", r.steps, len(s.Listeners), len(r.model.listeners))
	}
	for _, got := range s.Listeners {
		r.compareListener(got)
	}
	connected := 0
	for _, a := range modelAddrs() {
		n := count(r.model.conns, func(c *refConn) bool { return c.addr == a })
		if n > 0 {
			connected++
		}
		if got := r.actual.IP(a); got.Connections != n || got.Max != r.model.perIP(a) || got.Rate != r.model.ipRate(a) {
			r.t.Errorf("step %d: IP(%v) = %+v, want %d connections of %d, %d a second", r.steps, a, got, n, r.model.perIP(a), r.model.ipRate(a))
		}
	}
	if s.IPs != connected {
		r.t.Errorf("step %d: %d addresses, want %d", r.steps, s.IPs, connected)
	}
	if r.steps%8 == 0 {
		r.compareSensors()
	}
}

func outcomeOf(err error) outcome {
	var many *TooManyError
	var held *ThrottledError
	switch {
	case err == nil:
		return isOpen
	case errors.As(err, &many):
		return isMany
	case errors.As(err, &held):
		return isHeld
	case errors.Is(err, ErrNoListener):
		return isGone
	}
	return isAborted
}

// compareListener checks a listener's counts and rates, the result of Exceeded, and the listener's waiting connection
// against the reference model.
func (r *scriptRunner) compareListener(got ListenerState) {
	l, now := r.model.listeners[got.Name], r.model.ms()
	perSecond, _ := l.created.clone().rate(now)
	equal := func(a, b float64) bool { return a == b || (math.IsNaN(a) && math.IsNaN(b)) }
	if got.TLS != l.tls || got.Protected != r.model.protected(l) || got.CreationRate != perSecond ||
		got.Connections != count(r.model.conns, func(c *refConn) bool { return c.listener == l }) ||
		!equal(got.ThrottleTime, l.throttle.clone().avg(now)) || !equal(got.IPThrottleTime, l.ipThrottle.clone().avg(now)) ||
		got.Blocked.Count != uint64(l.blocked) {
		r.t.Errorf("step %d: listener %+v\nwant TLS %v, protected %v, %v a second, throttled %v and %v, blocked %d", r.steps, got,
			l.tls, r.model.protected(l), perSecond, l.throttle.clone().avg(now), l.ipThrottle.clone().avg(now), l.blocked)
	}
	if want := r.model.exceeded(l, l.tls) != None; r.actual.Exceeded(got.Name) != want {
		r.t.Errorf("step %d: Exceeded(%s) = %v, want %v", r.steps, got.Name, !want, want)
	}
	i := slices.IndexFunc(r.model.waiting, func(c *refConn) bool { return c.listener == l })
	if (got.Waiting != nil) != (i >= 0) {
		r.t.Errorf("step %d: waiting = %+v, want %v", r.steps, got.Waiting, i >= 0)
	} else if i >= 0 {
		c := r.model.waiting[i]
		want := Waiting{Addr: c.addr, Since: c.since, Limit: c.rateLimit, Delay: c.delay}
		if !r.model.now.Before(c.since.Add(c.delay)) {
			want.Limit = r.model.blockingLimit(l)
		}
		if *got.Waiting != want {
			r.t.Errorf("step %d: waiting = %+v, want %+v", r.steps, *got.Waiting, want)
		}
	}
}

// compareSensors compares the per-IP rates, and checks that no unused address is still tracked.
func (r *scriptRunner) compareSensors() {
	got := measuredIPRates(r.actual)
	wantEntries := 0
	for _, a := range modelAddrs() {
		s := r.model.sensors[a]
		wantSensor := s != nil && r.model.ms()-s.last <= time.Hour.Milliseconds()
		perSecond, measured := got[a]
		if measured != wantSensor {
			r.t.Errorf("step %d: %v has a sensor: %v, want %v", r.steps, a, measured, wantSensor)
		} else if wantSensor {
			if want, _ := s.clone().rate(r.model.ms()); perSecond != want {
				r.t.Errorf("step %d: %v has a rate of %v, want %v", r.steps, a, perSecond, want)
			}
		}
		if wantSensor || count(r.model.conns, func(c *refConn) bool { return c.addr == a }) > 0 {
			wantEntries++
		}
	}
	if len(r.actual.ips.entries) != wantEntries {
		r.t.Errorf("step %d: %d addresses are remembered, want %d", r.steps, len(r.actual.ips.entries), wantEntries)
	}
}

// checkInvariants checks, without the reference model, that no count has grown beyond its limit since the state before
// the step, and that no connection waits for a slot while one is free.
func (r *scriptRunner) checkInvariants(before State) {
	s := r.actual.State()
	grown := map[string]bool{}
	for _, l := range s.Listeners {
		i := slices.IndexFunc(before.Listeners, func(o ListenerState) bool { return o.Name == l.Name })
		grown[l.Name] = i < 0 || l.Connections > before.Listeners[i].Connections
		limits := s.Config.listener(l.Name)
		if grown[l.Name] && l.Connections > limits.MaxConnections {
			r.t.Errorf("step %d: %s grew to %d over its limit of %d", r.steps, l.Name, l.Connections, limits.MaxConnections)
		}
		hasFreeSlot := l.Connections < limits.MaxConnections &&
			(l.Protected || (s.Connections < s.Config.MaxConnections && (!l.TLS || s.SSL < s.Config.MaxSSLConnections)))
		if l.Waiting != nil && hasFreeSlot && time.Since(l.Waiting.Since) >= l.Waiting.Delay {
			r.t.Errorf("step %d: %s waits although there is room: %+v", r.steps, l.Name, s)
		}
	}
	// The broker-wide limits may be exceeded if this step may have admitted a connection, new or waiting, on a
	// protected listener.
	exempt := slices.ContainsFunc(s.Listeners, func(l ListenerState) bool { return l.Protected && grown[l.Name] }) ||
		slices.ContainsFunc(before.Listeners, func(l ListenerState) bool { return l.Name == s.Config.InterBroker && l.Waiting != nil })
	if s.Connections > before.Connections && s.Connections > s.Config.MaxConnections && !exempt {
		r.t.Errorf("step %d: grew to %d over the broker's limit of %d", r.steps, s.Connections, s.Config.MaxConnections)
	}
	if s.SSL > before.SSL && s.SSL > s.Config.MaxSSLConnections && !exempt {
		r.t.Errorf("step %d: TLS grew to %d over its limit of %d", r.steps, s.SSL, s.Config.MaxSSLConnections)
	}
}

// finish closes all connections and checks that no state is left.
func (r *scriptRunner) finish() {
	for len(r.model.waiting) > 0 {
		r.model.waiting[0].actual.cancel()
		synctest.Wait()
		r.model.abort(r.model.waiting[0], isAborted)
	}
	r.compare()
	for len(r.model.conns) > 0 {
		c := r.model.conns[len(r.model.conns)-1]
		r.model.release(c)
		c.actual.slot.Release()
	}
	r.compare()
	advanceTime(2 * time.Hour)
	r.actual.EachIPRate(func(a netip.Addr, _ float64) bool {
		r.t.Errorf("the rate of %v is still measured", a)
		return true
	})
	s := r.actual.State()
	countsLeft := s.Connections != 0 || s.SSL != 0 || s.IPs != 0
	entriesLeft := len(r.actual.ips.entries) != 0 || len(r.actual.waiters) != 0
	evictionsLeft := r.actual.claims != 0 || r.actual.sslClaims != 0 || r.actual.excess.Load() != 0
	if countsLeft || entriesLeft || evictionsLeft {
		r.t.Errorf("left: %+v, %d entries, %d waiting, %d claims", s, len(r.actual.ips.entries), len(r.actual.waiters), r.actual.claims)
	}
}
