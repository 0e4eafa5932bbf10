package netlab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/netns"
)

// dial opens a TCP connection from the namespace ns. Only socket(2) runs inside the namespace, so a pending connection
// occupies no thread. If source is the zero value, the kernel chooses the source address.
func dial(ctx context.Context, ns *netns.Handle, source netip.Addr, dest netip.AddrPort) (net.Conn, error) {
	dest = netip.AddrPortFrom(dest.Addr().Unmap(), dest.Port())
	family := unix.AF_INET
	if dest.Addr().Is6() {
		family = unix.AF_INET6
	}
	fd, err := ns.Socket(family)
	if err != nil {
		return nil, err
	}
	socket := os.NewFile(uintptr(fd), "tcp")
	defer socket.Close() //nolint:errcheck // net.FileConn duplicates the descriptor
	if source.IsValid() {
		// Let connect choose the port, which then has to be unique only per destination. If bind chose it, ports would
		// run out sooner.
		if err := unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1); err != nil {
			return nil, os.NewSyscallError("setsockopt IP_BIND_ADDRESS_NO_PORT", err)
		}
		if err := unix.Bind(fd, toSockaddr(netip.AddrPortFrom(source.Unmap(), 0))); err != nil {
			return nil, fmt.Errorf("bind %s: %w", source, err)
		}
	}
	// Return the error type of net.Dial, which clients inspect to decide whether to retry.
	if err := connect(ctx, socket, dest); err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(dest), Err: err}
	}
	return net.FileConn(socket)
}

// connect starts a non-blocking connect on socket, and waits in Go's poller until it completes or ctx ends.
func connect(ctx context.Context, socket *os.File, dest netip.AddrPort) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	// A deadline in the past interrupts raw.Write below.
	stop := context.AfterFunc(ctx, func() { _ = socket.SetWriteDeadline(time.Unix(1, 0)) })
	defer stop()
	started := false
	var result error
	// raw.Write calls this function immediately, and then whenever the socket is writable, until the function returns
	// true.
	err = raw.Write(func(fd uintptr) bool {
		if !started {
			started = true
			result = os.NewSyscallError("connect", unix.Connect(int(fd), toSockaddr(dest)))
			return !errors.Is(result, unix.EINPROGRESS)
		}
		var done bool
		done, result = connectResult(int(fd))
		return done
	})
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return errors.Join(err, result)
}

// connectResult reports whether a non-blocking connect has finished, and returns its error if it failed.
func connectResult(fd int) (done bool, err error) {
	code, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ERROR)
	if err != nil {
		return true, os.NewSyscallError("getsockopt SO_ERROR", err)
	}
	if code != 0 {
		return true, os.NewSyscallError("connect", unix.Errno(code))
	}
	_, err = unix.Getpeername(fd)
	return err == nil, nil // without a peer, the wakeup was spurious and the connect is still pending
}

func toSockaddr(a netip.AddrPort) unix.Sockaddr {
	if a.Addr().Is4() {
		return &unix.SockaddrInet4{Addr: a.Addr().As4(), Port: int(a.Port())}
	}
	return &unix.SockaddrInet6{Addr: a.Addr().As16(), Port: int(a.Port())}
}
