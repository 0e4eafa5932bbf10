package network

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"unique"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/broker/internal/panics"
	"github.com/brokerlab/brokerlab/internal/base/tlsstate"
)

var errNoTLSConfig = errors.New("listener has no TLS configuration")

// bufferedCiphertext returns the ciphertext that has been read but not processed.
func (s *tlsSession) bufferedCiphertext() []byte {
	if s.buffered == nil {
		return nil
	}
	return s.buffered.data
}

// startHandshake runs the TLS handshake on a new goroutine, as soon as the handshake limiter has a token. That
// goroutine posts the result to the loop, and c.runState stays busy until then. If the listener has no TLS
// configuration, it closes the connection instead.
func (l *loop) startHandshake(c *Conn) {
	var config *tls.Config
	if l.listener.TLS != nil {
		config = l.listener.TLS()
	}
	if config == nil {
		l.close(c, ReasonTLSFailed, errNoTLSConfig)
		return
	}
	s := c.session
	s.handshake = &handshakeState{wake: make(chan struct{}, 1)}
	s.tls = tls.Server(s, config)
	c.phase = phaseHandshake
	l.server.running.Add(1)
	l.server.handshakeLimiter.start(func() {
		defer l.server.running.Done()
		tlsstate.GrowStack(0) // grow the stack while that is still cheap; the argument must be 0
		err := s.runHandshake()
		if err != nil && !errors.Is(err, net.ErrClosed) && handshakeReason(err) == ReasonTLSFailed {
			c.Explain(s.handshakeFailure(err))
		}
		l.post(task{conn: c, kind: taskHandshakeDone, err: err})
	})
}

// runHandshake performs the TLS handshake, or returns [net.ErrClosed] if the connection is already closed. The caller
// must hold a token of the handshake limiter, which runHandshake releases.
func (s *tlsSession) runHandshake() error {
	s.handshake.holdsToken = true
	err := net.ErrClosed
	s.conn.mu.Lock()
	closed := s.conn.closed
	s.conn.mu.Unlock()
	if !closed {
		func() {
			defer s.conn.loop.server.options.Panics.Catch(&err)
			err = s.tls.Handshake() //nolint:noctx // HandshakeContext would cost a goroutine. The loop interrupts a handshake by closing its socket.
		}()
	}
	if s.handshake.holdsToken {
		s.conn.loop.server.handshakeLimiter.release()
	}
	return err
}

// finishHandshake continues on the loop after a handshake has ended with err. If the handshake failed, it closes the
// connection. Otherwise it opens the connection, frees the memory that crypto/tls kept from the handshake, and serves
// the first requests.
func (l *loop) finishHandshake(c *Conn, err error) {
	s := c.session
	s.handshake = nil
	if err != nil {
		reason := handshakeReason(err)
		if reason == ReasonTLSFailed {
			l.listener.handshakeFailures.Add(1)
		}
		l.close(c, reason, err)
		return
	}
	l.listener.handshakes.Add(1)
	c.timestamps.mark(&c.timestamps.handshakeDone, l.server.clock.now())
	l.listener.handshaking.Add(-1)
	c.phase = phaseOpen
	c.drained = false
	state := s.tls.ConnectionState()
	c.tlsInfo.Store(l.server.newTLSInfo(&state))
	l.open(c, &state)
	l.server.tlsFields.ForgetHandshake(s.tls)
	if err := l.server.tlsFields.DropBuffers(s.tls); err != nil {
		l.close(c, ReasonTLSFailed, err)
		return
	}
	l.serve(c)
}

// handshakeReason returns the close reason for a handshake error. It distinguishes a client that disconnected from a
// TLS failure.
func handshakeReason(err error) Reason {
	switch {
	case errors.Is(err, panics.ErrRecovered):
		return ReasonInternalError
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return ReasonClientClosed
	case errors.Is(err, unix.ECONNRESET), errors.Is(err, unix.EPIPE), errors.Is(err, unix.ETIMEDOUT):
		return ReasonClientReset
	default:
		return ReasonTLSFailed
	}
}

// newTLSInfo extracts the details of a handshake that are kept for the life of the connection. Strings that many
// connections share are interned with [unique.Make].
func (s *Server) newTLSInfo(state *tls.ConnectionState) *TLSInfo {
	info := &TLSInfo{
		Version:     state.Version,
		CipherSuite: state.CipherSuite,
		ServerName:  unique.Make(state.ServerName).Value(),
		Resumed:     state.DidResume,
	}
	if len(state.PeerCertificates) > 0 {
		cert := state.PeerCertificates[0]
		info.Subject = unique.Make(s.options.Subject(cert)).Value()
		info.Serial = cert.SerialNumber.String()
		info.NotAfter = cert.NotAfter
	}
	return info
}
