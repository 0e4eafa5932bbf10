package network

import (
	"context"
	"crypto/tls"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/broker/internal/quota"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// tryDialFrom connects from a local address. It returns nil on failure, which is expected under load.
func (s *testServer) tryDialFrom(from string) *net.TCPConn {
	conn, err := net.DialTCP("tcp", &net.TCPAddr{IP: net.ParseIP(from)}, net.TCPAddrFromAddrPort(s.addr))
	if err != nil {
		return nil
	}
	_ = conn.SetDeadline(time.Now().Add(testTimeout))
	return conn
}

func reset(conn *net.TCPConn) {
	_ = conn.SetLinger(0)
	_ = conn.Close()
}

// KAFKA-3689: each slot must be released exactly once.
func TestSlotsAreExactAfterAThousandConnectionsThatAreReset(t *testing.T) {
	keys := newPKI(t)
	hello := clientHello(t, keys.clientConfig())
	c := noLimits()
	c.MaxConnections, c.MaxSSLConnections, c.MaxPerIP = 50, 30, 40
	s := startServer(t, &echoHandler{}, keys.tlsListener(), withLimits(c))
	longLived := s.dialTLS(t, keys.clientConfig())
	roundTrip(t, longLived, []byte("in"))
	const cycles, clients = 1000, 20
	var storm, watch sync.WaitGroup
	watchCtx, stopWatching := context.WithCancel(t.Context())
	watch.Go(func() {
		for watchCtx.Err() == nil {
			if n := s.limits.State(); n.Connections < 1 || n.Connections > c.MaxSSLConnections || n.SSL != n.Connections {
				t.Errorf("%d slots are taken, %d of them by TLS, with %d in all", n.Connections, n.SSL, c.MaxSSLConnections)
				return
			}
		}
	})
	for range clients {
		storm.Go(func() {
			for i := range cycles / clients {
				conn := s.tryDialFrom("127.0.0.1")
				if conn == nil {
					continue
				}
				if i%2 == 0 { // Every second connection is reset in the middle of its TLS handshake.
					_, _ = conn.Write(hello)
					_, _ = conn.Read(make([]byte, 100))
				}
				reset(conn)
			}
		})
	}
	storm.Wait()
	stopWatching()
	watch.Wait()
	// Reset connections can still be in the accept queue, and each takes a slot for a moment. This one is accepted after them.
	last := s.dialTLS(t, keys.clientConfig())
	roundTrip(t, last, []byte("last"))
	_ = last.Close()
	s.wantSlots(t, 1, 1)
	if n := s.limits.IP(netip.MustParseAddr("127.0.0.1")).Connections; n != 1 {
		t.Errorf("the address has %d slots, want 1", n)
	}
	roundTrip(t, longLived, []byte("still in"))
	testenv.Eventually(t, "the kernel to have one connection", func() bool {
		open, err := establishedOn(s.addr.Port())
		return err == nil && len(open) == 1
	})
}

// Regression test for the leak of KAFKA-13457: connections that are reset while in the accept queue must leave no slot
// or socket behind.
func TestConnectionsThatAreResetBeforeTheyAreAcceptedLeaveNothing(t *testing.T) {
	for _, bytes := range []string{"", "\x00\x00\x00\x01x"} {
		c := noLimits()
		c.MaxConnections = 1
		s := startServer(t, &echoHandler{}, Listener{Backlog: 200}, withLimits(c))
		slotHolder := s.dial(t)
		roundTrip(t, slotHolder, []byte("takes the slot"))
		for range 200 {
			conn := s.tryDialFrom("127.0.0.1")
			_, _ = conn.Write([]byte(bytes))
			reset(conn)
		}
		last := s.dial(t)
		send(t, last, framed([]byte("waits")))
		_ = slotHolder.Close()
		wantFrame(t, last, []byte("waits"))
		s.wantSlots(t, 1, 0)
		s.wantEstablished(t, 1)
	}
}

// Connects, resets, failed handshakes, refusals, evictions and reconfigurations run concurrently. The cleanup of
// startServer then checks that no slot, socket or goroutine has leaked, and that all gauges are zero.
func TestNoSlotIsLeftAfterAStormOfEverything(t *testing.T) {
	keys := newPKI(t)
	hello := clientHello(t, keys.clientConfig())
	c := noLimits()
	c.MaxConnections = 40
	checkSlotTLS := func(c *Conn, _ *tls.ConnectionState) {
		if l := c.Listener(); c.quotaSlot.TLS() != l.Protocol.TLS() {
			t.Errorf("a connection of %s, which is %v, has a slot with TLS = %t", l.Name, l.Protocol, c.quotaSlot.TLS())
		}
	}
	s := startServer(t, &echoHandler{onOpen: checkSlotTLS}, Listener{Threads: 2, IdleTimeout: 500 * time.Millisecond}, withLimits(c))
	secure := keys.tlsListener()
	secure.Name, secure.Host, secure.Port = "SECURE", "127.0.0.1", testenv.FreePort(t)
	plain := secure
	plain.Protocol, plain.TLS = Plaintext, nil
	changing := s.addListener(t, secure)

	clientCtx, stopClients := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	for i := range 16 {
		from := netip.AddrFrom4([4]byte{127, 0, 0, byte(1 + i%4)}).String()
		clients.Go(func() {
			for clientCtx.Err() == nil {
				if rand.IntN(2) == 0 {
					misbehave(s.tryDialFrom(from), keys, nil)
				} else {
					misbehave(changing.tryDialFrom(from), keys, hello)
				}
			}
		})
	}
	for round := range 60 {
		limits := noLimits()
		limits.MaxConnections, limits.MaxSSLConnections = 1+rand.IntN(30), 1+rand.IntN(20)
		limits.MaxPerIP = 1 + rand.IntN(20)
		limits.Listeners = map[string]quota.ListenerConfig{"SECURE": {MaxConnections: 1 + rand.IntN(20), CreationRate: quota.Unlimited}}
		if round%5 == 0 {
			limits.CreationRate = 1000
		}
		s.limits.Configure(limits)
		s.limits.SetIPRates(quota.Unlimited, map[netip.Addr]int{netip.MustParseAddr("127.0.0.3"): 20 * (round % 3)})
		if finishResize, err := s.Resize("PLAINTEXT", 1+round%4); err == nil {
			finishResize()
		}
		if round%4 == 3 {
			finish, err := s.Remove("SECURE")
			if err != nil {
				t.Fatal(err)
			}
			s.addListener(t, []Listener{plain, secure}[round/4%2])
			finish()
		}
		testenv.Eventually(t, "some time to pass", func() bool { return rand.IntN(10) == 0 })
	}
	stopClients()
	s.limits.Configure(noLimits()) // admits the waiting connections
	clients.Wait()
	s.wantSlots(t, 0, 0)
	s.wantEstablished(t, 0)
}

// misbehave uses and closes a connection in a randomly chosen way. hello is a ClientHello to send, or nil for a
// listener that never uses TLS. It does nothing if conn is nil.
func misbehave(conn *net.TCPConn, keys *pki, hello []byte) {
	if conn == nil {
		return
	}
	_ = conn.SetDeadline(time.Now().Add(200 * time.Millisecond))
	defer func() { _ = conn.Close() }()
	switch rand.IntN(6) {
	case 0:
		reset(conn)
	case 1:
		_, _ = conn.Write(hello[:len(hello)/2])
	case 2:
		_, _ = conn.Write(hello)
		reset(conn)
	case 3:
		_, _ = conn.Write(framed([]byte("plaintext")))
		_, _ = conn.Read(make([]byte, 100))
	case 4:
		_ = conn.CloseWrite()
		_, _ = conn.Read(make([]byte, 100))
	default:
		if hello == nil {
			return
		}
		secured := tls.Client(conn, keys.clientConfig())
		_, _ = secured.Write(framed([]byte("secured")))
		_, _ = secured.Read(make([]byte, 100))
		_ = secured.Close()
	}
}
