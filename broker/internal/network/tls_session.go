package network

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// wouldBlockError signals to crypto/tls that no complete record is available. It is a temporary [net.Error], so the
// read can be retried.
type wouldBlockError struct{}

func (wouldBlockError) Error() string   { return "no whole record yet" }
func (wouldBlockError) Timeout() bool   { return true }
func (wouldBlockError) Temporary() bool { return true }

// tlsSession holds the TLS state of a connection, and is the [net.Conn] underneath its [tls.Conn]. Read returns
// ciphertext only up to the end of one complete record, so crypto/tls buffers nothing between reads. Write queues its
// data, because crypto/tls cannot recover from a failed write.
//
// The fields are guarded by Conn.mu, except buffered. That belongs to the goroutine that currently reads the
// connection: the loop or the handshake.
type tlsSession struct {
	conn *Conn
	tls  *tls.Conn
	// buffered holds ciphertext that has been read but not processed. On an idle connection it is at most a partial
	// record.
	buffered *buffer
	// raw is the ciphertext that Read consumes. Its first recordLeft bytes are the rest of the current record.
	raw        []byte
	recordLeft int
	// handshake is set while the handshake runs.
	handshake *handshakeState
	output    output
}

// handshakeState holds the state that a tlsSession needs only during the handshake.
type handshakeState struct {
	// wake has capacity for one signal, which means that the socket may be readable or has been closed.
	wake chan struct{}
	// holdsToken is true while the handshake's goroutine holds a token of the handshakeLimiter.
	holdsToken bool
	// plainAlert is the alert in the latest record if that was an unencrypted alert, and otherwise 0. In TLS 1.3,
	// OpenSSL rejects a certificate with such an alert, for which crypto/tls reports only a bad record MAC.
	plainAlert tls.AlertError
}

var _ net.Conn = (*tlsSession)(nil)

// Read returns bytes of the current record to crypto/tls, or of the next record if the current one is consumed.
func (s *tlsSession) Read(p []byte) (int, error) {
	if s.handshake != nil {
		return s.readHandshake(p)
	}
	if s.recordLeft == 0 {
		size, whole := recordSize(s.raw)
		if !whole {
			return 0, wouldBlockError{}
		}
		s.recordLeft = size
	}
	n := copy(p, s.raw[:s.recordLeft])
	s.raw = s.raw[n:]
	s.recordLeft -= n
	return n, nil
}

// Write queues ciphertext. During the handshake it also takes Conn.mu and sends the ciphertext. After the handshake,
// code that calls into crypto/tls must hold Conn.mu itself, and call writeOutput afterwards.
func (s *tlsSession) Write(p []byte) (int, error) {
	c := s.conn
	if s.handshake == nil {
		s.enqueue(p)
		return len(p), nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return 0, net.ErrClosed
	}
	s.enqueue(p)
	if _, err := c.writeOutput(); err != nil {
		return 0, err
	}
	return len(p), nil
}

// enqueue appends ciphertext to the connection's pending output. Conn.mu must be held.
func (s *tlsSession) enqueue(p []byte) {
	c := s.conn
	if c.out == nil {
		c.out = &s.output
	}
	c.out.cipher = c.loop.server.buffers.append(c.out.cipher, p)
}

// readHandshake implements Read during the handshake. It blocks until a complete record has arrived, and remembers in
// s.handshake.plainAlert whether the record is an unencrypted alert.
func (s *tlsSession) readHandshake(p []byte) (int, error) {
	if s.recordLeft == 0 {
		if err := s.awaitRecord(); err != nil {
			return 0, err
		}
		s.recordLeft, _ = recordSize(s.buffered.data)
		s.handshake.plainAlert = 0
		const plainAlertSize = 2 // one byte for the level, and one for the description
		if s.buffered.data[0] == recordAlert && s.recordLeft == recordHeaderSize+plainAlertSize {
			s.handshake.plainAlert = tls.AlertError(s.buffered.data[s.recordLeft-1])
		}
	}
	n := copy(p, s.buffered.data[:s.recordLeft])
	s.recordLeft -= n
	remaining := copy(s.buffered.data, s.buffered.data[n:]) // move the unread bytes to the front
	s.buffered.data = s.buffered.data[:remaining]
	return n, nil
}

// awaitRecord blocks until s.buffered starts with a complete record. It releases the handshake's token while it waits
// for the peer, and acquires one again before it returns nil.
func (s *tlsSession) awaitRecord() error {
	server := s.conn.loop.server
	for {
		if s.buffered != nil {
			if _, whole := recordSize(s.buffered.data); whole {
				break
			}
		}
		n, err := s.readMore()
		switch {
		case n > 0:
		case errors.Is(err, unix.EAGAIN):
			if s.handshake.holdsToken {
				s.handshake.holdsToken = false
				server.handshakeLimiter.release()
			}
			<-s.handshake.wake
		case err != nil:
			return err
		default:
			return io.EOF
		}
	}
	if !s.handshake.holdsToken {
		server.handshakeLimiter.acquire()
		s.handshake.holdsToken = true
	}
	return nil
}

// readMore reads from the socket once, and appends the data to s.buffered.
func (s *tlsSession) readMore() (int, error) {
	const chunkBytes = 4096
	c := s.conn
	s.buffered = c.loop.server.buffers.grow(s.buffered, chunkBytes)
	filled := len(s.buffered.data)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return 0, net.ErrClosed
	}
	n, err := c.readSocket(s.buffered.data[filled : filled+chunkBytes])
	s.buffered.data = s.buffered.data[:filled+n]
	return n, err
}

// wake makes a waiting handshake retry its read.
func (s *tlsSession) wake() {
	select {
	case s.handshake.wake <- struct{}{}:
	default:
	}
}

// recordSize returns the size, including the header, of the TLS record at the start of b, and whether b holds all of
// it. An oversize record counts as a complete record of only its header, which is enough for crypto/tls to reject it.
func recordSize(b []byte) (size int, whole bool) {
	if len(b) < recordHeaderSize {
		return 0, false
	}
	size = int(b[3])<<8 | int(b[4]) // the length field of the header
	if size > maxRecordSize {
		return recordHeaderSize, true
	}
	size += recordHeaderSize
	return size, len(b) >= size
}

// Close does nothing, because the loop closes the socket.
func (*tlsSession) Close() error { return nil }

// LocalAddr returns the broker's address.
func (s *tlsSession) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(s.conn.local) }

// RemoteAddr returns the client's address.
func (s *tlsSession) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(s.conn.remote) }

// SetDeadline does nothing. The loop's idle timeout closes a connection that stalls.
func (*tlsSession) SetDeadline(time.Time) error { return nil }

// SetReadDeadline does nothing.
func (*tlsSession) SetReadDeadline(time.Time) error { return nil }

// SetWriteDeadline does nothing.
func (*tlsSession) SetWriteDeadline(time.Time) error { return nil }
