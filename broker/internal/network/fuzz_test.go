package network

import (
	"bytes"
	"encoding/binary"
	"net"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// FuzzConnection sends a stream in two pieces to a plaintext and to a TLS listener. For any input, the connection must
// close with a known reason once the client disconnects, the handler must get the frames that splitFrames finds, and
// the server must keep running.
func FuzzConnection(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x03abc\x00\x00\x00\x01x"), uint16(5))
	f.Add([]byte("\x00\x00\x00\x00"), uint16(1))
	f.Add([]byte("\x16\x03\x01\x00\x05\x01\x00\x00\x01\x00"), uint16(3))
	f.Add([]byte("\xff\xff\xff\xff"), uint16(2))
	frames := make(chan []byte, 1024)
	closed := make(chan Reason, 2)
	handler := &fuzzHandler{frames: frames, closed: closed}
	keys := newPKI(f)
	s := New(Options{Handler: handler})
	const limit = 1000
	plainAddr, err := s.Listen(Listener{Host: "127.0.0.1", MaxFrame: limit, Threads: 1})
	if err != nil {
		f.Fatal(err)
	}
	tlsListener := keys.tlsListener()
	tlsListener.Host, tlsListener.Threads = "127.0.0.1", 1
	tlsAddr, err := s.Listen(tlsListener)
	if err != nil {
		f.Fatal(err)
	}
	s.Start()
	f.Cleanup(func() { _ = s.Shutdown(f.Context()) })
	f.Fuzz(func(t *testing.T, stream []byte, cut uint16) {
		if len(stream) > 4096 {
			return
		}
		cutAt := min(int(cut), len(stream))
		sendStream := func(addr string) {
			t.Helper()
			conn, err := net.Dial("tcp", addr)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = conn.Write(stream[:cutAt])
			_, _ = conn.Write(stream[cutAt:])
			_ = conn.(*net.TCPConn).CloseWrite()
			_ = conn.SetReadDeadline(time.Now().Add(testTimeout))
			for {
				if _, err := conn.Read(make([]byte, 4096)); err != nil {
					if isTimeout(err) {
						t.Fatal("the server does not end the connection")
					}
					break
				}
			}
			_ = conn.Close()
		}
		sendStream(plainAddr.String())
		reason := <-closed
		want, valid := splitFrames(stream, limit)
		for len(frames) > 0 {
			got := <-frames
			if len(want) == 0 || !bytes.Equal(got, want[0]) {
				t.Fatalf("handed over %q, want %q", got, want)
			}
			want = want[1:]
		}
		if reason == ReasonNone || reason.String() == "unknown" {
			t.Errorf("closed for %v", reason)
		}
		// All frames of a valid stream must reach the handler. An invalid stream may be closed before that.
		if valid && len(want) > 0 && reason == ReasonClientClosed {
			t.Errorf("%d frames were not handed over", len(want))
		}
		sendStream(tlsAddr.String())
		testenv.Eventually(t, "the TLS connection to end", func() bool { return s.Counts()[1].Established == 0 })
	})
}

// splitFrames is a simple reference parser that returns the complete frames of a stream. It stops at the first invalid
// frame size, and then returns false.
func splitFrames(stream []byte, limit int) (frames [][]byte, valid bool) {
	for len(stream) >= sizePrefixLen {
		size := int(int32(binary.BigEndian.Uint32(stream)))
		if size <= 0 || size > limit {
			return frames, false
		}
		if len(stream) < sizePrefixLen+size {
			break
		}
		frames = append(frames, stream[sizePrefixLen:sizePrefixLen+size])
		stream = stream[sizePrefixLen+size:]
	}
	return frames, true
}

type fuzzHandler struct {
	echoHandler
	frames chan []byte
	closed chan Reason
}

func (*fuzzHandler) Ahead(*Conn, []byte) {}

func (h *fuzzHandler) Frame(c *Conn, frame []byte) {
	if len(h.frames) < cap(h.frames) {
		h.frames <- append([]byte(nil), frame...)
	}
	c.Reply(framed(frame))
}

func (h *fuzzHandler) Closed(c *Conn, reason Reason) {
	if c.Listener().Protocol == Plaintext {
		h.closed <- reason
	}
}

func TestRecordSizesAreBoundedByTheProtocol(t *testing.T) {
	f := func(b []byte, size int, whole bool) {
		t.Helper()
		if gotSize, gotWhole := recordSize(b); gotSize != size || gotWhole != whole {
			t.Errorf("recordSize(%x) = %d, %t, want %d, %t", b, gotSize, gotWhole, size, whole)
		}
	}
	f([]byte{23, 3, 3, 0}, 0, false)
	f([]byte{23, 3, 3, 0, 2, 1}, 7, false)
	f([]byte{23, 3, 3, 0, 2, 1, 2, 3}, 7, true)
	f([]byte{23, 3, 3, 0x48, 0x00}, recordHeaderSize+maxRecordSize, false)
	f([]byte{23, 3, 3, 0x48, 0x01}, recordHeaderSize, true)
}
