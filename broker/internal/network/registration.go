package network

import (
	"context"
	"crypto/tls"
	"log/slog"
	"math"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/base/nonblock"
)

// registerQueued registers the sockets that the acceptor has queued.
func (l *loop) registerQueued() {
	for {
		select {
		case socket := <-l.incoming:
			l.listener.queued.Add(-1)
			l.register(socket)
		default:
			return
		}
	}
}

// discardQueued closes the sockets in the queue of a stopping loop. Any goroutine may call it.
func (l *loop) discardQueued() {
	for {
		select {
		case socket := <-l.incoming:
			l.listener.queued.Add(-1)
			l.listener.closeUnregistered(&socket, l.listener.stopReason())
		default:
			return
		}
	}
}

// discardQueuedIfStopping closes the queued sockets if the loop has been asked to stop, because it may never check its
// queue again.
func (l *loop) discardQueuedIfStopping() {
	l.mu.Lock()
	stopping := l.stopping
	l.mu.Unlock()
	if stopping {
		l.discardQueued()
	}
}

// register creates a Conn for an admitted socket, and adds it to the connection table, the idle list and epoll. A
// plaintext connection is then passed to Handler.Open. If epoll rejects the socket, the connection is closed.
func (l *loop) register(socket acceptedSocket) {
	c := &Conn{
		loop:       l,
		fd:         int32(socket.fd),
		remote:     socket.remote,
		local:      l.listener.localAddr(socket.fd),
		index:      l.nextIndex,
		quotaSlot:  socket.slot,
		timestamps: socket.timestamps,
	}
	now := l.server.clock.now()
	c.timestamps.mark(&c.timestamps.registered, now)
	l.conns.Add(1)
	l.nextIndex = (l.nextIndex + 1) & math.MaxInt32 // wraps to 0 instead of becoming negative
	if cookie, err := nonblock.Option[uint64](socket.fd, unix.SOL_SOCKET, unix.SO_COOKIE); err == nil {
		c.cookie = cookie
	}
	c.identity.Store(l.server.emptyIdentity)
	if l.listener.Protocol.TLS() {
		c.session = &tlsSession{conn: c}
		l.listener.handshaking.Add(1)
	} else {
		c.phase = phaseOpen
	}
	l.server.table.add(c)
	l.listener.established.Add(1)
	l.idle.touch(c, now)
	// Fd and Pad are user data, which epoll returns with each event. handleEvent finds the connection by them.
	event := unix.EpollEvent{Events: epollEventMask, Fd: c.tableSlot, Pad: int32(c.generation)}
	if err := unix.EpollCtl(l.epoll.FD, unix.EPOLL_CTL_ADD, socket.fd, &event); err != nil {
		l.close(c, ReasonRefusedFull, err)
		return
	}
	if c.phase == phaseOpen {
		l.open(c, nil)
	}
}

// close closes a connection, frees its buffers, records it in the history, logs it, and calls Handler.Closed if it was
// opened. If a close reason was set earlier, that reason is used instead of the given one.
//
// Observers that count sockets in the kernel rely on this order: remove the socket from epoll, close it, and only then
// release the slot. Without the first step, a thread that is waiting in epoll could keep the socket alive after
// close(2).
func (l *loop) close(c *Conn, reason Reason, err error) {
	if c.phase == phaseClosed {
		return
	}
	c.closeReason.CompareAndSwap(uint32(ReasonNone), uint32(reason))
	if firstReason := Reason(c.closeReason.Load()); firstReason != reason {
		reason, err = firstReason, nil
	}
	c.Explain(c.closeFailure(reason, err))
	previousPhase := c.phase
	c.phase = phaseClosed

	c.mu.Lock()
	if previousPhase == phaseOpen && !reason.isClientClose() {
		c.sendCloseNotify()
	}
	_ = unix.EpollCtl(l.epoll.FD, unix.EPOLL_CTL_DEL, int(c.fd), nil)
	if !reason.isClientClose() {
		// Send a FIN first, so that the client reads EOF even if close(2) sends a reset because of unread input.
		_ = unix.Shutdown(int(c.fd), unix.SHUT_WR)
	}
	_ = unix.Close(int(c.fd))
	c.closed = true
	// Return the input buffer to the pool only if the handler has no frame in it. The handler may keep reading a frame
	// after the close, which is also why c.frameBuf is left to the garbage collector.
	if !c.nextPreviewed && (c.frameSize == 0 || c.frameBuf != nil) {
		l.server.buffers.put(c.in)
	}
	c.in, c.frameBuf, c.frameSize = nil, nil, 0
	if c.out != nil {
		c.out.signalWritable()
		l.server.buffers.put(c.out.cipher)
		l.server.unsent.Add(-c.out.responseSize)
		c.out = nil
	}
	c.mu.Unlock()

	l.releaseCredit(c)
	l.server.closedHistory.add(l.closedRecord(c, reason), func() { l.release(c, previousPhase, reason) })
	delete(l.halfClosed, c)
	if c.session != nil {
		if previousPhase == phaseHandshake && c.session.handshake != nil {
			c.session.wake()
		} else {
			l.server.buffers.put(c.session.buffered)
			c.session.buffered = nil
		}
	}
	l.idle.remove(c)
	l.muted.remove(c)
	l.logClose(c, reason, err)
	if c.opened {
		l.server.options.Handler.Closed(c, reason)
	}
}

// release frees the slot of a closed connection, and removes the connection from the table and the counts.
// previousPhase is the connection's phase before the close.
func (l *loop) release(c *Conn, previousPhase phase, reason Reason) {
	c.quotaSlot.Release()
	l.conns.Add(-1)
	l.server.table.remove(c)
	l.listener.established.Add(-1)
	if previousPhase < phaseOpen {
		l.listener.handshaking.Add(-1)
	}
	l.listener.closed[reason].Add(1)
	l.listener.ended.Add(1)
}

// sendCloseNotify sends the TLS close_notify alert. It does nothing on a plaintext connection, or if other output is
// pending. c.mu must be held.
func (c *Conn) sendCloseNotify() {
	if c.session == nil || c.out != nil {
		return
	}
	if c.session.tls.CloseWrite() == nil {
		_, _ = c.writeOutput()
	}
}

// open passes a new connection to Handler.Open.
func (l *loop) open(c *Conn, state *tls.ConnectionState) {
	c.opened = true
	l.server.options.Handler.Open(c, state)
}

// closeAll closes every connection of a stopping loop. It finds them in the idle list, which holds all registered
// connections.
func (l *loop) closeAll() {
	conns, _, _ := l.idle.inactiveSince(math.MaxInt64)
	for _, c := range conns {
		l.close(c, l.listener.stopReason(), nil)
	}
	// Also close the sockets that the acceptor has queued.
	l.discardQueued()
}

// logClose logs a closed connection. If the reason is a failure, or the connection has an explanation from Explain, it
// logs at INFO, with a rate limit. Otherwise it logs at DEBUG.
func (l *loop) logClose(c *Conn, reason Reason, err error) {
	failure := c.failure.Load()
	failed := reason.isFailure() || failure != nil
	level := slog.LevelDebug
	if failed {
		level = slog.LevelInfo
	}
	ctx := context.Background()
	if !l.server.log.Enabled(ctx, level) {
		return
	}
	suppressed := uint64(0)
	if failed {
		var shouldLog bool
		shouldLog, suppressed = l.listener.logLimiters[reason].Allow(l.server.clock.now())
		if !shouldLog {
			return
		}
	}
	attrs := []slog.Attr{
		slog.String("connection_id", c.ID()),
		slog.String("listener", l.listener.Name),
		slog.String("protocol", l.listener.Protocol.String()),
		slog.String("reason", reason.String()),
		slog.Duration("lasted", time.Since(c.Since()).Round(time.Millisecond)),
		slog.Int64("bytes_in", c.BytesIn()),
		slog.Int64("bytes_out", c.BytesOut()),
	}
	attrs = appendFailure(attrs, failure, err)
	if suppressed > 0 {
		attrs = append(attrs, slog.Uint64("not_logged", suppressed))
	}
	l.server.log.LogAttrs(ctx, level, "connection closed", attrs...)
}

// appendFailure appends log attributes that describe f or, if f is nil, err. Both may be nil.
func appendFailure(attrs []slog.Attr, f *protocol.ConnectionFailure, err error) []slog.Attr {
	if f == nil {
		if err != nil {
			attrs = append(attrs, slog.String("error", protocol.Truncate(err.Error())))
		}
		return attrs
	}
	attrs = append(attrs, slog.String("cause", f.Cause))
	if f.Detail != "" {
		attrs = append(attrs, slog.String("error", f.Detail))
	}
	switch f.ClaimedType {
	case protocol.ClaimedSubject:
		attrs = append(attrs, slog.String("unverified_subject", f.ClaimedName))
	case protocol.ClaimedUser:
		attrs = append(attrs, slog.String("unverified_user", f.ClaimedName))
	}
	return attrs
}

// unmapped converts an IPv4-mapped address of a dual-stack socket to plain IPv4.
func unmapped(addr netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port())
}
