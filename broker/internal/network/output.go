package network

import (
	"errors"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/nonblock"
)

const (
	// encryptChunkSize is how much of a response is encrypted at a time. The next chunk is encrypted only after the
	// previous one is written, which bounds the extra memory for a slow reader. The records of one chunk fit into a 256
	// KiB buffer.
	encryptChunkSize = 240 << 10
	// maxConsecutiveWriteBytes is roughly how many bytes are written to one connection before other connections are
	// served.
	maxConsecutiveWriteBytes = 1 << 20
)

// output holds the data that is still to be written to a connection's socket. It is guarded by Conn.mu.
type output struct {
	// cipher holds encrypted TLS records, of which cipherSent bytes are already written.
	cipher     *buffer
	cipherSent int
	// remaining is the part of the response that has not been written or, with TLS, encrypted yet. The ready field is
	// the number of bytes at its start that are filled in and may be sent.
	remaining []byte
	ready     int
	// responseSize is the size of the whole response, which stays in memory until all of it is written. It is counted
	// in Server.unsent.
	responseSize int64
	// onSent returns a borrowed response buffer to its owner. It is nil if the connection owns the buffer.
	onSent func()
	// hasResponse is true while a response is being sent, as opposed to TLS's own messages. After the response, the
	// connection resumes reading, or closes if closeAfter is not ReasonNone.
	hasResponse bool
	closeAfter  Reason
	// writable is signalled when the socket may accept more data. It is nil until ReplySplice needs it.
	writable chan struct{}
}

// startResponse starts to write frame, and reports whether the whole frame was written. The ready parameter is the
// number of bytes at the start of frame that are filled in already. onSent, if not nil, is called once the whole frame
// is written. Whatever cannot be written now is kept in c.out, together with closeAfter, the reason for closing the
// connection after the response. c.mu must be held, and the connection must not be closed.
func (c *Conn) startResponse(frame []byte, ready int, onSent func(), closeAfter Reason) (done bool, err error) {
	size := int64(len(frame))
	// Fast path: write a complete plaintext response directly, which usually saves allocating an output.
	if c.out == nil && c.session == nil && ready == len(frame) && ready <= maxConsecutiveWriteBytes {
		n, writeErr := c.writeSocket(frame)
		if writeErr != nil || n == len(frame) {
			if writeErr == nil && onSent != nil {
				onSent()
			}
			return writeErr == nil, writeErr
		}
		frame, ready = frame[n:], ready-n
	}
	if c.out == nil {
		if c.session != nil {
			c.out = &c.session.output
		} else {
			c.out = &output{}
		}
	}
	c.out.remaining = frame
	c.out.ready = ready
	c.out.onSent = onSent
	c.out.hasResponse = true
	c.out.closeAfter = closeAfter
	c.out.responseSize += size
	c.loop.server.unsent.Add(size)
	return c.writeOutput()
}

// writeOutput writes as much of c.out as it can, and reports whether everything was written, in which case c.out is
// nil. With TLS it alternates between encrypting a chunk of the response into c.out.cipher and writing that chunk.
// After maxConsecutiveWriteBytes bytes it stops and posts a task to continue. c.mu must be held.
func (c *Conn) writeOutput() (done bool, err error) {
	limit := c.bytesOut.Load() + maxConsecutiveWriteBytes
	for c.out != nil {
		out := c.out
		if c.bytesOut.Load() >= limit {
			c.loop.post(task{conn: c, kind: taskFlush})
			return false, nil
		}
		switch {
		case out.cipher != nil:
			n, err := c.writeSocket(out.cipher.data[out.cipherSent:])
			if err != nil {
				return false, err
			}
			out.cipherSent += n
			if out.cipherSent < len(out.cipher.data) {
				return false, nil
			}
			c.loop.server.buffers.put(out.cipher)
			out.cipher, out.cipherSent = nil, 0
		case len(out.remaining) == 0:
			c.finishOutput()
		case out.ready == 0: // the rest of the response is not filled in yet
			return false, nil
		case c.session != nil:
			part := out.remaining[:min(out.ready, encryptChunkSize)]
			out.cipher = c.loop.server.buffers.get(len(part))
			if _, err := c.session.tls.Write(part); err != nil {
				return false, err
			}
			out.advance(len(part))
		default:
			part := out.remaining[:min(out.ready, maxConsecutiveWriteBytes)]
			n, err := c.writeSocket(part)
			if err != nil {
				return false, err
			}
			out.advance(n)
			if n < len(part) {
				return false, nil
			}
		}
	}
	return true, nil
}

// advance drops the first n bytes of o.remaining, after they have been written or encrypted.
func (o *output) advance(n int) {
	o.remaining = o.remaining[n:]
	o.ready -= n
}

// signalWritable wakes a waiting ReplySplice, because the socket may accept more data or has been closed.
func (o *output) signalWritable() {
	select {
	case o.writable <- struct{}{}:
	default: // a signal is already pending, or there is no channel
	}
}

// finishOutput releases an output that has been written completely, and calls its onSent function. c.mu must be held.
func (c *Conn) finishOutput() {
	out := c.out
	c.loop.server.unsent.Add(-out.responseSize)
	if out.onSent != nil {
		out.onSent()
	}
	*out = output{}
	c.out = nil
}

// writeSocket writes p until it is done or the socket's send buffer is full, which is not an error. c.mu must be held.
func (c *Conn) writeSocket(p []byte) (written int, err error) {
	for written < len(p) {
		n, err := nonblock.Write(int(c.fd), p[written:])
		switch {
		case n > 0:
			written += n
			c.bytesOut.Add(int64(n))
			c.loop.bytesOut.Add(int64(n))
		case errors.Is(err, unix.EINTR):
		case errors.Is(err, unix.EAGAIN):
			return written, nil
		default:
			return written, err
		}
	}
	return written, nil
}

// readSocket reads from the socket once. It returns 0 and nil at the end of the stream. The caller must hold c.mu or be
// the loop, so that the socket cannot be closed during the call.
func (c *Conn) readSocket(p []byte) (int, error) {
	for {
		n, err := nonblock.Read(int(c.fd), p)
		switch {
		case n >= 0:
			c.bytesIn.Add(int64(n))
			c.loop.bytesIn.Add(int64(n))
			return n, nil
		case errors.Is(err, unix.EINTR):
		default:
			return 0, err
		}
	}
}
