package sockacct

import (
	"net/netip"
	"testing"
)

// A wildcard listener closes and a specific one takes its port: both have connections to the same address.
func TestAConnectionStaysWithTheListenerThatAcceptedIt(t *testing.T) {
	c, s := load(t, Options{}), newSpace(t)
	wildcard, port := s.listen(t, "[::]:0")
	everywhere := Listener{Netns: s.cookie, Addr: netip.IPv6Unspecified(), Port: port}
	specific := Listener{Netns: s.cookie, Addr: loopback(port).Addr(), Port: port}
	for _, l := range []Listener{everywhere, specific} {
		if err := c.WatchListener(l, 0); err != nil {
			t.Fatal(err)
		}
	}
	watch(t, c, s, port, 0)
	connect := func(n int, to netip.AddrPort) {
		for range n {
			fd := s.mustConnect(t, to)
			t.Cleanup(func() { closeFD(fd) })
		}
	}
	connect(1, loopback(port))
	accepted, err := wildcard.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer quit(accepted)
	quit(wildcard)
	s.listen(t, loopback(port).String())
	s.listen(t, loopback6(port).String())
	connect(2, loopback(port))
	connect(3, loopback6(port))

	want := map[Listener]int64{everywhere: 1, specific: 2, {Netns: s.cookie, Port: port}: 3}
	for l, n := range want {
		settled(t, "the count of "+l.Addr.String(), func() Port {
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
	if drift, err := c.Drift(s.cookie, s.within); err != nil || len(drift) > 0 {
		t.Errorf("Drift() = %v, %v, want none", drift, err)
	}
}
