package network

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// addListener adds another listener to the same server, and returns a testServer that dials it.
func (s *testServer) addListener(t *testing.T, l Listener) *testServer {
	t.Helper()
	l.Host = "127.0.0.1"
	addr, err := s.Listen(l)
	if err != nil {
		t.Fatal(err)
	}
	added := *s
	added.addr = addr
	return &added
}

// portsClosedFor returns the client ports of the connections that were closed with reason, in order of closing.
func (s *testServer) portsClosedFor(reason Reason) (ports []uint16) {
	records, _, _ := s.ClosedConnections(0)
	for i := range records {
		if records[i].Reason == reason {
			ports = append(ports, records[i].Remote.Port())
		}
	}
	return ports
}

func portOf(conn net.Conn) uint16 {
	return netip.MustParseAddrPort(conn.LocalAddr().String()).Port()
}

func equalPorts(got []uint16, want []net.Conn) bool {
	if len(got) != len(want) {
		return false
	}
	for i, conn := range want {
		if got[i] != portOf(conn) {
			return false
		}
	}
	return true
}

func TestALoweredLimitClosesTheLeastRecentlyActiveUntilItIsMet(t *testing.T) {
	s := startServer(t, &echoHandler{}, Listener{Threads: 1}, withLimits(noLimits()))
	var conns []net.Conn
	for range 5 {
		conn := s.dial(t)
		roundTrip(t, conn, []byte("opens"))
		conns = append(conns, conn)
	}
	roundTrip(t, conns[0], []byte("is active again"))
	c := noLimits()
	c.MaxConnections = 3
	s.limits.Configure(c)
	s.wantClosed(t, ReasonEvictedConnections, 2)
	if got := s.portsClosedFor(ReasonEvictedConnections); !equalPorts(got, conns[1:3]) {
		t.Errorf("evicted ports %d, want those of %v", got, conns[1:3])
	}
	wantEnd(t, conns[1], "")
	wantEnd(t, conns[2], "")
	s.wantSlots(t, 3, 0)
	for _, conn := range []net.Conn{conns[0], conns[3], conns[4]} {
		roundTrip(t, conn, []byte("stays"))
	}
	if n := s.counts().Closed[ReasonEvictedConnections]; n != 2 {
		t.Errorf("%d connections were evicted, want 2", n)
	}
}

// A command that finds the limit met again must also find the eviction, or it cannot warn of it.
func TestAnEvictionIsRecordedOnceItsSlotIsFree(t *testing.T) {
	s := startServer(t, &echoHandler{}, Listener{Threads: 1}, withLimits(noLimits()))
	for range 2 {
		roundTrip(t, s.dial(t), []byte("opens"))
	}
	s.table.mu.Lock() // stops the close after it has freed the slot
	resume := sync.OnceFunc(s.table.mu.Unlock)
	defer resume()
	c := noLimits()
	c.MaxConnections = 1
	s.limits.Configure(c)
	s.wantSlots(t, 1, 0)
	defer time.AfterFunc(100*time.Millisecond, resume).Stop()
	if got := s.portsClosedFor(ReasonEvictedConnections); len(got) != 1 {
		t.Errorf("evictions after the slot was freed = %d, want 1", len(got))
	}
}

// As KIP-1015 requires, lowering max.ssl.connections evicts TLS connections, and leaves plaintext connections alone.
func TestLoweredTLSLimitEvictsOnlyTLSConnections(t *testing.T) {
	keys := newPKI(t)
	tlsListener := keys.tlsListener()
	tlsListener.Threads = 1
	s := startServer(t, &echoHandler{}, tlsListener, withLimits(noLimits()))
	plain := s.addListener(t, Listener{Name: "PLAIN", Threads: 1})
	sasl := keys.tlsListener()
	sasl.Name, sasl.Protocol, sasl.Threads = "SASL", SASLSSL, 1
	saslServer := s.addListener(t, sasl)

	oldest := plain.dial(t)
	roundTrip(t, oldest, []byte("plaintext"))
	var tlsConns []net.Conn
	for range 2 {
		conn := s.dialTLS(t, keys.clientConfig())
		roundTrip(t, conn, []byte("tls"))
		tlsConns = append(tlsConns, conn)
	}
	last := saslServer.dialTLS(t, keys.clientConfig())
	roundTrip(t, last, []byte("sasl"))
	tlsConns = append(tlsConns, last)
	s.wantSlots(t, 4, 3)

	c := noLimits()
	c.MaxSSLConnections = 1
	s.limits.Configure(c)
	s.wantSlots(t, 2, 1)
	roundTrip(t, oldest, []byte("stays"))
	records, _, _ := s.ClosedConnections(0)
	evicted := slices.DeleteFunc(records, func(r Closed) bool { return r.Reason != ReasonEvictedSSLConnections })
	if len(evicted) != 2 {
		t.Errorf("%d connections were evicted, want 2", len(evicted))
	}
	for _, conn := range tlsConns {
		// Connections to two listeners can have the same client port.
		wasEvicted := slices.ContainsFunc(evicted, func(r Closed) bool {
			return r.Remote.Port() == portOf(conn) && r.Local.String() == conn.RemoteAddr().String()
		})
		if !wasEvicted {
			roundTrip(t, conn, []byte("stays"))
		} else if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("an evicted client reads %v, want close_notify", err)
		}
	}
	c.MaxSSLConnections = 10
	s.limits.Configure(c)
	roundTrip(t, s.dialTLS(t, keys.clientConfig()), []byte("there is room again"))
	s.wantSlots(t, 3, 2)
}

// An evicted client reads EOF and not a reset, even if the broker has unread input from it and a response is pending.
func TestAnEvictedClientReadsTheEndOfTheStream(t *testing.T) {
	s := startServer(t, &echoHandler{onFrame: func(*Conn, []byte) {}}, Listener{Threads: 1}, withLimits(noLimits()))
	conn := s.dial(t)
	send(t, conn, framed([]byte("never answered")))
	testenv.Eventually(t, "the frame to arrive", func() bool { return s.counts().BytesIn > 0 })
	send(t, conn, framed([]byte("never read")))
	c := noLimits()
	c.MaxConnections = 0
	s.limits.Configure(c)
	if got, err := io.ReadAll(conn); len(got) != 0 || err != nil {
		t.Errorf("read %q, %v, want the end of the stream", got, err)
	}
	s.wantClosed(t, ReasonEvictedConnections, 1)
}

func TestHalfClosedConnectionIsEvictedFirst(t *testing.T) {
	s := startServer(t, &echoHandler{onFrame: func(c *Conn, frame []byte) {
		if string(frame) != "waits" {
			c.Reply(framed(frame))
		}
	}}, Listener{Threads: 1}, withLimits(noLimits()))
	older := s.dial(t)
	roundTrip(t, older, []byte("idle"))
	ending := s.dial(t)
	send(t, ending, framed([]byte("waits")))
	if err := ending.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	s.wantEstablished(t, 2)
	testenv.Eventually(t, "the frame to arrive", func() bool { return s.counts().BytesIn == 8+9 })
	c := noLimits()
	c.MaxConnections = 1
	s.limits.Configure(c)
	wantEnd(t, ending, "")
	s.wantSlots(t, 1, 0)
	roundTrip(t, older, []byte("stays"))
}

// As in Kafka's own tests, the inter-broker listener admits connections beyond max.connections, and those of other
// listeners are evicted to make room.
func TestConnectionOnAProtectedListenerEvictsOthers(t *testing.T) {
	c := noLimits()
	c.MaxConnections, c.InterBroker = 4, "BROKERS"
	s := startServer(t, &echoHandler{}, Listener{Threads: 2}, withLimits(c))
	brokers := s.addListener(t, Listener{Name: "BROKERS", Threads: 2})
	dial := func(server *testServer) *net.TCPConn {
		conn := server.dial(t)
		roundTrip(t, conn, []byte("in"))
		return conn
	}
	clients := []*net.TCPConn{dial(s), dial(s)}
	peers := []*net.TCPConn{dial(brokers), dial(brokers)}
	s.wantSlots(t, 4, 0)
	peers = append(peers, dial(brokers), dial(brokers))
	s.wantSlots(t, 4, 0)
	for _, conn := range clients {
		wantEnd(t, conn, "")
	}
	for _, conn := range peers {
		roundTrip(t, conn, []byte("stays"))
	}
	// The inter-broker listener loses its protection when the only other listener is removed.
	finish, err := s.Remove(s.counts().Listener.Name)
	if err != nil {
		t.Fatal(err)
	}
	finish()
	c.MaxConnections = 1
	s.limits.Configure(c)
	s.wantSlots(t, 1, 0)
}
