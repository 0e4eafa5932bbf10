package harness

import (
	"errors"
	"net/netip"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// TCPSocket is a blocking socket that may share its port.
type TCPSocket struct{ FD int }

// BoundSocket returns a socket that is bound to addr, and closed with the test at the latest.
func BoundSocket(t *testing.T, addr netip.AddrPort, v6only bool) *TCPSocket {
	t.Helper()
	family := unix.AF_INET
	if addr.Addr().Is6() {
		family = unix.AF_INET6
	}
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	Must(t, err)
	s := &TCPSocket{fd}
	t.Cleanup(s.Close)
	Must(t, unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1))
	Must(t, unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEPORT, 1))
	if v6only {
		Must(t, unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_V6ONLY, 1))
	}
	Must(t, unix.Bind(fd, Sockaddr(addr)))
	return s
}

// Sockaddr converts an address for a system call.
func Sockaddr(a netip.AddrPort) unix.Sockaddr {
	if a.Addr().Is4() {
		return &unix.SockaddrInet4{Port: int(a.Port()), Addr: a.Addr().As4()}
	}
	return &unix.SockaddrInet6{Port: int(a.Port()), Addr: a.Addr().As16()}
}

// Uninterrupted repeats a system call that a signal interrupted.
func Uninterrupted(call func() error) error {
	for {
		if err := call(); !errors.Is(err, syscall.EINTR) {
			return err
		}
	}
}

// Connect blocks until the connection is established or has failed.
func (s *TCPSocket) Connect(to netip.AddrPort) error {
	return Uninterrupted(func() error { return unix.Connect(s.FD, Sockaddr(to)) })
}

// Send writes a few bytes.
func (s *TCPSocket) Send(t *testing.T) {
	t.Helper()
	_, err := unix.Write(s.FD, []byte("payload"))
	Must(t, err)
}

// Close closes the socket. It is safe to call twice.
func (s *TCPSocket) Close() {
	if s.FD >= 0 {
		_ = unix.Close(s.FD)
		s.FD = -1
	}
}
