package network

import (
	"errors"
	"net"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/nonblock"
)

// ReplyInParts is like [Conn.ReplyFrom] for a response that is not filled in yet. The caller then supplies it piece by
// piece with [Conn.ReplyMore] and [Conn.ReplySplice].
func (c *Conn) ReplyInParts(frame []byte, onSent func()) { c.respond(frame, 0, onSent, ReasonNone) }

// ReplyMore continues a response that [Conn.ReplyInParts] began. It declares that the first n bytes of the frame are
// filled in, or were sent by [Conn.ReplySplice]. It does nothing if the connection has closed.
func (c *Conn) ReplyMore(n int) {
	c.mu.Lock()
	if c.closed || c.out == nil {
		c.mu.Unlock()
		return
	}
	c.loop.idle.touch(c, c.loop.server.clock.now())
	c.out.ready = n - c.out.consumed()
	done, err := c.writeOutput()
	c.mu.Unlock()
	switch {
	case err != nil:
		c.closeWithError(ReasonClientReset, err)
	case done:
		c.afterResponse(ReasonNone)
	}
}

// ReplySplice sends the next n bytes of a response that [Conn.ReplyInParts] began. It moves them from the pipe to the
// socket with splice(2), without copying. They must not be the last bytes of the response, and the connection must not
// use TLS. It returns the number of bytes taken from the pipe. That is less than n if the deadline passes while it
// waits for a slow client, or if the connection fails, in which case it is closed.
func (c *Conn) ReplySplice(pipe, n int, deadline time.Time) (sent int) {
	for sent < n {
		moved, writable, err := c.splice(pipe, n-sent)
		sent += moved
		if err != nil {
			c.closeWithError(ReasonClientReset, err)
			return sent
		}
		if writable == nil {
			continue
		}
		timer := time.NewTimer(time.Until(deadline))
		select {
		case <-writable:
			timer.Stop()
		case <-timer.C:
			return sent
		}
	}
	return sent
}

// splice writes any pending output, and then moves up to n bytes from pipe to the socket. If the socket is full, it
// returns a channel that is signalled when the socket may accept more.
func (c *Conn) splice(pipe, n int) (sent int, writable <-chan struct{}, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || c.out == nil {
		return 0, nil, net.ErrClosed
	}
	out := c.out
	if out.writable == nil {
		out.writable = make(chan struct{}, 1)
	}
	c.loop.idle.touch(c, c.loop.server.clock.now())
	if _, err = c.writeOutput(); err != nil || out.ready > 0 {
		return 0, out.writable, err
	}
	moved, err := nonblock.Splice(pipe, int(c.fd), n)
	switch {
	case errors.Is(err, unix.EAGAIN):
		return 0, out.writable, nil
	case errors.Is(err, unix.EINTR):
		return 0, nil, nil
	case err != nil:
		return 0, nil, err
	}
	out.remaining = out.remaining[moved:]
	c.bytesOut.Add(int64(moved))
	c.loop.bytesOut.Add(int64(moved))
	return moved, nil, nil
}

// consumed returns how many bytes of the response have been written or encrypted.
func (o *output) consumed() int { return int(o.responseSize) - len(o.remaining) }
