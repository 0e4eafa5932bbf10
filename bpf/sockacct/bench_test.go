package sockacct

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// BenchmarkConnection measures the CPU time of a short connection (one request, one response) in three setups: no
// programs loaded, programs that watch other ports, and a watched port. The setups alternate, so that machine noise
// affects them equally. The time includes both ends and the kernel.
func BenchmarkConnection(b *testing.B) {
	ns := newNamespace(b)
	listener, port := ns.listen(b, "127.0.0.1:0")
	server := startEchoServer(listener)
	defer func() {
		closeQuietly(listener)
		server.Wait()
	}()
	// Programs and caches are cold after loading, so each measurement starts with some warm-up connections.
	const warmUp, connectionsPerRound = 100, 500
	cost := map[string][]time.Duration{} // by setup: the CPU time per connection in each measurement
	connect := func(times int) {
		for range times {
			if err := ns.shortConnection(netip.Addr{}, loopback(port)); err != nil {
				b.Fatal(err)
			}
		}
	}
	measureRound := func(name string) {
		connect(warmUp)
		before := processCPUTime(b)
		connect(connectionsPerRound)
		cost[name] = append(cost[name], (processCPUTime(b)-before)/connectionsPerRound)
	}
	for b.Loop() {
		measureRound("unloaded")
		c, err := Load(Options{})
		if err != nil {
			b.Fatal(err)
		}
		measureRound("unwatched")
		watch(b, c, ns, port, 1)
		measureRound("watched")
		if err := c.Close(); err != nil {
			b.Fatal(err)
		}
	}
	// Use the median, so that a measurement with unrelated load on the machine does not count.
	medianMicros := func(name string) float64 {
		slices.Sort(cost[name])
		return float64(cost[name][len(cost[name])/2].Nanoseconds()) / 1e3
	}
	unloaded := medianMicros("unloaded")
	b.ReportMetric(unloaded, "cpu-us/conn")
	for _, name := range []string{"unwatched", "watched"} {
		added := medianMicros(name) - unloaded
		b.ReportMetric(added, "added-us/"+name+"-conn")
		b.ReportMetric(100*added/unloaded, "%-"+name)
	}
}

// processCPUTime returns the user and system CPU time that this process has used so far.
func processCPUTime(b *testing.B) time.Duration {
	b.Helper()
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
