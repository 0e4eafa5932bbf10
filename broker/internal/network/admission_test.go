package network

import (
	"context"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/brokerlab/brokerlab/broker/internal/quota"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// startWithBlockedLoop starts a server whose only loop is blocked in the handler until unblock is called. The loop's
// queue is full, and the acceptor holds one more socket.
func startWithBlockedLoop(t *testing.T) (s *testServer, unblock func()) {
	t.Helper()
	unblocked := make(chan struct{})
	s = startServer(t, &echoHandler{onFrame: func(c *Conn, frame []byte) {
		<-unblocked
		c.Reply(framed(frame))
	}}, Listener{Threads: 1, Backlog: 100}, withLimits(noLimits()))
	unblock = sync.OnceFunc(func() { close(unblocked) })
	t.Cleanup(unblock) // cleanups run in reverse order, so this unblocks the loop before the server is shut down
	send(t, s.dial(t), framed([]byte("holds the loop")))
	testenv.Eventually(t, "the loop to be busy", func() bool { return s.counts().BytesIn > 0 })
	for range connectionQueueSize + 1 {
		s.dial(t)
	}
	testenv.Eventually(t, "the queue to be full", func() bool { n := s.counts(); return n.Held == 1 && n.Queued == connectionQueueSize+1 })
	return s, unblock
}

// blockedNanos returns the total blocked time of the first listener's acceptor, in nanoseconds.
func (s *testServer) blockedNanos() uint64 { return s.limits.State().Listeners[0].Blocked.Count }

// As in Kafka's own tests, the acceptor's wait for room in a loop's queue counts as blocked time, once that wait has
// ended.
func TestTheTimeInWhichAllQueuesAreFullIsBlockedTime(t *testing.T) {
	s, unblock := startWithBlockedLoop(t)
	if n := s.blockedNanos(); n != 0 {
		t.Errorf("blocked for %d ns before the wait has ended, want 0", n)
	}
	unblock()
	s.wantEstablished(t, connectionQueueSize+2)
	testenv.Eventually(t, "the wait to be counted", func() bool { return s.blockedNanos() > 0 })
}

// As in Kafka's own tests, a shutdown interrupts an acceptor that is waiting for room in a loop's queue.
func TestAnAcceptorThatIsBlockedByAFullQueueStops(t *testing.T) {
	s, unblock := startWithBlockedLoop(t)
	shutdownResult := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
		defer cancel()
		shutdownResult <- s.Shutdown(ctx)
	}()
	testenv.Eventually(t, "the acceptor to give up its socket while the loop is stuck", func() bool { return s.counts().Closed[ReasonShutdown] > 0 })
	unblock()
	if err := <-shutdownResult; err != nil {
		t.Errorf("Shutdown() = %v", err)
	}
}

// As in Kafka's own tests, clients can connect before the server accepts anything.
func TestAsManyAsTheBacklogAreConnectedBeforeTheServerStarts(t *testing.T) {
	s := New(Options{Handler: &echoHandler{}})
	const backlog = 20
	addr, err := s.Listen(Listener{Name: "PLAINTEXT", Host: "127.0.0.1", Backlog: backlog})
	if err != nil {
		t.Fatal(err)
	}
	early := &testServer{Server: s, addr: addr}
	var conns []net.Conn
	for range backlog {
		conn := early.dial(t)
		send(t, conn, framed([]byte("early")))
		conns = append(conns, conn)
	}
	s.Start()
	for _, conn := range conns {
		wantFrame(t, conn, []byte("early"))
	}
	if err := s.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
}

// As in Kafka's own tests, a socket that cannot be registered with epoll is closed and releases its slot, and the
// server keeps running.
func TestFailedRegistrationReleasesTheSlot(t *testing.T) {
	options := Options{Handler: &echoHandler{}}
	withLimits(noLimits())(&options)
	server := New(options)
	addr, err := server.Listen(Listener{Name: "PLAINTEXT", Host: "127.0.0.1", Threads: 2})
	if err != nil {
		t.Fatal(err)
	}
	// Make every registration at the first loop fail. That loop still waits for events, because a blocking wait uses
	// epoll.Raw and not epoll.FD.
	listeners := *server.listenerSnapshot.Load()
	loops := *listeners[0].loops.Load()
	loops[0].epoll.FD = -1
	server.Start()
	s := &testServer{Server: server, addr: addr, limits: options.Limits}
	for range 3 {
		wantEnd(t, s.dial(t), "")
		roundTrip(t, s.dial(t), []byte("the other loop, whose turn it is"))
	}
	s.wantClosed(t, ReasonRefusedFull, 3)
	s.wantSlots(t, 3, 0)
	if err := server.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
	s.wantSlots(t, 0, 0)
}

// The listener is removed while its acceptor waits for a slot and more connections are in the accept queue.
func TestFullListenerCanBeRemovedAndAddedWithAnotherProtocol(t *testing.T) {
	keys := newPKI(t)
	c := noLimits()
	c.Listeners = map[string]quota.ListenerConfig{"X": {MaxConnections: 2, CreationRate: quota.Unlimited}}
	s := startServer(t, &echoHandler{}, Listener{}, withLimits(c))
	plain, secure := Listener{Name: "X", Host: "127.0.0.1"}, keys.tlsListener()
	secure.Name, secure.Host = "X", "127.0.0.1"
	var finishes []func()
	slots, ssl := 0, 0
	for _, l := range []Listener{plain, secure, plain, secure} {
		added := s.addListener(t, l)
		for range 2 {
			if l.Protocol.TLS() {
				roundTrip(t, added.dialTLS(t, keys.clientConfig()), []byte("in"))
				ssl++
			} else {
				roundTrip(t, added.dial(t), []byte("in"))
			}
			slots++
		}
		held, queued := added.dial(t), added.dial(t)
		s.wantBlockedAcceptor(t, 1)
		s.wantSlots(t, slots, ssl) // the connections of earlier rounds are still open
		finish, err := s.Remove("X")
		if err != nil {
			t.Fatal(err)
		}
		finishes = append(finishes, finish)
		wantEnd(t, held, "")
		wantEnd(t, queued, "")
		s.wantSlots(t, slots, ssl)
	}
	for i, finish := range slices.Backward(finishes) {
		finish()
		slots -= 2
		if i%2 == 1 {
			ssl -= 2
		}
		s.wantSlots(t, slots, ssl)
	}
}

// A slot goes to the next waiting connection, whether its previous holder closed normally, was reset, or had
// disconnected while it was still waiting.
func TestReleasedSlotAdmitsTheWaitingConnection(t *testing.T) {
	c := noLimits()
	c.MaxConnections = 2
	s := startServer(t, &echoHandler{}, Listener{}, withLimits(c))
	first, second := s.dial(t), s.dial(t)
	roundTrip(t, first, []byte("in"))
	roundTrip(t, second, []byte("in"))
	waiting := make([]net.Conn, 3)
	for i := range waiting {
		waiting[i] = s.dial(t)
		send(t, waiting[i], framed([]byte("early")))
	}
	_ = waiting[0].Close() // this client gives up, but its socket still gets the next slot
	_ = first.Close()
	wantFrame(t, waiting[1], []byte("early"))
	_ = second.SetLinger(0)
	_ = second.Close()
	wantFrame(t, waiting[2], []byte("early"))
}
