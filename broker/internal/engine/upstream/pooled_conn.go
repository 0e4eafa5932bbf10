package upstream

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/broker/internal/wire"
)

// pooledConn is the [link.Conn] of an upstream cluster. It dials when it gets its first request. Each request has a
// goroutine until its response is delivered, so an idle connection has none.
type pooledConn struct {
	cluster *Cluster
	view    *clusterView // the cluster's view when the connection was opened

	// The wire field is the network connection, or nil until the first request has dialled it. Only the goroutines of
	// the requests in flight use it: a pipelined request may write to it while the previous one reads.
	wire *wireConn

	// muted is set if the last response had a throttle time, during which Kafka reads nothing from the connection. It
	// is set before that response is delivered.
	muted atomic.Bool

	mu            sync.Mutex
	newestRequest *pendingRequest // the newest request, until its response is delivered
	ctx           context.Context // created with the first request, cancelled when the connection closes
	cancel        context.CancelFunc
	// a copy of the wire field that is guarded by mu, so that closeWithError can close the connection from any
	// goroutine
	wireToClose      *wireConn
	closed           bool
	closeErr         error // the error that requests get once closed is set
	runningCallbacks int
	onIdle           func()
}

var (
	_ link.Conn      = (*pooledConn)(nil)
	_ link.Pipeliner = (*pooledConn)(nil)
)

// pendingRequest is a request that is being sent or is waiting for its response.
type pendingRequest struct {
	encoded encodedRequest // the request in wire format, in a buffer from Cluster.requestBuffers
	req     kmsg.Request
	timeout time.Duration
	caller  link.Caller

	callback func(kmsg.Response, error) // set to nil by the goroutine that will call it; guarded by pooledConn.mu
	// The sent flag is set once the whole request is written. Until then the caller's memory is in use, so only the
	// request's own goroutine may call callback. It is guarded by pooledConn.mu.
	sent bool
	// The wait group "writing" is done once the attempt to write the request has ended, and "running" once the
	// request's goroutine has ended. The next pipelined request waits for "writing" before it writes, and for "running"
	// before it reads.
	writing, running sync.WaitGroup
}

// errNothingInFlight means that a request cannot be pipelined, because the previous one has completed or was not sent.
var errNothingInFlight = errors.New("no request is in flight")

// Send sends req on an idle connection, without pipelining. If the request cannot be started, callback gets the error.
func (c *pooledConn) Send(caller link.Caller, req kmsg.Request, callback func(kmsg.Response, error)) {
	const pipelined = false
	request := &pendingRequest{caller: caller, req: req, callback: callback}
	if err := c.startRequest(request, pipelined); err != nil {
		go callback(nil, err)
	}
}

// SendPipelined sends req behind the request in flight. If it returns false, req was not sent and callback is not
// called.
func (c *pooledConn) SendPipelined(caller link.Caller, req kmsg.Request, callback func(kmsg.Response, error)) bool {
	const pipelined = true
	request := &pendingRequest{caller: caller, req: req, callback: callback}
	return c.startRequest(request, pipelined) == nil
}

// startRequest encodes a request and starts the goroutine that sends it. It fails if the connection is closed or too
// many bytes are pending. With the pipelined flag, another request must be in flight. Without the flag, the connection
// must be idle.
func (c *pooledConn) startRequest(request *pendingRequest, pipelined bool) (err error) {
	cluster := c.cluster
	request.encoded, err = encodeRequest(&cluster.requestBuffers, request.caller.ClientID, request.req)
	if err != nil {
		return err
	}
	request.timeout = requestTimeout(request.req)
	pendingBytes := cluster.pendingBytes.Add(int64(request.encoded.size))
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closed:
		err = c.closeErr
	case pipelined && c.newestRequest == nil:
		err = errNothingInFlight
	case !pipelined && c.newestRequest != nil:
		err = link.ErrBusy
	case pendingBytes > MaxPendingBytes, pipelined && pendingBytes > maxPipelinedBytes:
		err = fmt.Errorf("%w: %d MB of requests are waiting for it", link.ErrUnavailable, MaxPendingBytes>>20)
	}
	if err != nil {
		cluster.pendingBytes.Add(-int64(request.encoded.size))
		cluster.requestBuffers.Put(request.encoded.buf)
		return err
	}
	if c.ctx == nil {
		c.ctx, c.cancel = context.WithCancel(cluster.ctx)
	}
	previous := c.newestRequest
	c.newestRequest = request
	request.writing.Add(1)
	request.running.Go(func() { c.runRequest(request, previous) })
	return nil
}

// runRequest sends a request, reads its response and delivers it. previous is the request that it is pipelined behind,
// or nil.
func (c *pooledConn) runRequest(request, previous *pendingRequest) {
	cluster := c.cluster
	correlationID, err := c.transmit(request, previous)
	cluster.requestBuffers.Put(request.encoded.buf)
	c.mu.Lock()
	request.sent = err == nil
	c.mu.Unlock()
	request.writing.Done()
	if previous != nil {
		previous.running.Wait() // wait even after a write error, because the previous response may still be readable
	}
	var (
		resp    kmsg.Response
		release func()
	)
	if err == nil {
		resp, release, err = c.receive(request, correlationID)
	}
	cluster.pendingBytes.Add(-int64(request.encoded.size))
	if err != nil {
		c.fail(request, err)
		return
	}
	c.muted.Store(isThrottled(resp))
	c.deliver(request, resp, nil)
	if release != nil {
		release()
	}
}

// isThrottled reports whether a response has a throttle time.
func isThrottled(resp kmsg.Response) bool {
	t, ok := resp.(kmsg.ThrottleResponse)
	if !ok {
		return false
	}
	throttleMillis, _ := t.Throttle()
	return throttleMillis > 0
}

// receive reads and decodes the response to a request, or streams it to the request's relay. If release is not nil, the
// response uses a pooled buffer, and the caller must call release once the response is no longer needed.
func (c *pooledConn) receive(
	request *pendingRequest, correlationID int32,
) (resp kmsg.Response, release func(), err error) {
	defer c.cluster.panics.Catch(&err)
	var pool *wire.Buffers
	expectedSize := 0
	if fetch, ok := request.req.(*kmsg.FetchRequest); ok {
		expectedSize = int(min(max(fetch.MaxBytes, 0), link.MaxFetchBytes))
		if request.caller.BorrowsRecords {
			pool = &c.cluster.responseBuffers
		}
	}
	err = c.wire.conn.SetReadDeadline(time.Now().Add(request.timeout))
	if err != nil {
		return nil, nil, err
	}
	incoming, err := c.wire.beginResponse(pool, expectedSize)
	if err != nil {
		return nil, nil, err
	}
	streamed, err := c.streamFetch(request, correlationID, incoming)
	if streamed != nil || err != nil {
		return streamed, nil, err
	}
	body, err := incoming.readAll()
	if err != nil {
		return nil, nil, err
	}
	if pool != nil {
		release = func() { pool.Put(incoming.frame) }
	}
	resp = request.req.ResponseKind()
	return resp, release, link.DecodeResponse(body, correlationID, resp)
}

// transmit writes a request and returns its correlation ID. It first connects or re-authenticates if necessary. A
// pipelined request waits until the previous one is written. Kafka does not read from a connection while it handles a
// request or throttles the client, so in those cases the write timeouts are extended.
func (c *pooledConn) transmit(request, previous *pendingRequest) (_ int32, err error) {
	defer c.cluster.panics.Catch(&err)
	var allowedStall time.Duration // how long a healthy Kafka broker may leave the connection unread
	switch {
	case previous != nil:
		previous.writing.Wait()
		if !previous.sent {
			return 0, errNothingInFlight
		}
		allowedStall = previous.timeout
	case c.wire == nil:
		if err := c.connect(); err != nil {
			return 0, err
		}
	case c.muted.Load():
		allowedStall = request.timeout
	}
	netConn := c.wire
	if netConn.needsReauthentication() {
		if previous != nil {
			previous.running.Wait() // the SASL exchange reads from the connection too
		}
		if err := netConn.conn.SetDeadline(time.Now().Add(request.timeout)); err != nil {
			return 0, err
		}
		if err := c.cluster.authenticate(c.ctx, netConn); err != nil {
			return 0, err
		}
	}
	netConn.setUserTimeout(tcpUserTimeout + allowedStall)
	if err := netConn.conn.SetWriteDeadline(time.Now().Add(request.timeout + allowedStall)); err != nil {
		return 0, err
	}
	netConn.correlationID++
	link.SetCorrelationID(request.encoded.buf, netConn.correlationID)
	return netConn.correlationID, netConn.write(&request.encoded)
}

// connect dials the upstream node. It fails if the pooledConn was closed in the meantime.
func (c *pooledConn) connect() error {
	wc, err := c.cluster.connect(c.ctx, c.view.address)
	if err != nil {
		return err
	}
	c.mu.Lock()
	closed := c.closed
	c.wire, c.wireToClose = wc, wc
	c.mu.Unlock()
	if closed {
		_ = wc.conn.Close()
		return link.ErrClosed
	}
	return nil
}

// fail closes the connection after an error, because later responses could not be matched to their requests, and
// delivers the error. If the connection was still open, it also requests a refresh, so that the watcher checks whether
// the node is up.
func (c *pooledConn) fail(request *pendingRequest, err error) {
	c.mu.Lock()
	wasOpen := !c.closed
	c.mu.Unlock()
	c.closeWithError(fmt.Errorf("%w: %w", link.ErrUnavailable, err))
	c.mu.Lock()
	err = c.closeErr // the error that first closed the connection, which may be an earlier one
	c.mu.Unlock()
	if request.sent {
		err = link.MarkUnanswered(err)
	}
	c.deliver(request, nil, err)
	if wasOpen {
		c.cluster.RequestRefresh()
	}
}

// deliver calls a request's callback, unless closeWithError has already arranged to call it. If no other callback is
// running afterwards, deliver runs the function that was passed to WhenIdle, if any.
func (c *pooledConn) deliver(request *pendingRequest, resp kmsg.Response, err error) {
	c.mu.Lock()
	callback := request.callback
	request.callback = nil
	if c.newestRequest == request {
		c.newestRequest = nil
	}
	c.runningCallbacks++
	c.mu.Unlock()
	if callback != nil {
		callback(resp, err)
	}
	c.mu.Lock()
	c.runningCallbacks--
	var onIdle func()
	if c.runningCallbacks == 0 {
		onIdle, c.onIdle = c.onIdle, nil
	}
	c.mu.Unlock()
	if onIdle != nil {
		onIdle()
	}
}

// WhenIdle calls f now, unless a response callback is running. In that case deliver calls f after the last callback.
func (c *pooledConn) WhenIdle(f func()) {
	c.mu.Lock()
	if c.runningCallbacks > 0 {
		c.onIdle = f
		c.mu.Unlock()
		return
	}
	c.mu.Unlock()
	f()
}

// Alive reports whether the connection is open and the node has stayed reachable since it was opened. A connection from
// before an outage or a change of address may be half-open.
func (c *pooledConn) Alive() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.closed && c.cluster.view.Load() == c.view
}

// ShouldDiscard reports whether Kafka has muted the connection, which would delay the next client's request.
func (c *pooledConn) ShouldDiscard() bool { return c.muted.Load() }

func (c *pooledConn) Disconnect() { c.closeWithError(link.ErrClosed) }

// closeWithError closes the connection. A second call does nothing. If the newest request was sent completely, its
// callback gets err on a new goroutine. Any other request fails in its own goroutine.
func (c *pooledConn) closeWithError(err error) {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return
	}
	c.closed, c.closeErr = true, err
	var callback func(kmsg.Response, error)
	if request := c.newestRequest; request != nil && request.sent {
		callback, request.callback = request.callback, nil
	}
	wc := c.wireToClose
	if c.cancel != nil {
		c.cancel()
	}
	c.mu.Unlock()
	if wc != nil {
		_ = wc.conn.Close()
	}
	if callback != nil {
		go callback(nil, link.MarkUnanswered(err))
	}
	c.cluster.removeConn(c)
}

// requestTimeout returns how long to wait for a response: the time for which the request lets the upstream node wait,
// capped at 10 minutes, plus a margin of 30 seconds.
func requestTimeout(req kmsg.Request) time.Duration {
	const (
		margin  = 30 * time.Second
		maxWait = 10 * time.Minute
		// SyncGroup has no timeout field, but waits for the group leader, which may take as long as the rebalance
		syncGroupWait = 5 * time.Minute
	)
	var wait time.Duration
	switch r := req.(type) {
	case *kmsg.FetchRequest:
		wait = time.Duration(r.MaxWaitMillis) * time.Millisecond
	case *kmsg.ShareFetchRequest:
		wait = time.Duration(r.MaxWaitMillis) * time.Millisecond
	case *kmsg.JoinGroupRequest:
		wait = time.Duration(max(r.RebalanceTimeoutMillis, r.SessionTimeoutMillis)) * time.Millisecond
	case *kmsg.SyncGroupRequest:
		wait = syncGroupWait
	case kmsg.TimeoutRequest:
		wait = time.Duration(r.Timeout()) * time.Millisecond
	}
	return margin + min(max(wait, 0), maxWait)
}
