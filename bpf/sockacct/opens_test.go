package sockacct

import (
	"net/netip"
	"testing"
)

func TestOpensOutlastTheirConnectionsAndASweep(t *testing.T) {
	for name, c := range map[string]struct {
		options     Options
		opens, lost bool
	}{
		"off":        {Options{}, false, false},
		"on":         {Options{CountOpens: true}, true, false},
		"a full map": {Options{CountOpens: true, MaxSources: 1}, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			counter, ns := loadCounter(t, c.options), newNamespace(t)
			l, port := ns.listen(t, "127.0.0.1:0")
			watch(t, counter, ns, port, 0)
			for range 20 {
				fd := ns.mustConnect(t, loopback(port))
				accepted, err := l.Accept()
				if err != nil {
					t.Fatal(err)
				}
				closeFD(fd)
				closeQuietly(accepted)
			}
			waitForCounts(t, counter, ns, port, "all closed", func(p Port) bool { return p.Closed == 20 })
			if _, err := counter.Sweep(); err != nil {
				t.Fatal(err)
			}
			want := Source{Netns: ns.cookie, Port: port, Addr: netip.MustParseAddr("127.0.0.1"), Count: 20}
			if opens, err := counter.Opens(); err != nil || c.opens && (len(opens) != 1 || opens[0] != want) || !c.opens && len(opens) > 0 {
				t.Errorf("Opens() = %v, %v, want %v: %v", opens, err, want, c.opens)
			}
			if now, err := counter.Sources(); err != nil || len(now) > 0 {
				t.Errorf("Sources() = %v, %v, want none", now, err)
			}
			if lost, err := counter.Lost(); err != nil || (lost["sources"] > 0) != c.lost {
				t.Errorf("Lost() = %v, %v, want lost sources: %v", lost, err, c.lost)
			}
		})
	}
}
