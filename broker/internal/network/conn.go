package network

import (
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/brokerlab/brokerlab/broker/internal/quota"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// phase is the stage of a connection's life cycle. Only the connection's loop reads and writes it.
type phase uint8

const (
	phaseHello     phase = iota // the loop is collecting the ClientHello
	phaseHandshake              // a goroutine runs the TLS handshake
	phaseOpen                   // the loop reads frames
	phaseClosed
)

// The values of Conn.runState, which coordinates the loop with the goroutine that completes a response.
const (
	// runIdle means that there is nothing to do until the socket has an event or a mute ends. Only the loop changes the
	// state away from runIdle.
	runIdle uint32 = iota
	// runBusy means that the loop is reading, or that a request awaits its response.
	runBusy
	// runPending is like runBusy, but more input may be waiting. So completing the response must post a task that
	// resumes reading.
	runPending
)

// Conn is one client connection. Its methods are safe for concurrent use. Before [Handler.Open], only the methods that
// describe the connection are meaningful.
//
// Plain fields belong to the connection's loop, unless a comment says otherwise. While a request awaits its response,
// mu guards frameSize and frameBuf. Unless the request has been moved to frameBuf, mu also guards the input
// (in and inOffset).
type Conn struct {
	loop          *loop
	local, remote netip.AddrPort
	cookie        uint64
	fd            int32
	tableSlot     int32
	generation    uint32
	index         int32

	runState    atomic.Uint32
	closeReason atomic.Uint32 // the Reason for closing; ReasonNone until that is decided
	phase       phase
	drained     bool // the socket has no more data to read, until epoll reports new input
	peerHungUp  bool // epoll reported one of hangUpEvents
	sawEOF      bool // a read reached the end of the stream
	opened      bool // Handler.Open was called
	// set when the connection closes, so that idleList.touch does not add it again; guarded by idleList.mu
	removedFromIdle bool
	authenticated   atomic.Bool

	frameCount     uint32  // number of frames passed to the handler
	halfCloseFrame uint32  // frameCount when the half-close timer was last started
	frameSize      int     // size of the request that awaits its response, with prefix; 0 if none
	inOffset       int     // offset of the first unconsumed byte of in
	in             *buffer // bytes read but not consumed; nil if none
	// holds the request that awaits its response, if that was moved out of the input buffer to allow reading ahead
	frameBuf      *buffer
	readingAhead  bool  // the next frame may be read before the current one is answered
	nextPreviewed bool  // the next frame is complete in the input, and was passed to Handler.Ahead
	credit        int64 // bytes of Server.credit reserved for the frame that is being read

	bytesIn, bytesOut atomic.Int64
	lastActive        atomic.Int64 // time of the last activity, on the server's clock
	older, newer      *Conn        // neighbours in the loop's idleList; guarded by idleList.mu
	identity          atomic.Pointer[Identity]
	tlsInfo           atomic.Pointer[TLSInfo]
	failure           atomic.Pointer[protocol.ConnectionFailure]
	session           *tlsSession // nil on a plaintext listener
	timestamps        timestamps
	quotaSlot         quota.Slot // the zero value if the server has no limits

	mu     sync.Mutex
	closed bool    // fd is closed, and its number may have been reused; guarded by mu
	out    *output // nil if there is nothing to send; guarded by mu
	state  any     // the handler's value from SetState; guarded by mu
}

// ID returns Kafka's connection ID. It consists of the local and the remote address and port, the loop's processor
// number, and the connection's index within that loop.
func (c *Conn) ID() string {
	return connectionID(c.local, c.remote, c.loop.processor, c.index)
}

// AppendID appends the connection's ID to dst.
func (c *Conn) AppendID(dst []byte) []byte {
	return appendConnectionID(dst, c.local, c.remote, c.loop.processor, c.index)
}

// Local returns the broker's address. An IPv4 address is unmapped, even on a dual-stack socket.
func (c *Conn) Local() netip.AddrPort { return c.local }

// Remote returns the client's address, in the same form as [Conn.Local].
func (c *Conn) Remote() netip.AddrPort { return c.remote }

// Listener returns the listener that accepted the connection.
func (c *Conn) Listener() *Listener { return &c.loop.listener.Listener }

// Since returns the time at which the connection was admitted.
func (c *Conn) Since() time.Time { return c.timestamps.since() }

// LastActive returns the time of the last activity: a socket event, or a write of a response.
func (c *Conn) LastActive() time.Time {
	return c.timestamps.wallTime(c.lastActive.Load())
}

// Cookie returns the socket's SO_COOKIE, by which other observers on the same kernel identify it. It is 0 if the kernel
// provided none.
func (c *Conn) Cookie() uint64 { return c.cookie }

// Slot returns the connection's position in the connection table, which is unrelated to its quota slot.
// [Server.Connections] iterates in this order, so a listing can be paged. A position is reused after a close.
func (c *Conn) Slot() int32 { return c.tableSlot }

// BytesIn returns the number of bytes read from the socket. With TLS it counts ciphertext.
func (c *Conn) BytesIn() int64 { return c.bytesIn.Load() }

// BytesOut returns the number of bytes written to the socket. With TLS it counts ciphertext.
func (c *Conn) BytesOut() int64 { return c.bytesOut.Load() }

// Identity returns the client's identity. It is never nil, and must not be modified.
func (c *Conn) Identity() *Identity { return c.identity.Load() }

// SetIdentity replaces the identity.
func (c *Conn) SetIdentity(identity *Identity) { c.identity.Store(identity) }

// TLS returns the details of the TLS handshake. It returns nil for a plaintext connection, and until the handshake has
// succeeded.
func (c *Conn) TLS() *TLSInfo { return c.tlsInfo.Load() }

// State returns the value that the handler stored with [Conn.SetState].
func (c *Conn) State() any {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state
}

// SetState stores a value for the handler.
func (c *Conn) SetState(state any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state = state
}

// SetAuthenticated sets whether the client of a SASL listener is authenticated. While it is not, its frames are limited
// to MaxAuthFrame. A call made before the response to a frame takes effect for the next frame.
func (c *Conn) SetAuthenticated(authenticated bool) {
	c.authenticated.Store(authenticated)
	if authenticated && c.loop.listener.Protocol.SASL() {
		c.timestamps.mark(&c.timestamps.authenticated, c.loop.server.clock.now())
	}
}

// Reply answers the current request with a complete response frame, including its size prefix. The connection takes
// ownership of frame. Reply does not wait for a slow client. The next request is passed to the handler once the whole
// response is written. Reply does nothing if no request awaits a response, for example because the connection has
// closed.
func (c *Conn) Reply(frame []byte) { c.respond(frame, len(frame), nil, ReasonNone) }

// ReplyFrom is like [Conn.Reply], but only borrows frame. It calls onSent once the whole frame is written, after which
// the caller may reuse it. onSent is not called if the connection closes first. It runs with the connection's lock
// held, so it must not reply or use the connection's state.
func (c *Conn) ReplyFrom(frame []byte, onSent func()) {
	c.respond(frame, len(frame), onSent, ReasonNone)
}

// NoReply completes the current request without a response, as for a Produce with acks=0.
func (c *Conn) NoReply() { c.respond(nil, 0, nil, ReasonNone) }

// ReplyThenClose sends the response after the given delay, and closes the connection for the given reason once the
// response is written. With a nil frame it only closes. No further request is passed to the handler.
func (c *Conn) ReplyThenClose(frame []byte, delay time.Duration, reason Reason) {
	if delay <= 0 {
		c.respond(frame, len(frame), nil, reason)
		return
	}
	time.AfterFunc(delay, func() { c.respond(frame, len(frame), nil, reason) })
}

// Close asks the connection's loop to close it. It may be called from any goroutine at any time. If there are several
// calls, the first reason wins.
func (c *Conn) Close(reason Reason) { c.closeWithError(reason, nil) }

// closeWithError is like Close, with an error for the log.
func (c *Conn) closeWithError(reason Reason, err error) {
	if c.closeReason.CompareAndSwap(uint32(ReasonNone), uint32(reason)) {
		c.loop.post(task{conn: c, kind: taskClose, err: err})
	}
}

// respond completes the current request and starts to send the response in frame. The ready parameter is the number of
// bytes at the start of frame that are filled in already. onSent, if not nil, is called once the whole frame is
// written. Unless closeAfter is ReasonNone, the connection is then closed with that reason. respond does nothing if no
// request awaits a response.
func (c *Conn) respond(frame []byte, ready int, onSent func(), closeAfter Reason) {
	c.mu.Lock()
	if c.closed || c.frameSize == 0 {
		c.mu.Unlock()
		return
	}
	c.releaseFrame()
	// Record the activity before the client can see the response. Then the idle list has the connections in the order
	// in which their clients got responses.
	c.loop.idle.touch(c, c.loop.server.clock.now())
	done, err := c.startResponse(frame, ready, onSent, closeAfter)
	c.mu.Unlock()
	switch {
	case err != nil:
		c.closeWithError(ReasonClientReset, err)
	case done:
		c.afterResponse(closeAfter)
	}
}

// afterResponse runs once a response is written. It closes the connection if closeAfter is not ReasonNone. Otherwise it
// marks the connection as idle or, if more input may be waiting, asks the loop to resume reading. The loop owns c again
// after this call, so the caller must not touch the fields of c.
func (c *Conn) afterResponse(closeAfter Reason) {
	switch {
	case closeAfter != ReasonNone:
		c.Close(closeAfter)
	case !c.runState.CompareAndSwap(runBusy, runIdle):
		c.loop.post(task{conn: c, kind: taskResume})
	}
}

// releaseFrame consumes the current request, and returns the request's buffer to the pool unless the buffer holds more
// input. c.mu must be held.
func (c *Conn) releaseFrame() {
	pool := &c.loop.server.buffers
	if c.frameBuf != nil {
		pool.put(c.frameBuf)
		c.frameBuf = nil
	} else {
		c.inOffset += c.frameSize
		if c.inOffset == len(c.in.data) {
			pool.put(c.in)
			c.in, c.inOffset = nil, 0
		}
	}
	c.frameSize = 0
}

// appendInput appends data to the input buffer.
func (c *Conn) appendInput(data []byte) {
	if len(data) == 0 {
		return
	}
	c.compactInput()
	c.in = c.loop.server.buffers.append(c.in, data)
}

// compactInput moves the unconsumed input to the front of its buffer.
func (c *Conn) compactInput() {
	if c.inOffset > 0 {
		n := copy(c.in.data, c.in.data[c.inOffset:])
		c.in.data = c.in.data[:n]
		c.inOffset = 0
	}
}

// unread returns the input that has not been consumed yet.
func (c *Conn) unread() []byte {
	if c.in == nil {
		return nil
	}
	return c.in.data[c.inOffset:]
}
