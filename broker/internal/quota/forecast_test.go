package quota

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

// After any history, Acquire does what Forecast predicted, and Forecast does not change the state.
func TestForecastMatchesAcquireAndChangesNothing(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { checkRandomForecasts(t, rand.New(rand.NewPCG(seed, 4))) })
		})
	}
}

// checkRandomForecasts opens and closes connections at random times, from four addresses on three listeners. Before
// each connection it gets a forecast. It checks that this leaves the state unchanged, and that Acquire then does what
// was predicted.
func checkRandomForecasts(t *testing.T, r *rand.Rand) {
	t.Helper()
	c := noLimits()
	c.MaxConnections, c.MaxSSLConnections, c.MaxPerIP, c.CreationRate, c.InterBroker = 30, 10, 8, 3, "INTERNAL"
	c.Listeners = map[string]ListenerConfig{"SSL": {MaxConnections: 12, CreationRate: 2}, "INTERNAL": {MaxConnections: 9, CreationRate: Unlimited}}
	q := New(Window{Samples: 1 + r.IntN(4), Size: time.Second}, c)
	names := []string{"SSL", "PLAINTEXT", "INTERNAL"}
	for _, name := range names {
		q.AddListener(name, name == "SSL")
	}
	q.SetIPRates(4, map[netip.Addr]int{netip.MustParseAddr("10.0.0.1"): 1})
	if _, err := q.Forecast("NOWHERE", netip.IPv4Unspecified()); !errors.Is(err, ErrNoListener) {
		t.Errorf("Forecast() of no listener = %v", err)
	}
	var open []*Slot
	for range 300 {
		<-time.After(time.Duration(r.IntN(400)) * time.Millisecond)
		for len(open) > 0 && r.IntN(3) == 0 {
			i := r.IntN(len(open))
			open[i].Release()
			open = append(open[:i], open[i+1:]...)
		}
		name, addr := names[r.IntN(len(names))], netip.AddrFrom4([4]byte{10, 0, 0, byte(1 + r.IntN(4))})
		before := fmt.Sprint(q.State(), q.IP(addr))
		forecast, err := q.Forecast(name, addr)
		if after := fmt.Sprint(q.State(), q.IP(addr)); err != nil || after != before {
			t.Fatalf("Forecast() = %v, and the state went from %s to %s", err, before, after)
		}
		open = append(open, forecast.checkAgainstAcquire(t, q, name, addr))
	}
	for _, s := range open {
		s.Release()
	}
}

// checkAgainstAcquire opens a connection and compares the result with the forecast.
func (f Forecast) checkAgainstAcquire(t *testing.T, q *Connections, name string, addr netip.Addr) *Slot {
	t.Helper()
	const timeout = time.Minute
	ctx, cancel := context.WithTimeout(t.Context(), f.Delay+timeout)
	defer cancel()
	slot, waited, err := q.Acquire(ctx, name, addr)
	want := Waited{Rate: f.Delay, Limit: f.Rate}
	if f.Slot != None {
		want.Slot, want.Limit = timeout, f.Slot
	}
	if waited != want {
		t.Fatalf("waited = %+v, want %+v of %+v", waited, want, f)
	}
	var throttled *ThrottledError
	var tooMany *TooManyError
	switch {
	case f.Slot != None:
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("without a slot: %v", err)
		}
	// The address's rate changes during the delay, so the forecast for the per-IP limits cannot be checked.
	case f.Delay > 0:
	case f.IPDelay > 0:
		if !errors.As(err, &throttled) || throttled.Delay != f.IPDelay {
			t.Fatalf("over the address's rate: %v, want %v", err, f.IPDelay)
		}
	case f.TooMany != errors.As(err, &tooMany):
		t.Fatalf("error = %v, foretold %+v", err, f)
	case !f.TooMany && err != nil:
		t.Fatal(err)
	}
	return &slot
}
