package sockacct

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"runtime"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// loadCounter loads a counter and closes it when the test ends.
func loadCounter(tb testing.TB, o Options) *Counter {
	tb.Helper()
	testenv.NeedRoot(tb)
	c, err := Load(o)
	if err != nil {
		tb.Fatalf("Load(%+v) = %v", o, err)
	}
	tb.Cleanup(func() {
		if err := c.Close(); err != nil {
			tb.Errorf("Close() = %v", err)
		}
	})
	return c
}

// namespace is a private network namespace for one test, with its loopback interface up.
type namespace struct {
	work   chan func()
	cookie uint64
}

// newNamespace creates a network namespace that exists until the test ends. A goroutine stays in the namespace and runs
// the functions that are sent to ns.work.
func newNamespace(tb testing.TB) *namespace {
	tb.Helper()
	testenv.NeedRoot(tb)
	ns := &namespace{work: make(chan func())}
	ready := make(chan error, 1)
	go func() {
		runtime.LockOSThread() //nolint:forbidigo // the thread stays locked, so that it exits with the goroutine
		ready <- ns.unshare()
		for f := range ns.work {
			f()
		}
	}()
	if err := <-ready; err != nil {
		tb.Fatalf("make a network namespace: %v", err)
	}
	tb.Cleanup(func() { close(ns.work) })
	return ns
}

// unshare moves the calling thread into a new network namespace, stores the namespace's cookie, and brings up the
// loopback interface.
func (ns *namespace) unshare() error {
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return err
	}
	lo, err := netlink.LinkByName("lo")
	if err != nil {
		return err
	}
	ns.cookie, err = NetnsCookie()
	if err != nil {
		return err
	}
	return netlink.LinkSetUp(lo)
}

// runInside runs f in the namespace.
func (ns *namespace) runInside(f func() error) error {
	result := make(chan error, 1)
	ns.work <- func() { result <- f() }
	return <-result
}

// setSysctl sets one of the namespace's sysctls. The name is a path below /proc/sys/net.
func (ns *namespace) setSysctl(tb testing.TB, name, value string) {
	tb.Helper()
	err := ns.runInside(func() error { return os.WriteFile("/proc/sys/net/"+name, []byte(value), 0) })
	if err != nil {
		tb.Fatalf("set %s: %v", name, err)
	}
}

// listen opens a listener in the namespace, and returns the listener and its port. The listener is closed when the test
// ends.
func (ns *namespace) listen(tb testing.TB, address string) (*net.TCPListener, uint16) {
	tb.Helper()
	var l net.Listener
	err := ns.runInside(func() (err error) {
		l, err = net.Listen("tcp", address)
		return err
	})
	if err != nil {
		tb.Fatalf("listen on %s: %v", address, err)
	}
	tb.Cleanup(func() { closeQuietly(l) })
	return l.(*net.TCPListener), uint16(l.Addr().(*net.TCPAddr).Port)
}

// socket creates a blocking TCP socket in the namespace, with the address family of the given destination.
func (ns *namespace) socket(to netip.AddrPort) (int, error) {
	family := unix.AF_INET
	if to.Addr().Is6() {
		family = unix.AF_INET6
	}
	fd := -1
	err := ns.runInside(func() (err error) {
		fd, err = unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
		return err
	})
	return fd, err
}

func sockaddr(a netip.AddrPort) unix.Sockaddr {
	if a.Addr().Is4() {
		return &unix.SockaddrInet4{Port: int(a.Port()), Addr: a.Addr().As4()}
	}
	return &unix.SockaddrInet6{Port: int(a.Port()), Addr: a.Addr().As16()}
}

// connect opens a client socket to target and returns its descriptor. It first binds the socket to source, unless
// source is the zero address.
func (ns *namespace) connect(source netip.Addr, target netip.AddrPort) (int, error) {
	fd, err := ns.socket(target)
	if err != nil {
		return -1, err
	}
	if source.IsValid() {
		err = unix.Bind(fd, sockaddr(netip.AddrPortFrom(source, 0)))
	}
	if err == nil {
		err = connectFD(fd, target)
	}
	if err != nil {
		closeFD(fd)
		return -1, fmt.Errorf("connect to %s: %w", target, err)
	}
	return fd, nil
}

// connectFD connects a blocking socket. If a signal interrupts the call, it waits for the connection attempt to finish.
func connectFD(fd int, to netip.AddrPort) error {
	err := unix.Connect(fd, sockaddr(to))
	if errors.Is(err, unix.EINTR) { // the kernel continues to connect; wait for the result
		pollFDs := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}
		const noTimeout = -1
		for {
			if _, err = unix.Poll(pollFDs, noTimeout); !errors.Is(err, unix.EINTR) {
				break
			}
		}
		var errno int
		if errno, err = unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ERROR); err == nil && errno != 0 {
			err = unix.Errno(errno)
		}
	}
	return err
}

// mustConnect opens a client socket to the given address and returns its descriptor. The kernel chooses the source
// address.
func (ns *namespace) mustConnect(tb testing.TB, to netip.AddrPort) int {
	tb.Helper()
	fd, err := ns.connect(netip.Addr{}, to)
	if err != nil {
		tb.Fatal(err)
	}
	return fd
}

func write(tb testing.TB, fd int, b []byte) {
	tb.Helper()
	if n, err := unix.Write(fd, b); err != nil || n != len(b) {
		tb.Fatalf("write %d bytes = %d, %v", len(b), n, err)
	}
}

// closeFD closes a descriptor and ignores the error, because the kernel releases the descriptor in any case.
func closeFD(fd int) { _ = unix.Close(fd) }

func closeQuietly(c io.Closer) { _ = c.Close() }

func loopback(port uint16) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), port)
}

func loopback6(port uint16) netip.AddrPort { return netip.AddrPortFrom(netip.IPv6Loopback(), port) }

// watch starts counting a whole port of the namespace. Ports with the same non-zero group also share a gauge.
func watch(tb testing.TB, c *Counter, ns *namespace, port uint16, group uint32) {
	tb.Helper()
	if err := c.Watch(ns.cookie, port, group); err != nil {
		tb.Fatal(err)
	}
}

// readCounts returns the current counts of a watched port.
func readCounts(tb testing.TB, c *Counter, ns *namespace, port uint16) Port {
	tb.Helper()
	p, err := c.Port(ns.cookie, port)
	if err != nil {
		tb.Fatal(err)
	}
	return p
}

// pollUntil calls the get function until the ok function accepts its result, and returns that result. On a timeout it
// fails the test and logs the last result.
func pollUntil[V any](tb testing.TB, description string, get func() V, ok func(V) bool) (last V) {
	tb.Helper()
	defer func() {
		if tb.Failed() {
			tb.Logf("%s: last seen %+v", description, last)
		}
	}()
	testenv.Eventually(tb, description, func() bool {
		last = get()
		return ok(last)
	})
	return last
}

// skipWithoutSeeding skips tb before Linux 6.12. A later kernel can seed, so there it fails tb.
func skipWithoutSeeding(tb testing.TB, why string) {
	tb.Helper()
	var name unix.Utsname
	if err := unix.Uname(&name); err != nil {
		tb.Fatal(err)
	}
	var major, minor int
	if _, err := fmt.Sscanf(unix.ByteSliceToString(name.Release[:]), "%d.%d", &major, &minor); err != nil {
		tb.Fatal(err)
	}
	if major > 6 || major == 6 && minor >= 12 {
		tb.Fatalf("seeding failed on Linux %d.%d: %s", major, minor, why)
	}
	tb.Skipf("seeding needs Linux 6.12: %s", why)
}

// waitForCounts polls a port's counts until the ok function accepts them, and returns the accepted counts.
func waitForCounts(tb testing.TB, c *Counter, ns *namespace, port uint16, description string, ok func(Port) bool) Port {
	tb.Helper()
	return pollUntil(tb, description, func() Port { return readCounts(tb, c, ns, port) }, ok)
}

// expectNothingLost fails the test if the eBPF programs could not count some event.
func expectNothingLost(tb testing.TB, c *Counter) {
	tb.Helper()
	lost, err := c.Lost()
	if err != nil || len(lost) > 0 {
		tb.Errorf("Lost() = %v, %v, want nothing lost", lost, err)
	}
}

// waitForZeroCounts waits until a port has no established or served connections, and each opened or seeded connection
// has been counted as closed.
func waitForZeroCounts(tb testing.TB, c *Counter, ns *namespace, port uint16) {
	tb.Helper()
	waitForCounts(tb, c, ns, port, "all gauges return to zero", func(p Port) bool {
		noneEstablished := p.Established == 0 && p.TLS == 0 && p.Plaintext == 0 && p.Undecided == 0 && p.Unknown == 0
		noneServed := p.Gauge.Served == 0 && p.Gauge.ServedTLS == 0 && p.Gauge.ServedPlaintext == 0
		allClosed := p.Opened+p.Seeded == p.Closed
		return noneEstablished && noneServed && allClosed
	})
}
