package network

import (
	"bytes"
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// mutingHandler returns a handler that echoes each frame and mutes its connection for d.
func mutingHandler(d time.Duration) *echoHandler {
	return &echoHandler{onFrame: func(c *Conn, frame []byte) {
		c.Mute(d, "test")
		c.Reply(framed(frame))
	}}
}

// runWithLimitsOverPlaintextAndTLS runs test on a plaintext and on a TLS listener, each with the default limits.
func runWithLimitsOverPlaintextAndTLS(t *testing.T, handler func() *echoHandler, test func(t *testing.T, s *testServer, dial func() net.Conn)) {
	t.Helper()
	t.Run("plaintext", func(t *testing.T) {
		s := startServer(t, handler(), Listener{Protocol: Plaintext}, withLimits(noLimits()))
		test(t, s, func() net.Conn { return s.dial(t) })
	})
	t.Run("TLS", func(t *testing.T) {
		p := newPKI(t)
		s := startServer(t, handler(), p.tlsListener(), withLimits(noLimits()))
		test(t, s, func() net.Conn { return s.dialTLS(t, p.clientConfig()) })
	})
}

func TestPipelinedFramesWaitForEachMute(t *testing.T) {
	const mute = 20 * time.Millisecond
	runWithLimitsOverPlaintextAndTLS(t, func() *echoHandler { return mutingHandler(mute) }, func(t *testing.T, _ *testServer, dial func() net.Conn) {
		t.Helper()
		var bodies [][]byte
		var frames net.Buffers
		for i, size := range []int{1, 10, 20 << 10, 20 << 10, 5, 300 << 10, 300 << 10, 1} {
			bodies = append(bodies, bytes.Repeat([]byte{byte(i)}, size))
			frames = append(frames, framed(bodies[i]))
		}
		conn, began := dial(), time.Now()
		go func() { _, _ = frames.WriteTo(conn) }() // an error shows as a missing response
		for i, body := range bodies {
			wantFrame(t, conn, body)
			if took, least := time.Since(began), time.Duration(i)*mute; took < least {
				t.Errorf("response %d came after %v, want at least %v", i, took, least)
			}
		}
	})
}

func TestMutedConnectionsHoldNoGoroutineAndFreeTheirSlotsWhenClosed(t *testing.T) {
	runWithLimitsOverPlaintextAndTLS(t, func() *echoHandler { return mutingHandler(time.Hour) }, func(t *testing.T, s *testServer, dial func() net.Conn) {
		t.Helper()
		const n = 40
		before := runtime.NumGoroutine()
		var conns []net.Conn
		for range n {
			conn := dial()
			roundTrip(t, conn, []byte("first"))
			conns = append(conns, conn)
		}
		testenv.Eventually(t, "no goroutine per connection", func() bool { return runtime.NumGoroutine() < before+n/4 })
		first := s.firstConn()
		if mute, muted := first.Muted(); !muted || mute.Cause != "test" || time.Until(mute.Until) < time.Minute {
			t.Errorf("Muted() = %+v, %v, want an hour for test", mute, muted)
		}
		for _, conn := range conns {
			_ = conn.Close()
		}
		s.wantClosed(t, ReasonClientClosed, n)
		if _, muted := first.Muted(); muted {
			t.Error("a closed connection is still held by its timer")
		}
		s.wantSlots(t, 0, 0)
	})
}

func TestFramesSentBeforeACloseAreServedAfterTheMute(t *testing.T) {
	var served atomic.Int64
	silent := func() *echoHandler {
		served.Store(0)
		return &echoHandler{onFrame: func(c *Conn, _ []byte) {
			mute := time.Millisecond
			if served.Add(1) == 1 {
				mute = halfCloseTimeout + 100*time.Millisecond
			}
			c.Mute(mute, "test")
			c.NoReply()
		}}
	}
	runWithLimitsOverPlaintextAndTLS(t, silent, func(t *testing.T, s *testServer, dial func() net.Conn) {
		t.Helper()
		conn := dial()
		send(t, conn, bytes.Repeat(framed(make([]byte, 9<<10)), 5))
		if err := conn.(interface{ CloseWrite() error }).CloseWrite(); err != nil {
			t.Fatal(err)
		}
		s.wantClosed(t, ReasonClientClosed, 1)
		if n := served.Load(); n != 5 {
			t.Errorf("%d frames were served, want 5", n)
		}
	})
}

func TestAResetEndsAMutedConnectionWithAPendingFrame(t *testing.T) {
	s := startServer(t, mutingHandler(time.Hour), Listener{Protocol: Plaintext}, withLimits(noLimits()))
	conn := s.dial(t)
	send(t, conn, append(framed([]byte("first")), framed([]byte("second"))...))
	wantFrame(t, conn, []byte("first"))
	if err := conn.SetLinger(0); err != nil {
		t.Fatal(err)
	}
	_ = conn.Close()
	s.wantClosed(t, ReasonClientReset, 1)
	s.wantSlots(t, 0, 0)
}

func TestAMutedConnectionExpiresEvenIfItsClientKeepsSending(t *testing.T) {
	s := startServer(t, mutingHandler(time.Hour), Listener{Protocol: Plaintext, IdleTimeout: 500 * time.Millisecond})
	conn := s.dial(t)
	roundTrip(t, conn, []byte("first"))
	testenv.Eventually(t, "the connection to expire", func() bool {
		_, _ = conn.Write(framed([]byte("more"))) // fails once it has
		return s.counts().Closed[ReasonIdle] == 1
	})
}
