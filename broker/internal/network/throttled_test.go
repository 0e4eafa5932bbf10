package network

import (
	"fmt"
	"math"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/broker/internal/quota"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// withIPRates returns an option that sets per-IP rate quotas, in connections per second. Rates are measured over two
// samples that each last for window.
func withIPRates(window time.Duration, byDefault int, overrides map[netip.Addr]int) func(*Options) {
	return func(o *Options) {
		o.Limits = quota.New(quota.Window{Samples: 2, Size: window}, noLimits())
		o.Limits.SetIPRates(byDefault, overrides)
	}
}

// wantThrottled waits until the first listener holds exactly n throttled sockets.
func (s *testServer) wantThrottled(t *testing.T, n int64) {
	t.Helper()
	testenv.Eventually(t, fmt.Sprintf("%d sockets to be held", n), func() bool { return s.counts().Throttled == n })
}

// dialFrom connects from a local address.
func (s *testServer) dialFrom(t *testing.T, from string) *net.TCPConn {
	t.Helper()
	conn, err := net.DialTCP("tcp", &net.TCPAddr{IP: net.ParseIP(from)}, net.TCPAddrFromAddrPort(s.addr))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(testTimeout)); err != nil {
		t.Fatal(err)
	}
	return conn
}

// As in Kafka's own tests, a connection beyond its address's rate quota is held without a slot and then closed, and
// later connections are served again.
func TestThrottledSocketIsHeldThenClosed(t *testing.T) {
	s := startServer(t, &echoHandler{}, Listener{}, withIPRates(time.Second, 5, nil))
	var served []*net.TCPConn
	for s.counts().Refused == 0 {
		served = append(served, s.dial(t))
		n := uint64(len(served))
		testenv.Eventually(t, fmt.Sprintf("%d connections to be decided on", n), func() bool { c := s.counts(); return c.Admitted+c.Refused == n })
	}
	held := served[len(served)-1]
	served = served[:len(served)-1]
	if len(served) < 5 {
		t.Errorf("%d connections were served before one was held, want at least the rate", len(served))
	}
	s.wantSlots(t, len(served), 0)
	for _, conn := range served {
		roundTrip(t, conn, []byte("in"))
	}
	wantEnd(t, held, "")
	s.wantClosed(t, ReasonPerIPRate, 1)
	s.wantThrottled(t, 0)
	records, _, _ := s.ClosedConnections(0)
	if timeline := records[0].Timeline(); !records[0].Refused || records[0].Remote.Port() != portOf(held) || timeline.Closed.Sub(timeline.Accepted) <= 0 || !timeline.Admitted.IsZero() {
		t.Errorf("remembered = %+v, want the held socket", records[0])
	}
	testenv.Eventually(t, "a connection to be served again", func() bool {
		conn := s.dial(t)
		_ = conn.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
		send(t, conn, framed([]byte("later")))
		_, err := conn.Read(make([]byte, 1))
		_ = conn.Close()
		return err == nil
	})
}

// As in Kafka's own tests, held sockets are closed when their listener stops, although their throttle time has not
// ended.
func TestHeldSocketsAreClosedImmediatelyOnRemoveAndShutdown(t *testing.T) {
	s := startServer(t, &echoHandler{}, Listener{}, withIPRates(time.Hour, 0, nil))
	other := s.addListener(t, Listener{Name: "OTHER"})
	onKeptListener, onRemovedListener := s.dial(t), other.dial(t)
	testenv.Eventually(t, "two sockets to be held", func() bool { n := s.Counts(); return n[0].Throttled+n[1].Throttled == 2 })
	s.wantSlots(t, 0, 0)
	finish, err := s.Remove("OTHER")
	if err != nil {
		t.Fatal(err)
	}
	// A held socket is closed by Remove itself. Only registered connections stay open until the finish function is
	// called.
	wantEnd(t, onRemovedListener, "")
	finish()
	s.wantThrottled(t, 1)
	_ = onKeptListener // stays held until the shutdown, whose leak check verifies that it is closed
}

// This differs from Kafka, which closes the socket with the latest due time first, and so may hold an earlier one for
// as long as others keep arriving.
func TestTheHeldSocketThatIsDueFirstIsClosedFirst(t *testing.T) {
	s := startServer(t, &echoHandler{}, Listener{})
	l := (*s.listenerSnapshot.Load())[0]
	peerFDs := make([]int, 4)
	for i, delay := range []time.Duration{3 * time.Hour, 0, 2 * time.Hour, 0} {
		pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			t.Fatal(err)
		}
		peerFDs[i] = pair[0]
		t.Cleanup(func() { _ = unix.Close(pair[0]) })
		l.throttled.hold(acceptedSocket{fd: pair[1]}, delay)
	}
	closed := func(fd int) bool { n, err := unix.Read(fd, make([]byte, 1)); return n == 0 && err == nil }
	l.throttled.closeDue()
	for i, want := range []bool{false, true, false, true} {
		if got := closed(peerFDs[i]); got != want {
			t.Errorf("socket %d closed = %t, want %t", i, got, want)
		}
	}
	l.throttled.closeUntil(l.server.clock.now() + int64(2*time.Hour) + int64(time.Minute))
	if closed(peerFDs[0]) || !closed(peerFDs[2]) {
		t.Error("the one that is due later was closed first")
	}
	l.accepted.Add(4) // The sockets bypassed the acceptor, so set the counters that the check at shutdown expects.
	l.refused[ReasonPerIPRate].Add(4)
}

// The acceptor may be blocked for any length of time, so a timer must close the held sockets.
func TestHeldSocketsAreClosedWhileTheAcceptorWaits(t *testing.T) {
	s := startServer(t, &echoHandler{}, Listener{}, withIPRates(200*time.Millisecond, math.MaxInt32, map[netip.Addr]int{netip.MustParseAddr("127.0.0.2"): 0}))
	c := noLimits()
	c.MaxConnections = 1
	s.limits.Configure(c)
	held := s.dialFrom(t, "127.0.0.2")
	s.wantThrottled(t, 1)
	roundTrip(t, s.dial(t), []byte("takes the slot"))
	s.dial(t) // the acceptor blocks, waiting for a slot for this connection
	s.wantBlockedAcceptor(t, 0)
	wantEnd(t, held, "")
	if n := s.counts(); n.Held != 1 {
		t.Errorf("counts = %+v, want the acceptor to wait still", n)
	}
}

// Held sockets use descriptors, although they do not count as connections.
func TestHeldSocketsNearTheLimitOfDescriptorsPauseTheAcceptor(t *testing.T) {
	limit := countOpenDescriptors(t) + 30
	s := startServer(t, &echoHandler{}, Listener{}, func(o *Options) { o.MaxFiles = limit }, withIPRates(300*time.Millisecond, 0, nil))
	const clients = 40
	var conns []*net.TCPConn
	for range clients {
		conns = append(conns, s.dial(t))
	}
	testenv.Eventually(t, "accepting to pause", func() bool { return s.counts().FilePauses > 0 })
	if n := s.counts(); n.Accepted == clients {
		t.Errorf("accepted all %d below a limit of %d descriptors", n.Accepted, limit)
	}
	for _, conn := range conns {
		wantEnd(t, conn, "")
		_ = conn.Close()
	}
	s.wantClosed(t, ReasonPerIPRate, clients)
	s.limits.SetIPRates(quota.Unlimited, nil)
	roundTrip(t, s.dial(t), []byte("goes on"))
	if n := strings.Count(s.log.String(), "accepting is paused"); n != 1 {
		t.Errorf("%d log lines of the pause, want 1", n)
	}
}
