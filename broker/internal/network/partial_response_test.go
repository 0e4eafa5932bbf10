package network

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// filledPipe returns the read end of a pipe that contains b.
func filledPipe(t *testing.T, b []byte) (readFD int) {
	t.Helper()
	var fds [2]int
	if err := unix.Pipe2(fds[:], unix.O_NONBLOCK|unix.O_CLOEXEC); err != nil {
		t.Error(err)
		return -1
	}
	defer unix.Close(fds[1])
	if _, err := unix.FcntlInt(uintptr(fds[1]), unix.F_SETPIPE_SZ, 1<<20); err != nil {
		t.Error(err)
	}
	if n, err := unix.Write(fds[1], b); n != len(b) {
		t.Errorf("wrote %d bytes of %d into a pipe: %v", n, len(b), err)
	}
	return fds[0]
}

// replyInRandomParts sends want as a response in parts of random sizes. Without TLS, it splices some of them from
// pipes.
func replyInRandomParts(t *testing.T, c *Conn, want []byte, random *rand.Rand) {
	t.Helper()
	frame := framed(make([]byte, len(want)))
	c.ReplyInParts(frame, func() { clear(frame) })
	const prefix = 4
	for supplied := prefix; supplied < len(frame); {
		maxSize := random.IntN(400_000) + 1 // a random maximum makes small parts more frequent
		n := min(1+random.IntN(maxSize), len(frame)-supplied)
		part := want[supplied-prefix : supplied-prefix+n]
		if !c.Listener().Protocol.TLS() && random.IntN(2) == 0 && supplied+n < len(frame) {
			c.ReplyMore(supplied)
			pipe := filledPipe(t, part)
			sent := c.ReplySplice(pipe, n, time.Now().Add(testTimeout))
			if sent < n {
				t.Errorf("%d bytes of %d left the pipe", sent, n)
			}
			_ = unix.Close(pipe)
		} else {
			copy(frame[supplied:], part)
		}
		supplied += n
		c.ReplyMore(supplied)
		if random.IntN(10) == 0 {
			<-time.After(time.Duration(random.IntN(2000)) * time.Microsecond)
		}
	}
}

// Each response in parts arrives intact, and the connection then serves the next request, however slowly the parts are
// supplied and read.
func TestAResponseInPartsArrivesWholeAndBeforeTheNext(t *testing.T) {
	responseFor := func(request []byte) []byte { return bytes.Repeat(request, 1+3_000_000/len(request)/len(request)) }
	newHandler := func() *echoHandler {
		return &echoHandler{onFrame: func(c *Conn, frame []byte) {
			want, seed := responseFor(frame), uint64(len(frame))
			go replyInRandomParts(t, c, want, rand.New(rand.NewPCG(seed, seed)))
		}}
	}
	runOverPlaintextAndTLS(t, newHandler, func(t *testing.T, s *testServer, dial func() io.ReadWriteCloser) {
		t.Helper()
		conn := dial()
		for n := 1; n <= 12; n++ {
			request := randomBytes(n * 8)
			send(t, conn, framed(request))
			if n%3 == 0 {
				<-time.After(20 * time.Millisecond) // so that the response fills the socket buffers
			}
			wantFrame(t, conn, responseFor(request))
		}
		testenv.Eventually(t, "nothing is unsent", func() bool { return s.Unsent() == 0 })
	})
}

// ReplySplice returns at its deadline if the client does not read. The rest of the pipe's data is then sent in the
// usual way.
func TestReplySpliceWaitsForASlowClientOnlyUntilItsDeadline(t *testing.T) {
	want := randomBytes(16 << 20)
	sent, allWritten := make(chan int, 1), make(chan struct{})
	s := startServer(t, &echoHandler{onFrame: func(c *Conn, _ []byte) {
		frame := framed(make([]byte, len(want)))
		c.ReplyInParts(frame, func() { close(allWritten) })
		c.ReplyMore(4)
		go func() {
			offset := 0
			for deadline := time.Now().Add(200 * time.Millisecond); ; {
				n := min(1<<20, len(want)-1-offset)
				pipe := filledPipe(t, want[offset:offset+n])
				spliced := c.ReplySplice(pipe, n, deadline)
				_ = unix.Close(pipe)
				offset += spliced
				if spliced < n {
					break
				}
			}
			sent <- offset
			copy(frame[4+offset:], want[offset:])
			c.ReplyMore(len(frame))
		}()
	}}, Listener{Protocol: Plaintext})
	conn := s.dial(t)
	begun := time.Now()
	send(t, conn, framed([]byte("more")))
	if n := <-sent; n >= len(want)-1 {
		t.Fatalf("%d bytes left for a client that does not read", n)
	}
	if took := time.Since(begun); took < 200*time.Millisecond {
		t.Errorf("the pipe waited %v, want at least 200ms", took)
	}
	wantFrame(t, conn, want)
	<-allWritten
}

// ReplySplice does not wait for its deadline once the client has disconnected.
func TestReplySpliceReturnsWhenTheClientDisconnects(t *testing.T) {
	for name, disconnect := range map[string]func(*Conn, *net.TCPConn){
		"reset":               func(_ *Conn, conn *net.TCPConn) { reset(conn) },
		"closed":              func(_ *Conn, conn *net.TCPConn) { _ = conn.Close() },
		"ended by the broker": func(c *Conn, _ *net.TCPConn) { c.Close(ReasonEngineUnavailable) },
	} {
		t.Run(name, func(t *testing.T) {
			serverConn, done := make(chan *Conn, 1), make(chan struct{})
			s := startServer(t, &echoHandler{onFrame: func(c *Conn, _ []byte) {
				frame := framed(make([]byte, 64<<20))
				c.ReplyInParts(frame, func() { t.Error("all has left") })
				c.ReplyMore(4)
				go func() {
					defer close(done)
					serverConn <- c
					for {
						pipe := filledPipe(t, make([]byte, 1<<20))
						spliced := c.ReplySplice(pipe, 1<<20, time.Now().Add(testTimeout))
						_ = unix.Close(pipe)
						if spliced < 1<<20 {
							break
						}
					}
					c.ReplyMore(len(frame))
				}()
			}}, Listener{Protocol: Plaintext})
			conn := s.dial(t)
			send(t, conn, framed([]byte("more")))
			c := <-serverConn
			testenv.Eventually(t, "some of the answer has left", func() bool { return c.BytesOut() > 0 })
			disconnect(c, conn)
			select {
			case <-done:
			case <-time.After(testTimeout / 2):
				t.Fatal("the pipe still waits for its client")
			}
			testenv.Eventually(t, "nothing is unsent", func() bool { return s.Unsent() == 0 })
		})
	}
}
