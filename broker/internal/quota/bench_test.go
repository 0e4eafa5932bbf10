package quota

import (
	"context"
	"net/netip"
	"testing"
	"time"
)

// connectAddresses opens one connection from each of n addresses.
func connectAddresses(b *testing.B, q *Connections, n int) {
	b.Helper()
	for i := range n {
		if _, _, err := q.Acquire(b.Context(), external, netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)})); err != nil {
			b.Fatal(err)
		}
	}
}

// benchmarkAdmissions measures one Acquire and its Release, which the acceptor and the network loop run for every
// connection. They must not allocate. ipRate is the default per-IP rate quota, and addresses is the number of addresses
// that are connected beforehand.
func benchmarkAdmissions(b *testing.B, c Config, ipRate, addresses int) {
	b.Helper()
	// a short sample size, so that the ring of samples fills up during the benchmark
	q := New(Window{Size: 10 * time.Millisecond}, c)
	q.AddListener(external, true)
	q.AddListener(internal, false)
	q.SetIPRates(ipRate, nil)
	connectAddresses(b, q, addresses)
	ctx, cancel := context.WithCancel(b.Context()) // cancellable, like an acceptor's context
	defer cancel()
	from := make([]netip.Addr, 256)
	for i := range from {
		from[i] = netip.AddrFrom4([4]byte{10, 0, 0, byte(i)})
	}
	b.ReportAllocs()
	i := 0
	for b.Loop() {
		slot, _, err := q.Acquire(ctx, external, from[i&255])
		if err != nil {
			b.Fatal(err)
		}
		slot.Release()
		i++
	}
}

func BenchmarkAcquire(b *testing.B) {
	all := configWith(func(c *Config) {
		c.MaxConnections, c.MaxSSLConnections, c.MaxPerIP = 1_000_000, 500_000, 1000
		c.PerIP = map[netip.Addr]int{addr("192.0.2.1"): 5}
		c.Listeners[external] = ListenerConfig{MaxConnections: 900_000, CreationRate: Unlimited - 1}
		c.CreationRate = Unlimited - 1
	})
	b.Run("limits=none/addresses=256", func(b *testing.B) { benchmarkAdmissions(b, noLimits(), Unlimited, 0) })
	b.Run("limits=none/addresses=10000", func(b *testing.B) { benchmarkAdmissions(b, noLimits(), Unlimited, 10_000) })
	b.Run("limits=all/addresses=256", func(b *testing.B) { benchmarkAdmissions(b, all, Unlimited-1, 0) })
	b.Run("limits=all/addresses=10000", func(b *testing.B) { benchmarkAdmissions(b, all, Unlimited-1, 10_000) })
}

// All cores acquire and release slots on the same listener, from the same address.
func BenchmarkAcquireParallel(b *testing.B) {
	q := New(Window{}, configWith(func(c *Config) { c.MaxPerIP = 1000 }))
	q.AddListener(external, false)
	connectAddresses(b, q, 10_000)
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			slot, _, err := q.Acquire(b.Context(), external, clientAddr(external))
			if err != nil {
				b.Fatal(err)
			}
			slot.Release()
		}
	})
}

// Measures Exceeded, which a network loop calls in every iteration, both below and above the limit.
func BenchmarkExceeded(b *testing.B) {
	for name, maximum := range map[string]int{"below": 100, "above": 1} {
		b.Run(name, func(b *testing.B) {
			q := New(Window{}, noLimits())
			q.AddListener(external, false)
			connectAddresses(b, q, 10)
			q.Configure(configWith(func(c *Config) { c.MaxConnections = maximum }))
			b.ReportAllocs()
			for b.Loop() {
				q.Exceeded(external)
			}
		})
	}
}

// Measures the hand-over of the only slot from a closing connection to a waiting one.
func BenchmarkHandOver(b *testing.B) {
	q := New(Window{}, configWith(func(c *Config) { c.MaxConnections = 1 }))
	q.AddListener(external, false)
	slot, _, err := q.Acquire(b.Context(), external, clientAddr(external))
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		next := make(chan Slot, 1)
		go func() {
			s, _, _ := q.Acquire(b.Context(), external, clientAddr(external))
			next <- s
		}()
		for waiting := false; !waiting; {
			q.mu.Lock()
			waiting = len(q.waiters) > 0
			q.mu.Unlock()
		}
		slot.Release()
		slot = <-next
	}
}

// Measures the cost of reading the state while many addresses are connected.
func BenchmarkState(b *testing.B) {
	q := New(Window{}, noLimits())
	q.AddListener(external, false)
	q.SetIPRates(Unlimited-1, nil)
	connectAddresses(b, q, 10_000)
	b.Run("State", func(b *testing.B) {
		for b.Loop() {
			q.State()
		}
	})
	b.Run("EachIP", func(b *testing.B) {
		for b.Loop() {
			q.EachIP(func(netip.Addr, int) bool { return true })
		}
	})
	b.Run("EachIPRate", func(b *testing.B) {
		for b.Loop() {
			q.EachIPRate(func(netip.Addr, float64) bool { return true })
		}
	})
}

// An admission must not allocate, with every limit set and 10,000 addresses connected. BenchmarkAcquire measures its
// duration.
func TestAdmissionsAllocateNothing(t *testing.T) {
	q := New(Window{Size: time.Hour}, configWith(func(c *Config) {
		c.MaxConnections, c.MaxSSLConnections, c.MaxPerIP, c.CreationRate = 1_000_000, 1_000_000, 1000, Unlimited-1
		c.PerIP = map[netip.Addr]int{addr("192.0.2.1"): 5}
	}))
	q.AddListener(external, true)
	q.SetIPRates(Unlimited-1, nil)
	for i := range 10_000 {
		if _, _, err := q.Acquire(t.Context(), external, netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	from := addr("10.0.1.1")
	if got := testing.AllocsPerRun(1000, func() {
		slot, _, _ := q.Acquire(ctx, external, from)
		q.Exceeded(external)
		slot.Release()
	}); got != 0 {
		t.Errorf("%v allocations an admission, want none", got)
	}
	// Without rate quotas, an address that repeatedly connects and disconnects does not allocate either, because its
	// entry is reused.
	q.SetIPRates(Unlimited, nil)
	if got := testing.AllocsPerRun(1000, func() {
		slot, _, _ := q.Acquire(ctx, external, addr("192.0.2.7"))
		slot.Release()
	}); got != 0 {
		t.Errorf("%v allocations an admission of an address that comes and goes, want none", got)
	}
}
