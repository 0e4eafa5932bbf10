package sockacct

import (
	"net/netip"
	"testing"
)

// A wildcard listener closes and a specific one takes its port: both have connections to the same address.
func TestAConnectionStaysWithTheListenerThatAcceptedIt(t *testing.T) {
	c, ns := loadCounter(t, Options{}), newNamespace(t)
	wildcard, port := ns.listen(t, "[::]:0")
	everywhere := Listener{Netns: ns.cookie, Addr: netip.IPv6Unspecified(), Port: port}
	specific := Listener{Netns: ns.cookie, Addr: loopback(port).Addr(), Port: port}
	for _, l := range []Listener{everywhere, specific} {
		if err := c.WatchListener(l, 0); err != nil {
			t.Fatal(err)
		}
	}
	watch(t, c, ns, port, 0)
	connect := func(n int, to netip.AddrPort) {
		for range n {
			fd := ns.mustConnect(t, to)
			t.Cleanup(func() { closeFD(fd) })
		}
	}
	connect(1, loopback(port))
	accepted, err := wildcard.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer closeQuietly(accepted)
	closeQuietly(wildcard)
	ns.listen(t, loopback(port).String())
	ns.listen(t, loopback6(port).String())
	connect(2, loopback(port))
	connect(3, loopback6(port))

	want := map[Listener]int64{everywhere: 1, specific: 2, {Netns: ns.cookie, Port: port}: 3}
	for l, n := range want {
		pollUntil(t, "the count of "+l.Addr.String(), func() Port {
			p, _ := c.Listener(l)
			return p
		}, func(p Port) bool { return p.Established == n && p.Addr == l.Addr })
	}
	sources, err := c.Sources()
	if err != nil || len(sources) != len(want) {
		t.Fatalf("Sources() = %v, %v, want one for each listener", sources, err)
	}
	for _, source := range sources {
		if n := want[Listener{source.Netns, source.Listener, source.Port}]; source.Count != n {
			t.Errorf("source = %+v, want a count of %d", source, n)
		}
	}
	if drift, err := c.Drift(ns.cookie, ns.runInside); err != nil || len(drift) > 0 {
		t.Errorf("Drift() = %v, %v, want none", drift, err)
	}
}
