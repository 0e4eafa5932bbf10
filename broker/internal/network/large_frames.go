package network

import "encoding/binary"

// Clients that produce in bulk send large frames. Three measures make those cheap without trusting the size that a
// client claims:
//
//   - A large frame is read directly into its own buffer.
//   - Once the start of the frame has arrived, the buffer is allocated at its full size, if a server-wide memory budget
//     allows it. A connection's part of that budget is called its credit.
//   - The next frame is read while the current one is being handled, so the handler need not wait for the network.
const (
	// largeFrameSize is the smallest size, including the prefix, at which a frame counts as large.
	largeFrameSize = 64 << 10
	// readAheadThreshold is the smallest frame size at which the following frame is read ahead. It is half of the Java
	// producer's default batch size.
	readAheadThreshold = 8 << 10
	// creditThreshold is how many bytes of a large frame must have arrived before it gets credit.
	creditThreshold = 16 << 10
	// maxFrameCredit is the size of the largest frame that gets credit. The buffer of a larger frame doubles as its
	// bytes arrive, and only its start is read ahead.
	maxFrameCredit = 16 << 20
	// maxTotalCredit bounds the total credit of all frames that have not been passed to the handler yet.
	maxTotalCredit = 64 << 20
	// maxReadSize is the most bytes of a large frame that one read takes.
	maxReadSize = 256 << 10
)

// nextFrameSize returns the size, including the prefix, of the frame at the start of c's input. It returns 0 if the
// prefix is incomplete, or if the size will be refused.
func (l *loop) nextFrameSize(c *Conn) int {
	data := c.unread()
	if len(data) < sizePrefixLen {
		return 0
	}
	size := int(int32(binary.BigEndian.Uint32(data)))
	if limit, _ := l.frameLimit(c); size <= 0 || size > limit {
		return 0
	}
	return sizePrefixLen + size
}

// growForLargeFrame makes room in c's input buffer for more of a large frame. If the frame has or gets credit, the
// buffer grows to the frame's full size. Otherwise it grows only if it is full. The result is the number of bytes of
// the frame that are still missing. It is 0, and nothing changes, if the input does not start with an incomplete large
// frame, or has less than creditThreshold bytes of it.
func (l *loop) growForLargeFrame(c *Conn) (missing int) {
	frameSize, received := l.nextFrameSize(c), len(c.unread())
	if frameSize < largeFrameSize || received < creditThreshold || received >= frameSize {
		return 0
	}
	c.compactInput()
	growBy := 1 // without credit, the buffer grows only if it is full
	if l.acquireCredit(c, frameSize) {
		growBy = frameSize - received
	}
	c.in = l.server.buffers.grow(c.in, growBy)
	return frameSize - received
}

// largeFrameSpace grows c's input buffer if needed, and returns the part of it into which the next bytes of a large
// frame can be read directly. That part never extends past the frame's end. It returns nil if no large frame is being
// read, or fewer than creditThreshold bytes of it have arrived.
func (l *loop) largeFrameSpace(c *Conn) []byte {
	missing := l.growForLargeFrame(c)
	if missing == 0 {
		return nil
	}
	data := c.in.data
	readSize := min(missing, maxReadSize)
	end := min(len(data)+readSize, cap(data))
	return data[len(data):end]
}

// scratchBuffer returns the loop's buffer for a read whose bytes are then copied to c's input. If the previous frame
// was big (c.readingAhead), the next frame is probably big too. At the start of such a frame the buffer is cut to
// creditThreshold bytes, because the rest of a large frame can be read without copying.
func (l *loop) scratchBuffer(c *Conn) []byte {
	if c.readingAhead && len(c.unread()) < creditThreshold {
		return l.plainBuf[:creditThreshold]
	}
	return l.plainBuf
}

// acquireCredit reserves frameSize bytes of the server's memory budget for large frames as c's credit, unless c already
// has credit. It reports whether c has credit now.
func (l *loop) acquireCredit(c *Conn, frameSize int) bool {
	if c.credit > 0 {
		return true
	}
	if frameSize > maxFrameCredit {
		return false
	}
	if total := l.server.credit.Add(int64(frameSize)); total > maxTotalCredit {
		l.server.credit.Add(-int64(frameSize))
		return false
	}
	c.credit = int64(frameSize)
	return true
}

// releaseCredit returns c's credit, the bytes reserved for a large frame, to the server's memory budget.
func (l *loop) releaseCredit(c *Conn) {
	l.server.credit.Add(-c.credit)
	c.credit = 0
}

// detachFrame decides whether to read ahead, which it does if the current frame has at least readAheadThreshold bytes.
// If so, it releases the frame's credit, moves the frame's buffer to c.frameBuf, and copies the bytes after the frame
// to a new input buffer. c.mu must be held.
func (l *loop) detachFrame(c *Conn) {
	c.readingAhead = c.frameSize >= readAheadThreshold
	if !c.readingAhead {
		return
	}
	l.releaseCredit(c)
	following := c.unread()[c.frameSize:]
	c.frameBuf = c.in
	c.in, c.inOffset = nil, 0
	c.appendInput(following)
}

// readAhead reads the next frame while the current frame awaits its response, and previews the next frame once it is
// complete. It does nothing unless c.readingAhead is set. After maxConsecutiveReads reads, it posts a task to continue
// later.
//
// The next frame is not passed to Handler.Frame before the response. c.runState is runPending whenever there may be
// more input, so the response posts a task that resumes the loop.
func (l *loop) readAhead(c *Conn) {
	for reads := 0; c.readingAhead && c.mayHaveInput() && l.shouldReadAhead(c); reads++ {
		if reads == maxConsecutiveReads {
			l.post(task{conn: c, kind: taskReadAhead})
			return
		}
		if reason, err := l.readOnce(c); reason != ReasonNone {
			l.close(c, reason, err)
			return
		}
	}
	l.previewNextFrame(c)
}

// mayHaveInput reports whether the connection is open, and its socket may have more data to read.
func (c *Conn) mayHaveInput() bool { return c.phase == phaseOpen && !c.drained && !c.sawEOF }

// previewNextFrame passes the frame that was read ahead to Handler.Ahead, once it is complete. Nothing more is read
// until the frame is dispatched, so it does not move in memory.
func (l *loop) previewNextFrame(c *Conn) {
	if !c.readingAhead || c.nextPreviewed || c.phase != phaseOpen || c.closeReason.Load() != uint32(ReasonNone) {
		return
	}
	if frameSize, data := l.nextFrameSize(c), c.unread(); frameSize > 0 && len(data) >= frameSize {
		c.nextPreviewed = true
		l.server.options.Handler.Ahead(c, data[sizePrefixLen:frameSize:frameSize])
	}
}

// shouldReadAhead reports whether more bytes of c's next frame should be read ahead. To be read beyond its first
// creditThreshold bytes, a large frame needs credit (reserved memory), which this function tries to acquire.
func (l *loop) shouldReadAhead(c *Conn) bool {
	frameSize, received := l.nextFrameSize(c), len(c.unread())
	switch {
	case received < sizePrefixLen:
		return true
	case received >= frameSize: // the frame is complete, or will be refused
		return false
	}
	return frameSize < largeFrameSize || received < creditThreshold || l.acquireCredit(c, frameSize)
}
