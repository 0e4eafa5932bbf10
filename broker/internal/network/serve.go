package network

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"golang.org/x/sys/unix"
)

const (
	sizePrefixLen = 4
	// maxConsecutiveReads is how many times a loop reads from one connection before it serves other connections.
	maxConsecutiveReads = 16
	// halfCloseTimeout is how long a connection stays open for a pending response after the client has sent its FIN. A
	// FIN does not show whether the client has only half-closed or is gone. In the first case it still gets a response
	// that is ready in time, and in the second its connection does not linger.
	halfCloseTimeout = time.Second
	// maxUnsent bounds the queued output that crypto/tls generates itself (replies to key updates) for a client that
	// does not read.
	maxUnsent = 64 << 10
)

var (
	errNonPositiveSize = errors.New("frame size is not positive")
	errOversize        = errors.New("frame is over the limit")
	errNotReading      = errors.New("client is not reading pending TLS data")
)

// serve reads from c until it can dispatch a frame or start the TLS handshake, or the connection closes. It also stops,
// and marks c as idle, if the socket has no more data, or if c is muted and has input. After maxConsecutiveReads reads,
// it posts a task to continue later. c.runState must not be runIdle.
func (l *loop) serve(c *Conn) {
	for reads := 0; c.closeReason.Load() == uint32(ReasonNone); reads++ {
		switch {
		case c.phase == phaseHello:
			if l.processHello(c) {
				return
			}
		case len(c.unread()) > 0 && c.isMuted():
			l.setIdle(c)
			return
		case l.dispatchFrame(c):
			l.readAhead(c)
			return
		}
		switch {
		case c.sawEOF:
			l.close(c, ReasonClientClosed, nil)
			return
		case c.drained:
			l.setIdle(c)
			return
		case reads == maxConsecutiveReads:
			c.runState.Store(runPending)
			l.post(task{conn: c, kind: taskResume})
			return
		}
		if reason, err := l.readOnce(c); reason != ReasonNone {
			l.close(c, reason, err)
			return
		}
	}
}

// setIdle marks c as idle, and shrinks its input buffer to the unconsumed bytes. The buffer is left alone if it has
// credit, or holds a frame that the handler has previewed.
func (l *loop) setIdle(c *Conn) {
	if c.in != nil && c.credit == 0 && !c.nextPreviewed {
		c.in = l.server.buffers.shrinkToFit(c.in, c.unread())
		c.inOffset = 0
	}
	c.runState.Store(runIdle)
}

// processHello starts the handshake if the ClientHello is complete, and closes the connection if the bytes are not a
// valid ClientHello. It returns false if more bytes are needed.
func (l *loop) processHello(c *Conn) (done bool) {
	switch scanHello(c.session.bufferedCiphertext()) {
	case helloIncomplete:
		return false
	case helloComplete:
		l.startHandshake(c)
	case helloPlaintext:
		l.closeWithAlert(c, ReasonPlaintextOnTLS, nil)
	case helloInvalid:
		l.closeWithAlert(c, ReasonTLSFailed, errInvalidHello)
	}
	return true
}

// closeWithAlert sends a fatal TLS alert and closes the connection.
func (l *loop) closeWithAlert(c *Conn, reason Reason, cause error) {
	c.mu.Lock()
	_, err := c.writeSocket(internalErrorAlert())
	c.mu.Unlock()
	l.close(c, reason, cmp.Or(cause, err))
}

// dispatchFrame passes the next frame to the handler if it is complete, or refuses it if its size is invalid. It
// returns false if more bytes are needed.
func (l *loop) dispatchFrame(c *Conn) bool {
	data := c.unread()
	if len(data) < sizePrefixLen {
		return false
	}
	size := int(int32(binary.BigEndian.Uint32(data)))
	limit, unauthenticated := l.frameLimit(c)
	if size <= 0 || size > limit {
		l.refuseFrame(c, data, size, limit, unauthenticated)
		return true
	}
	frameEnd := sizePrefixLen + size
	if len(data) < frameEnd {
		return false
	}
	c.frameCount++
	c.nextPreviewed = false
	if !unauthenticated && atomicLoadDuration(&c.timestamps.firstRequest) == unset {
		c.timestamps.mark(&c.timestamps.firstRequest, l.server.clock.now())
	}
	state := runBusy
	if len(data) > frameEnd || !c.drained || c.sawEOF { // more input, or an EOF, may follow this frame
		state = runPending
	}
	c.runState.Store(state)
	c.mu.Lock()
	c.frameSize = frameEnd
	l.detachFrame(c)
	c.mu.Unlock()
	if c.peerHungUp {
		l.startHalfCloseTimer(c)
	}
	l.server.options.Handler.Frame(c, data[sizePrefixLen:frameEnd:frameEnd])
	return true
}

// frameLimit returns the maximum size of c's next frame, and whether c still has to authenticate with SASL.
func (l *loop) frameLimit(c *Conn) (limit int, unauthenticated bool) {
	if l.listener.Protocol.SASL() && !c.authenticated.Load() {
		return l.listener.MaxAuthFrame, true
	}
	return l.listener.MaxFrame, false
}

// refuseFrame closes a connection whose next frame has an invalid size. If the client has yet to authenticate with SASL
// and the size is not zero, the close is delayed by FailureDelay, as after a wrong password. No frame is dispatched
// during the delay.
func (l *loop) refuseFrame(c *Conn, data []byte, size, limit int, unauthenticated bool) {
	reason, err := ReasonOversizeFrame, fmt.Errorf("%w: %d bytes of %d", errOversize, size, limit)
	switch {
	case size <= 0:
		reason, err = ReasonMalformedRequest, fmt.Errorf("%w: %d", errNonPositiveSize, size)
	case !l.listener.Protocol.TLS() && looksLikeTLS(data):
		reason = ReasonTLSOnPlaintext
	}
	if unauthenticated && size != 0 && l.listener.FailureDelay > 0 {
		time.AfterFunc(l.listener.FailureDelay, func() { c.closeWithError(reason, err) })
		return
	}
	l.close(c, reason, err)
}

// readOnce reads from the socket once, and buffers the data. Bytes of a large frame are read directly into c's input,
// and the bytes of a ClientHello go to the TLS session's buffer. A reason other than ReasonNone means that the
// connection must be closed.
func (l *loop) readOnce(c *Conn) (Reason, error) {
	if c.session != nil && c.phase == phaseOpen {
		return l.readOnceTLS(c)
	}
	space := l.largeFrameSpace(c)
	buf := space
	if space == nil {
		buf = l.scratchBuffer(c)
	}
	n, err := c.readSocket(buf)
	if reason := c.recordRead(n, err, len(buf)); reason != ReasonNone {
		return reason, err
	}
	switch {
	case space != nil:
		c.in.data = c.in.data[:len(c.in.data)+n]
	case c.session == nil:
		c.appendInput(buf[:n])
	case n > 0:
		c.session.buffered = l.server.buffers.append(c.session.buffered, buf[:n])
	}
	return ReasonNone, nil
}

// recordRead updates c.drained and c.sawEOF from the results n and err of a read into a buffer of bufferSize bytes. It
// returns ReasonClientReset if the read failed with any error but EAGAIN, and otherwise ReasonNone.
func (c *Conn) recordRead(n int, err error, bufferSize int) Reason {
	switch {
	case n > 0:
		// A short read has emptied the socket. But if epoll has already reported a hang-up, no new event will come, so
		// reading must continue up to the EOF.
		c.drained = n < bufferSize && !c.peerHungUp
	case errors.Is(err, unix.EAGAIN):
		c.drained = true
	case err != nil:
		return ReasonClientReset
	default:
		c.sawEOF = true
	}
	return ReasonNone
}

// readOnceTLS reads from the socket once, and decrypts every complete record. A trailing partial record is kept in the
// session's buffer. Decrypting can make crypto/tls queue replies, such as key updates. readOnceTLS writes those unless
// a response is being sent, and fails with errNotReading if too many pile up.
func (l *loop) readOnceTLS(c *Conn) (Reason, error) {
	s := c.session
	c.mu.Lock()
	defer c.mu.Unlock()
	partialLen := 0
	if s.buffered != nil {
		partialLen = copy(l.cipherBuf, s.buffered.data)
		l.server.buffers.put(s.buffered)
		s.buffered = nil
	}
	readEnd := max(scratchSize, len(l.largeFrameSpace(c))) // within a large frame, read more at a time
	buf := l.cipherBuf[partialLen:readEnd]
	n, err := c.readSocket(buf)
	if reason := c.recordRead(n, err, len(buf)); reason != ReasonNone {
		return reason, err
	}
	s.raw = l.cipherBuf[:partialLen+n]
	reason, err := l.decrypt(c)
	if len(s.raw) > 0 && reason == ReasonNone {
		s.buffered = l.server.buffers.append(nil, s.raw)
	}
	s.raw = nil
	unsentLimit := maxUnsent
	if c.out != nil && c.out.hasResponse {
		unsentLimit += 2 * encryptChunkSize // allow for the encrypted chunk of the response that is being sent
	} else if _, writeErr := c.writeOutput(); writeErr != nil && reason == ReasonNone {
		return ReasonClientReset, writeErr
	}
	tooMuchUnsent := c.out != nil && c.out.cipher != nil && len(c.out.cipher.data)-c.out.cipherSent > unsentLimit
	if tooMuchUnsent && reason == ReasonNone {
		return ReasonTLSFailed, errNotReading
	}
	return reason, err
}

// decrypt decrypts the complete records in c.session.raw into c's input. It sets c.sawEOF on a close_notify alert, and
// returns ReasonTLSFailed on a TLS error. c.mu must be held.
func (l *loop) decrypt(c *Conn) (reason Reason, err error) {
	s, fields := c.session, &l.server.tlsFields
	for {
		size, whole := recordSize(s.raw)
		if !whole {
			return ReasonNone, nil
		}
		// If possible, let crypto/tls use the record in place. Otherwise it copies the record through s.Read.
		if fields.LendRecord(s.tls, s.raw[:size:size]) {
			s.raw = s.raw[size:]
		}
		err := l.readRecord(c)
		dropErr := fields.DropBuffers(s.tls)
		switch {
		case err == nil || errors.As(err, new(wouldBlockError)):
			if dropErr != nil {
				return ReasonTLSFailed, dropErr
			}
		case errors.Is(err, io.EOF):
			c.sawEOF = true
			s.raw = nil
			return ReasonNone, nil
		default:
			return ReasonTLSFailed, err
		}
	}
}

// readRecord decrypts the next record with application data into c's input. Within a large frame it decrypts directly
// into the frame's buffer.
func (l *loop) readRecord(c *Conn) error {
	if space := l.largeFrameSpace(c); len(space) >= maxRecordSize {
		n, err := c.session.tls.Read(space)
		c.in.data = c.in.data[:len(c.in.data)+n]
		return err
	}
	n, err := c.session.tls.Read(l.plainBuf)
	c.appendInput(l.plainBuf[:n])
	return err
}

// flush continues to write c's pending output, when the socket may accept more. If that completes a response, it calls
// afterResponse. On a write error it closes the connection.
func (l *loop) flush(c *Conn) {
	c.mu.Lock()
	if c.closed || c.out == nil {
		c.mu.Unlock()
		return
	}
	c.out.signalWritable()
	hasResponse, closeAfter := c.out.hasResponse, c.out.closeAfter
	done, err := c.writeOutput()
	c.mu.Unlock()
	l.idle.touch(c, l.server.clock.now())
	switch {
	case err != nil:
		l.close(c, ReasonClientReset, err)
	case done && hasResponse:
		c.afterResponse(closeAfter)
	}
}

// handleHangUp handles hang-up and error events on a connection that is busy or muted, where no read would detect them.
// It closes a connection that was reset, and starts the half-close timer if the client has only sent a FIN.
func (l *loop) handleHangUp(c *Conn, events uint32) {
	switch {
	case events&(unix.EPOLLHUP|unix.EPOLLERR) != 0:
		l.close(c, ReasonClientReset, socketError(c.fd))
	case events&unix.EPOLLRDHUP != 0:
		l.startHalfCloseTimer(c)
	}
}

// startHalfCloseTimer starts a timer that closes a half-closed connection unless its current request is answered within
// halfCloseTimeout. It also adds the connection to l.halfClosed. It starts at most one timer per request.
func (l *loop) startHalfCloseTimer(c *Conn) {
	if c.halfCloseFrame == c.frameCount {
		return
	}
	c.halfCloseFrame = c.frameCount
	if l.halfClosed == nil {
		l.halfClosed = map[*Conn]struct{}{}
	}
	l.halfClosed[c] = struct{}{}
	t := task{conn: c, kind: taskHalfCloseTimeout, frameNumber: c.frameCount}
	time.AfterFunc(halfCloseTimeout, func() { l.post(t) })
}

// closeIfUnanswered runs when the half-close timer fires. frameNumber is the value of c.frameCount when the timer was
// started. The connection is closed if it is still busy with that frame, unless a response is being written.
func (l *loop) closeIfUnanswered(c *Conn, frameNumber uint32) {
	c.mu.Lock()
	unanswered := c.frameCount == frameNumber && (c.frameSize != 0 || c.out == nil) && c.runState.Load() != runIdle
	c.mu.Unlock()
	if unanswered {
		l.close(c, ReasonClientClosed, nil)
	}
}

// socketError returns the pending error of a socket (SO_ERROR), or nil if there is none.
func socketError(fd int32) error {
	code, err := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_ERROR)
	if err != nil {
		return fmt.Errorf("read socket error: %w", err)
	}
	if code == 0 {
		return nil
	}
	return unix.Errno(code)
}
