package network

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

func TestResizeClosesOnlyTheConnectionsOfRetiredLoops(t *testing.T) {
	s := startServer(t, &echoHandler{}, Listener{Threads: 4})
	conns := make([]*net.TCPConn, 8)
	for i := range conns {
		conns[i] = s.dial(t)
		roundTrip(t, conns[i], []byte("before"))
	}
	bytesIn := s.counts().BytesIn
	finish, err := s.Resize(s.counts().Listener.Name, 1)
	if err != nil {
		t.Fatal(err)
	}
	for _, conn := range conns {
		roundTrip(t, conn, []byte("until")) // no connection is closed until the finish function is called
	}
	finish()
	s.wantClosed(t, ReasonListenerChanged, 6)
	s.wantEstablished(t, 2)
	testenv.Eventually(t, "bytes of loops that are gone to stay counted", func() bool { return s.counts().BytesIn >= 2*bytesIn-8 })
	roundTrip(t, s.dial(t), []byte("after"))
	if n := s.counts().Threads; n != 1 {
		t.Errorf("Threads = %d, want 1", n)
	}
	// New loops get new processor numbers, as in Kafka.
	if _, err = s.Resize(s.counts().Listener.Name, 2); err != nil {
		t.Fatal(err)
	}
	usedProcessors := map[int32]bool{}
	for range 4 {
		roundTrip(t, s.dial(t), []byte("more"))
	}
	for c := range s.Connections() {
		usedProcessors[c.loop.processor] = true
	}
	if !usedProcessors[0] || !usedProcessors[4] || len(usedProcessors) != 2 {
		t.Errorf("connections are at loops %v, want 0 and 4", usedProcessors)
	}
}

// Connections that arrive while the listener is being resized are either served or closed, and no slot, socket or
// goroutine leaks.
func TestConnectionsMayArriveDuringResizes(t *testing.T) {
	s := startServer(t, &echoHandler{}, Listener{Threads: 2}, withLimits(noLimits()))
	name := s.counts().Listener.Name
	dialCtx, cancel := context.WithCancel(t.Context())
	var dialing sync.WaitGroup
	for range 4 {
		dialing.Go(func() {
			for dialCtx.Err() == nil {
				conn, err := net.DialTCP("tcp", nil, net.TCPAddrFromAddrPort(s.addr))
				if err != nil {
					t.Errorf("dial: %v", err)
					return
				}
				// the error is ignored, because a resize may have closed the connection already
				_, _ = conn.Write(framed([]byte("hello")))
				_, _ = conn.Read(make([]byte, 16))
				_ = conn.Close()
			}
		})
	}
	for round := range 60 {
		finish, err := s.Resize(name, []int{1, 2, 4, 8, 4, 2}[round%6])
		if err != nil {
			t.Fatal(err)
		}
		finish()
	}
	cancel()
	dialing.Wait()
	s.wantSlots(t, 0, 0)
}

func TestRemoveClosesTheListenerImmediatelyAndItsConnectionsOnFinish(t *testing.T) {
	s := startServer(t, &echoHandler{}, Listener{Threads: 1})
	addr, err := s.Listen(Listener{Name: "ADDED", Host: "127.0.0.1", Threads: 2})
	if err != nil {
		t.Fatal(err)
	}
	conn, err := net.DialTCP("tcp", nil, net.TCPAddrFromAddrPort(addr))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	roundTrip(t, conn, []byte("before"))
	finish, err := s.Remove("ADDED")
	if err != nil {
		t.Fatal(err)
	}
	if late, err := net.DialTCP("tcp", nil, net.TCPAddrFromAddrPort(addr)); err == nil {
		_ = late.Close()
		t.Error("the port still takes connections")
	}
	if n := len(s.Counts()); n != 1 {
		t.Errorf("Counts has %d listeners, want 1", n)
	}
	roundTrip(t, conn, []byte("until"))
	finish()
	wantEnd(t, conn, "")
	testenv.Eventually(t, "the handler to be told", func() bool { return s.handler.closed.Load() == 1 })
	if _, err := s.Remove("ADDED"); !errors.Is(err, errNoListener) {
		t.Errorf("Remove again = %v, want %v", err, errNoListener)
	}
	finish() // a second call does nothing
}

// Shutdown must not wait for a finish function that is never called.
func TestShutdownAlsoStopsRemovedListeners(t *testing.T) {
	s := startServer(t, &echoHandler{}, Listener{Threads: 3})
	addr, err := s.Listen(Listener{Name: "ADDED", Host: "127.0.0.1"})
	if err != nil {
		t.Fatal(err)
	}
	conn, err := net.DialTCP("tcp", nil, net.TCPAddrFromAddrPort(addr))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	roundTrip(t, conn, []byte("x"))
	if _, err := s.Remove("ADDED"); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Resize(s.counts().Listener.Name, 1); err != nil {
		t.Fatal(err)
	}
}

func TestBoundListenerIsNotPartOfTheServerBeforeServe(t *testing.T) {
	s := startServer(t, &echoHandler{}, Listener{Threads: 1})
	bound, err := s.Bind(Listener{Name: "BOUND", Host: "127.0.0.1"})
	if err != nil {
		t.Fatal(err)
	}
	if n := len(s.Counts()); n != 1 {
		t.Errorf("Counts has %d listeners, want 1", n)
	}
	if _, err := s.Bind(Listener{Name: "OTHER", Host: "127.0.0.1", Port: int(bound.Addr().Port())}); err == nil {
		t.Error("a port is bound twice")
	}
	bound.Discard()
	bound.Discard()
	if err := bound.Serve(); err != nil || len(s.Counts()) != 1 {
		t.Errorf("Serve after Discard = %v and %d listeners, want nothing to happen", err, len(s.Counts()))
	}
}
