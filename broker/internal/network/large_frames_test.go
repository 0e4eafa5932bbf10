package network

import (
	"bytes"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// runOverPlaintextAndTLS runs test on a plaintext and on a TLS listener. Each run has its own server, with a new
// handler from the handler function.
func runOverPlaintextAndTLS(t *testing.T, handler func() *echoHandler, test func(t *testing.T, s *testServer, dial func() io.ReadWriteCloser)) {
	t.Helper()
	keys := newPKI(t)
	for _, l := range []Listener{{Protocol: Plaintext}, keys.tlsListener()} {
		t.Run(l.Protocol.String(), func(t *testing.T) {
			s := startServer(t, handler(), l)
			test(t, s, func() io.ReadWriteCloser {
				if l.Protocol == Plaintext {
					return s.dial(t)
				}
				return s.dialTLS(t, keys.clientConfig())
			})
		})
	}
}

// randomBytes returns n random bytes.
func randomBytes(n int) []byte {
	b := make([]byte, n)
	for i := 0; i < n; i += 8 {
		copy(b[i:], binary.BigEndian.AppendUint64(nil, rand.Uint64()))
	}
	return b
}

func TestFrameAfterALargeOneIsReadAheadButDispatchedAfterTheResponse(t *testing.T) {
	type arrival struct {
		conn  *Conn
		frame []byte
	}
	arrived := make(chan arrival, 10)
	handler := func() *echoHandler {
		return &echoHandler{onFrame: func(c *Conn, frame []byte) { arrived <- arrival{c, frame} }}
	}
	runOverPlaintextAndTLS(t, handler, func(t *testing.T, s *testServer, dial func() io.ReadWriteCloser) {
		t.Helper()
		const size = 8 << 20 // more than the socket buffers hold
		first, second, small := randomBytes(size), randomBytes(size), randomBytes(10)
		conn := dial()
		go func() {
			for _, body := range [][]byte{first, second, small} {
				_, _ = conn.Write(framed(body))
			}
		}()
		current := <-arrived
		testenv.Eventually(t, "both to be read", func() bool { return s.counts().BytesIn >= 2*size })
		if len(arrived) != 0 {
			t.Error("the second was handed over before the first had its answer")
		}
		if !bytes.Equal(current.frame, first) {
			t.Error("the first is not what was sent, now that the second is there")
		}
		for _, want := range [][]byte{first, second, small} {
			if !bytes.Equal(current.frame, want) {
				t.Errorf("a frame of %d bytes is not what was sent", len(want))
			}
			current.conn.Reply(framed([]byte("answer")))
			wantFrame(t, conn, []byte("answer"))
			if &want[0] != &small[0] {
				current = <-arrived
			}
		}
	})
}

func TestFrameStaysValidAfterItsConnectionCloses(t *testing.T) {
	frames := make(chan []byte, 1)
	first := true
	handler := func() *echoHandler {
		first = true
		return &echoHandler{onFrame: func(c *Conn, frame []byte) {
			if first {
				first = false
				frames <- frame
				return
			}
			c.Reply(framed(frame))
		}}
	}
	runOverPlaintextAndTLS(t, handler, func(t *testing.T, s *testServer, dial func() io.ReadWriteCloser) {
		t.Helper()
		body := randomBytes(1 << 20)
		closedConn := dial()
		send(t, closedConn, framed(body))
		retainedFrame := <-frames
		// the start of a second frame, which the server reads ahead
		send(t, closedConn, framed(randomBytes(1 << 20))[:100_000])
		_ = closedConn.Close()
		s.wantEstablished(t, 0)
		laterConn := dial()
		for range 4 {
			roundTrip(t, laterConn, randomBytes(1<<20))
		}
		if !bytes.Equal(retainedFrame, body) {
			t.Error("its memory was used again")
		}
	})
}

func TestPreviewedFrameStaysValidAfterItsConnectionCloses(t *testing.T) {
	shown := make(chan []byte, 2)
	unanswered := randomBytes(readAheadThreshold)
	handler := func() *echoHandler {
		return &echoHandler{
			onAhead: func(_ *Conn, frame []byte) { shown <- frame },
			onFrame: func(c *Conn, frame []byte) {
				if !bytes.Equal(frame, unanswered) {
					c.Reply(framed(frame))
				}
			},
		}
	}
	runOverPlaintextAndTLS(t, handler, func(t *testing.T, s *testServer, dial func() io.ReadWriteCloser) {
		t.Helper()
		body := randomBytes(1 << 20)
		gone := dial()
		send(t, gone, append(framed(unanswered), framed(body)...))
		kept := <-shown
		send(t, gone, framed(randomBytes(10)))
		_ = gone.Close()
		s.wantEstablished(t, 0)
		if len(shown) != 0 {
			t.Error("more was shown than the next frame, once")
		}
		for range 4 {
			roundTrip(t, dial(), randomBytes(len(body)))
		}
		if !bytes.Equal(kept, body) {
			t.Error("it is not what was sent")
		}
	})
}

func TestCreditForLargeFramesIsBoundedAndReleased(t *testing.T) {
	s := startServer(t, &echoHandler{}, Listener{Protocol: Plaintext})
	claim := append(binary.BigEndian.AppendUint32(nil, maxFrameCredit-sizePrefixLen), randomBytes(creditThreshold)...)
	var conns []io.WriteCloser
	for range 3 * maxTotalCredit / maxFrameCredit {
		conn := s.dial(t)
		send(t, conn, claim)
		conns = append(conns, conn)
	}
	testenv.Eventually(t, "all to be read", func() bool { return s.counts().BytesIn == uint64(len(conns)*len(claim)) })
	for _, conn := range conns {
		send(t, conn, []byte("more"))
	}
	testenv.Eventually(t, "all credit to be given", func() bool { return s.credit.Load() == maxTotalCredit })
	roundTrip(t, s.dial(t), randomBytes(2<<20)) // without
	for _, conn := range conns {
		_ = conn.Close()
	}
	testenv.Eventually(t, "all credit to come back", func() bool { return s.credit.Load() == 0 })
}

func TestFramesOfAllSizesArriveWholeAndInOrder(t *testing.T) {
	sizes := []int{1, 100, largeFrameSize - sizePrefixLen - 1, largeFrameSize - sizePrefixLen, largeFrameSize, 200_000, 1 << 20, 3 << 20}
	handler := func() *echoHandler {
		return &echoHandler{onFrame: func(c *Conn, frame []byte) {
			answer := framed(frame)
			if len(frame)%3 == 0 {
				c.Reply(answer)
				return
			}
			time.AfterFunc(time.Duration(len(frame)%1000)*time.Microsecond, func() { c.Reply(answer) })
		}}
	}
	runOverPlaintextAndTLS(t, handler, func(t *testing.T, s *testServer, dial func() io.ReadWriteCloser) {
		t.Helper()
		random := rand.New(rand.NewPCG(1, 2))
		var stream []byte
		var bodies [][]byte
		for n := range 25 {
			size := sizes[random.IntN(len(sizes))]
			if n == 20 {
				size = maxFrameCredit // together with its prefix, this frame is too large to get credit
			}
			bodies = append(bodies, randomBytes(size))
			stream = append(stream, framed(bodies[n])...)
		}
		conn := dial()
		go func() {
			for len(stream) > 0 {
				n := min(1+random.IntN(300_000), len(stream))
				if random.IntN(10) == 0 {
					n = min(3, len(stream))
				}
				if _, err := conn.Write(stream[:n]); err != nil {
					return
				}
				stream = stream[n:]
			}
		}()
		for _, body := range bodies {
			wantFrame(t, conn, body)
		}
		testenv.Eventually(t, "all credit to come back", func() bool { return s.credit.Load() == 0 })
	})
}
