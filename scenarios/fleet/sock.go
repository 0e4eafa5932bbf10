package fleet

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/nonblock"
)

// sock wraps a non-blocking socket as a [net.Conn] for crypto/tls. It blocks by waiting for the fleet's epoll loop, so
// it needs no goroutine between calls. Only the client's owner may use it, except for wake and interrupt.
type sock struct {
	fd          int
	ready       chan struct{} // signals an event on the socket; has capacity 1
	deadline    time.Time
	blocking    bool // if false, Read and Write return errWouldBlock instead of waiting
	interrupted atomic.Bool
	sent        bool // at least one byte has been written
}

var _ net.Conn = (*sock)(nil)

// errWouldBlock is a temporary [net.Error], so crypto/tls does not treat it as fatal for the connection.
var errWouldBlock error = wouldBlockError{}

type wouldBlockError struct{}

func (wouldBlockError) Error() string   { return "the operation would block" }
func (wouldBlockError) Timeout() bool   { return true }
func (wouldBlockError) Temporary() bool { return true }

// wake makes the current or the next call of [sock.wait] return, so that the owner checks the socket again.
func (s *sock) wake() {
	select {
	case s.ready <- struct{}{}:
	default:
	}
}

// interrupt makes the current and later calls of [sock.wait] fail with errAbandoned, until the interrupted flag is
// cleared.
func (s *sock) interrupt() {
	s.interrupted.Store(true)
	s.wake()
}

// wait blocks until the socket may be ready, the deadline passes or the socket is interrupted. It can return nil
// although the socket is not ready.
func (s *sock) wait() error {
	if s.interrupted.Load() {
		return errAbandoned
	}
	remaining := time.Until(s.deadline)
	if remaining <= 0 {
		return os.ErrDeadlineExceeded
	}
	timer := time.NewTimer(remaining)
	defer timer.Stop()
	select {
	case <-s.ready:
	case <-timer.C:
		return os.ErrDeadlineExceeded
	}
	if s.interrupted.Load() {
		return errAbandoned
	}
	return nil
}

// Read implements [net.Conn]. If no data has arrived, it waits, or returns errWouldBlock if the blocking field is
// false.
func (s *sock) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	for {
		n, err := nonblock.Read(s.fd, b)
		switch {
		case err == nil && n == 0:
			return 0, io.EOF
		case err == nil:
			return n, nil
		case errors.Is(err, unix.EINTR):
		case !errors.Is(err, unix.EAGAIN):
			return 0, os.NewSyscallError("read", err)
		case !s.blocking:
			return 0, errWouldBlock
		default:
			if err := s.wait(); err != nil {
				return 0, err
			}
		}
	}
}

// Write implements [net.Conn]. If the send buffer is full, it waits, or returns errWouldBlock if the blocking field is
// false.
func (s *sock) Write(b []byte) (int, error) {
	written := 0
	for written < len(b) {
		n, err := nonblock.Send(s.fd, b[written:])
		switch {
		case err == nil:
			written += n
			s.sent = true
		case errors.Is(err, unix.EINTR):
		case !errors.Is(err, unix.EAGAIN):
			return written, os.NewSyscallError("write", err)
		case !s.blocking:
			return written, errWouldBlock
		default:
			if err := s.wait(); err != nil {
				return written, err
			}
		}
	}
	return written, nil
}

// connect binds to the source address, if that is valid, connects to the target and waits for the TCP handshake. Once
// the handshake has started, it calls the register function, which adds the socket to the epoll loop.
func (s *sock) connect(source netip.Addr, target netip.AddrPort, register func() error) error {
	if err := nonblock.Enable(s.fd, unix.IPPROTO_TCP, unix.TCP_NODELAY); err != nil {
		return os.NewSyscallError("setsockopt TCP_NODELAY", err)
	}
	if source.IsValid() {
		// Without this option, bind searches for a port that is free towards every target. That is slow, and runs out
		// of ports early.
		if err := nonblock.Enable(s.fd, unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT); err != nil {
			return os.NewSyscallError("setsockopt IP_BIND_ADDRESS_NO_PORT", err)
		}
		if err := nonblock.Bind(s.fd, netip.AddrPortFrom(source, 0)); err != nil {
			return fmt.Errorf("bind to %v: %w", source, err)
		}
	}
	err := nonblock.Connect(s.fd, target)
	for errors.Is(err, unix.EINTR) {
		err = nonblock.Connect(s.fd, target)
	}
	if err != nil && !errors.Is(err, unix.EINPROGRESS) && !errors.Is(err, unix.EALREADY) {
		return os.NewSyscallError("connect", err)
	}
	if err := register(); err != nil {
		return err
	}
	return s.waitConnected()
}

// waitConnected waits until the TCP handshake has completed or failed.
func (s *sock) waitConnected() error {
	for {
		code, err := nonblock.Option[int32](s.fd, unix.SOL_SOCKET, unix.SO_ERROR)
		if err != nil {
			return os.NewSyscallError("getsockopt SO_ERROR", err)
		}
		if code != 0 {
			return os.NewSyscallError("connect", unix.Errno(code))
		}
		_, err = unix.Getpeername(s.fd)
		if err == nil {
			return nil
		}
		if !errors.Is(err, unix.ENOTCONN) {
			return os.NewSyscallError("getpeername", err)
		}
		if err := s.wait(); err != nil {
			return err
		}
	}
}

// local returns the socket's local address, which is valid once the connect has started.
func (s *sock) local() netip.AddrPort {
	sa, err := unix.Getsockname(s.fd)
	if err != nil {
		return netip.AddrPort{}
	}
	switch sa := sa.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(sa.Addr), uint16(sa.Port))
	case *unix.SockaddrInet6:
		return netip.AddrPortFrom(netip.AddrFrom16(sa.Addr).Unmap(), uint16(sa.Port))
	}
	return netip.AddrPort{}
}

func addressFamily(a netip.Addr) int {
	if a.Is4() {
		return unix.AF_INET
	}
	return unix.AF_INET6
}

// Close implements [net.Conn] and does nothing. The client closes its socket itself, in the way that [How] selects.
func (*sock) Close() error { return nil }

// LocalAddr implements [net.Conn].
func (s *sock) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(s.local()) }

// RemoteAddr implements [net.Conn] and returns nil. crypto/tls uses it only without a ServerName, and clients always
// set one.
func (*sock) RemoteAddr() net.Addr { return nil }

// SetDeadline sets the deadline for all later reads and writes.
func (s *sock) SetDeadline(t time.Time) error {
	s.deadline = t
	return nil
}

// SetReadDeadline calls SetDeadline: reads and writes share one deadline.
func (s *sock) SetReadDeadline(t time.Time) error { return s.SetDeadline(t) }

// SetWriteDeadline calls SetDeadline: reads and writes share one deadline.
func (s *sock) SetWriteDeadline(t time.Time) error { return s.SetDeadline(t) }
