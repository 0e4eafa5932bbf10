package engine

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/broker/internal/network"
)

const (
	// largeResponseSize is the response size from which a connection is closed instead of pooled. kfake keeps its
	// largest write buffer for the life of a connection, which then costs more than a new connection.
	largeResponseSize = 64 << 10
	// maxPooledFrame is the size of the largest request buffer that is returned to the pool.
	maxPooledFrame = 64 << 10
)

// errClosedByKfake is the error of a request whose connection kfake has closed, as it does for requests that it cannot
// handle.
var errClosedByKfake = errors.New("the engine closed the connection")

// memConn is an in-process connection to kfake. The engine uses it as a [link.Conn], and kfake as a [net.Conn]. kfake
// reads the request that Send has encoded, and writes the whole response with one call to Write, which decodes it and
// runs the callback. A memConn therefore needs no goroutine of its own.
type memConn struct {
	frames *sync.Pool

	mu                 sync.Mutex
	readable           sync.Cond // uses mu; wakes Read when a request is queued or the connection is closed
	frame              *[]byte   // the request that kfake is reading, in a buffer from the frames pool
	unread             []byte    // the part of frame that kfake has not read yet
	remote             netip.AddrPort
	resp               kmsg.Response
	callback           func(kmsg.Response, error) // set while a request is in flight
	correlationID      int32
	sawLargeResponse   bool
	closed             bool
	closeAfterResponse bool
	inCallback         bool   // set while Write runs the callback of a response
	onIdle             func() // the function from WhenIdle, which Write runs after the callback has returned
	onClosed           func()
}

var (
	_ link.Conn = (*memConn)(nil)
	_ net.Conn  = (*memConn)(nil)
)

// newMemConn returns a connection that takes its request buffers from the frames pool, and calls onClosed once it is
// closed.
func newMemConn(frames *sync.Pool, onClosed func()) *memConn {
	c := &memConn{frames: frames, onClosed: onClosed}
	c.readable.L = &c.mu
	return c
}

// Send encodes req and wakes the Read call in which kfake is waiting. Write later passes the response to callback. If
// the connection is closing or has a request in flight, or req cannot be encoded, callback gets an error instead.
func (c *memConn) Send(caller link.Caller, req kmsg.Request, callback func(kmsg.Response, error)) {
	frame, _ := c.frames.Get().(*[]byte)
	c.mu.Lock()
	var err error
	switch {
	case c.closed || c.closeAfterResponse:
		err = link.ErrClosed
	case c.callback != nil:
		err = link.ErrBusy
	default:
		c.correlationID++
		*frame, err = link.AppendRequest((*frame)[:0], c.correlationID, caller.ClientID, req)
	}
	if err != nil {
		c.mu.Unlock()
		c.frames.Put(frame)
		go callback(nil, err)
		return
	}
	c.frame, c.unread = frame, *frame
	c.remote = caller.Addr
	c.resp = req.ResponseKind()
	c.callback = callback
	c.readable.Signal()
	c.mu.Unlock()
}

func (c *memConn) Alive() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.closed && !c.closeAfterResponse
}

// ShouldDiscard reports whether the connection has carried a large response, whose buffer kfake would keep.
func (c *memConn) ShouldDiscard() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sawLargeResponse
}

// Disconnect closes the connection. If a Produce, an EndTxn or a request with an exclusive [apiRule] is in flight, it
// closes only after the response. kfake may process the request anyway, and the engine needs the response to record
// that, or to start the next exclusive request. kfake never makes these requests wait, so the response comes soon.
func (c *memConn) Disconnect() {
	c.mu.Lock()
	mustComplete := false
	switch c.resp.(type) {
	case *kmsg.ProduceResponse, *kmsg.EndTxnResponse,
		*kmsg.AlterConfigsResponse, *kmsg.IncrementalAlterConfigsResponse, *kmsg.DeleteTopicsResponse:
		mustComplete = true
	}
	c.closeAfterResponse = c.closeAfterResponse || mustComplete
	c.mu.Unlock()
	if !mustComplete {
		c.closeWithError(link.ErrClosed)
	}
}

// closeWithError closes the connection. A second call does nothing. A request in flight gets err on a new goroutine.
func (c *memConn) closeWithError(err error) {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return
	}
	c.closed = true
	callback := c.callback
	c.callback, c.resp, c.frame, c.unread = nil, nil, nil, nil
	c.readable.Broadcast()
	c.mu.Unlock()
	if callback != nil {
		go callback(nil, err)
	}
	c.onClosed()
}

// Read is called by kfake. It blocks until there is a request, and returns its bytes.
func (c *memConn) Read(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.unread) == 0 && !c.closed {
		c.readable.Wait()
	}
	if c.closed {
		return 0, io.EOF
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	if len(c.unread) == 0 {
		if cap(*c.frame) <= maxPooledFrame {
			c.frames.Put(c.frame)
		}
		c.frame, c.unread = nil, nil
	}
	return n, nil
}

// Write is called by kfake with one whole response. It decodes a copy, because kfake reuses p, and runs the callback.
func (c *memConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return 0, net.ErrClosed
	}
	callback, resp, correlationID := c.callback, c.resp, c.correlationID
	c.callback, c.resp = nil, nil
	c.sawLargeResponse = c.sawLargeResponse || len(p) >= largeResponseSize
	c.inCallback = true
	// Read the flag before the callback runs. The callback may send another request, and if Disconnect sets the flag
	// during that request, the connection must stay open until its response.
	closeAfterResponse := c.closeAfterResponse
	c.mu.Unlock()
	if callback == nil {
		return 0, net.ErrClosed
	}
	if err := readResponse(p, correlationID, resp); err != nil {
		callback(nil, err)
		return 0, net.ErrClosed
	}
	callback(resp, nil)
	c.mu.Lock()
	onIdle := c.onIdle
	c.inCallback, c.onIdle = false, nil
	c.mu.Unlock()
	if onIdle != nil {
		onIdle()
	}
	if closeAfterResponse {
		c.closeWithError(link.ErrClosed)
	}
	return len(p), nil
}

// WhenIdle calls f now, unless a response callback is running. In that case Write calls f after the callback.
func (c *memConn) WhenIdle(f func()) {
	c.mu.Lock()
	if c.inCallback {
		c.onIdle = f
		c.mu.Unlock()
		return
	}
	c.mu.Unlock()
	f()
}

// readResponse decodes p, a response that starts with its length prefix, into resp. resp keeps no reference to p.
func readResponse(p []byte, correlationID int32, resp kmsg.Response) error {
	const prefix = 4
	if len(p) < prefix {
		return fmt.Errorf("response for API key %d is truncated", resp.Key())
	}
	frame := append([]byte(nil), p[prefix:]...)
	return link.DecodeResponse(frame, correlationID, resp)
}

// Close is called by kfake when it drops the connection.
func (c *memConn) Close() error {
	c.closeWithError(errClosedByKfake)
	return nil
}

// RemoteAddr returns the address of the client that sent the latest request. kfake stores it as the host of a group
// member.
func (c *memConn) RemoteAddr() net.Addr {
	c.mu.Lock()
	defer c.mu.Unlock()
	return clientHost(c.remote.Addr())
}

// clientHost is a [net.Addr] that prints like a member's host in Kafka: a slash, followed by the address in Java's
// format.
type clientHost netip.Addr

// Network returns "tcp".
func (clientHost) Network() string { return "tcp" }

func (h clientHost) String() string {
	addr := netip.Addr(h).Unmap()
	if !addr.IsValid() { // a request that the broker sends on its own behalf has no client address
		return "/127.0.0.1"
	}
	return "/" + network.JavaAddr(addr)
}

// LocalAddr returns a placeholder.
func (*memConn) LocalAddr() net.Addr { return &net.TCPAddr{} }

// SetDeadline does nothing, because kfake sets no deadlines.
func (*memConn) SetDeadline(time.Time) error { return nil }

// SetReadDeadline does nothing.
func (*memConn) SetReadDeadline(time.Time) error { return nil }

// SetWriteDeadline does nothing.
func (*memConn) SetWriteDeadline(time.Time) error { return nil }

// memListener is the [net.Listener] from which kfake accepts memConns.
type memListener struct {
	addr  net.Addr
	conns chan net.Conn
	// ignoreClose keeps the listener open until forceClose, so that the controller stays reachable after its node is
	// removed.
	ignoreClose bool

	once sync.Once
	done chan struct{}
}

// newMemListener returns a listener that reports addr as its address. With ignoreClose, only forceClose closes it.
func newMemListener(addr net.Addr, ignoreClose bool) *memListener {
	const backlog = 64 // connections that may wait for Accept
	return &memListener{
		addr:        addr,
		conns:       make(chan net.Conn, backlog),
		ignoreClose: ignoreClose,
		done:        make(chan struct{}),
	}
}

func (l *memListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l *memListener) Close() error {
	if !l.ignoreClose {
		l.forceClose()
	}
	return nil
}

// forceClose closes the listener even if ignoreClose is set.
func (l *memListener) forceClose() { l.once.Do(func() { close(l.done) }) }

func (l *memListener) Addr() net.Addr { return l.addr }

// dial queues c for Accept.
func (l *memListener) dial(c net.Conn) error {
	select {
	case l.conns <- c:
		return nil
	case <-l.done:
		return link.ErrClosed
	}
}
