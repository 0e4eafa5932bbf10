package network

import (
	"bytes"
	"io"
	"sync/atomic"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// The test clears the response buffer as soon as the connection gives it back. So an intact response shows that the
// buffer was not given back too early.
func TestBorrowedBufferIsReturnedAfterItIsWritten(t *testing.T) {
	keys := newPKI(t)
	for _, l := range []Listener{{Protocol: Plaintext}, keys.tlsListener()} {
		for _, size := range []int{1 << 10, 8 << 20} {
			t.Run(l.Protocol.String(), func(t *testing.T) {
				var buffersReturned atomic.Int64
				want := bytes.Repeat([]byte("lent"), size/4)
				s := startServer(t, &echoHandler{onFrame: func(c *Conn, _ []byte) {
					response := framed(want)
					c.ReplyFrom(response, func() {
						clear(response)
						buffersReturned.Add(1)
					})
				}}, l)
				var conn io.ReadWriter
				if l.Protocol == Plaintext {
					conn = s.dial(t)
				} else {
					conn = s.dialTLS(t, keys.clientConfig())
				}
				for range 3 {
					send(t, conn, framed([]byte("more")))
					wantFrame(t, conn, want)
				}
				testenv.Eventually(t, "all memory is back", func() bool { return buffersReturned.Load() == 3 })
			})
		}
	}
}
