package clients

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// relay forwards TCP connections to a broker. A test can cut one of them, or stop the relay and start it again.
type relay struct {
	address string
	target  string
	stop    context.CancelFunc     // closes the listener and all connections
	cutAt   atomic.Pointer[[]byte] // the next connection that sends these bytes is cut
	cuts    atomic.Int64
}

func startRelay(t *testing.T, target string) *relay {
	t.Helper()
	r := &relay{address: "127.0.0.1:" + itoa(kit.FreePort()), target: target}
	r.start(t)
	t.Cleanup(func() { r.stop() })
	return r
}

func (r *relay) start(t *testing.T) {
	t.Helper()
	listener, err := net.Listen("tcp", r.address)
	must(t, err)
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	r.stop = stop
	context.AfterFunc(ctx, func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			context.AfterFunc(ctx, func() { conn.Close() })
			go r.serve(conn)
		}
	}()
}

// cut drops the next data that contains text, and returns when its connection ends.
func (r *relay) cut(t *testing.T, text string) {
	t.Helper()
	before := r.cuts.Load()
	r.cutAt.Store(new([]byte(text)))
	kit.Eventually(t, "a connection is cut", func() bool { return r.cuts.Load() > before })
}

// stallBeforeCut is how long a connection forwards nothing before it is cut, so that further requests queue up.
const stallBeforeCut = 200 * time.Millisecond

func (r *relay) serve(conn net.Conn) {
	defer conn.Close()
	upstream, err := net.Dial("tcp", r.target)
	if err != nil {
		return
	}
	defer upstream.Close()
	go func() {
		_, _ = io.Copy(conn, upstream)
		conn.Close()
	}()
	buf := make([]byte, 64<<10)
	for {
		n, err := conn.Read(buf)
		if err != nil {
			return
		}
		marker := r.cutAt.Load()
		hasMarker := marker != nil && bytes.Contains(buf[:n], *marker)
		if hasMarker && r.cutAt.CompareAndSwap(marker, nil) {
			<-time.After(stallBeforeCut)
			r.cuts.Add(1)
			return
		}
		if _, err := upstream.Write(buf[:n]); err != nil {
			return
		}
	}
}
