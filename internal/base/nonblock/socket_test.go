package nonblock

import (
	"errors"
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// bound returns a socket on a free port of addr, and that port as the standard call reports it.
func bound(t *testing.T, family int, addr netip.Addr) (int, netip.AddrPort) {
	t.Helper()
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if errors.Is(err, unix.EAFNOSUPPORT) {
		t.Skip("the kernel has no IPv6")
	}
	must(t, err)
	t.Cleanup(func() { _ = unix.Close(fd) })
	if err = Bind(fd, netip.AddrPortFrom(addr, 0)); family == unix.AF_INET6 && errors.Is(err, unix.EADDRNOTAVAIL) {
		t.Skip("loopback has no IPv6 address")
	}
	must(t, err)
	must(t, unix.SetNonblock(fd, true))
	local, err := unix.Getsockname(fd)
	must(t, err)
	if v4, ok := local.(*unix.SockaddrInet4); ok {
		return fd, netip.AddrPortFrom(addr, uint16(v4.Port))
	}
	return fd, netip.AddrPortFrom(addr, uint16(local.(*unix.SockaddrInet6).Port))
}

func await(fd int, event int16) {
	for n := -1; n < 0; {
		n, _ = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: event}}, 60_000)
	}
}

func TestSocketsConnectFromTheirBoundAddress(t *testing.T) {
	for family, addr := range map[int]string{unix.AF_INET: "127.0.0.7", unix.AF_INET6: "::1"} {
		t.Run(addr, func(t *testing.T) {
			listening, target := bound(t, family, netip.MustParseAddr(addr))
			client, source := bound(t, family, netip.MustParseAddr(addr))
			must(t, unix.Listen(listening, 1))
			if _, _, err := Accept(listening); !errors.Is(err, unix.EAGAIN) {
				t.Fatalf("Accept() = %v, want EAGAIN", err)
			}
			if err := Connect(client, target); !errors.Is(err, unix.EINPROGRESS) {
				must(t, err)
			}
			await(listening, unix.POLLIN)
			server, peer, err := Accept(listening)
			must(t, err)
			defer unix.Close(server)
			if peer != source {
				t.Errorf("peer = %v, want %v", peer, source)
			}
			must(t, Enable(client, unix.IPPROTO_TCP, unix.TCP_NODELAY))
			if on, _ := Option[int32](client, unix.IPPROTO_TCP, unix.TCP_NODELAY); on != 1 {
				t.Errorf("TCP_NODELAY = %d, want 1", on)
			}
			_, err = Send(client, []byte("abc"))
			must(t, err)
			await(server, unix.POLLIN)
			if info, _ := Option[unix.TCPInfo](server, unix.IPPROTO_TCP, unix.TCP_INFO); info.Bytes_received != 3 {
				t.Errorf("bytes received = %d, want 3", info.Bytes_received)
			}
		})
	}
}
