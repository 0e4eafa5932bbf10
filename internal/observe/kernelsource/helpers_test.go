package kernelsource

import (
	"context"
	"net"
	"net/netip"
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/observe/kernel"
)

// testNetns is a network namespace that belongs to one test. A nil *testNetns stands for the process's own namespace.
type testNetns struct {
	work chan func()
	file *os.File
}

// newTestNetns creates a network namespace, with a dedicated thread in it that runs the functions passed to
// [testNetns.do]. It skips the test without root.
func newTestNetns(t *testing.T) *testNetns {
	t.Helper()
	testenv.NeedRoot(t)
	n := &testNetns{work: make(chan func())}
	ready := make(chan error, 1)
	go func() {
		runtime.LockOSThread() //nolint:forbidigo // never unlocked: the thread ends with the goroutine
		ready <- n.unshare()
		for f := range n.work {
			f()
		}
	}()
	if err := <-ready; err != nil {
		t.Fatalf("make a network namespace: %v", err)
	}
	t.Cleanup(func() {
		close(n.work)
		mustClose(t, n.file)
	})
	return n
}

// unshare moves the calling thread into a new network namespace, stores the namespace's file in n.file, and brings up
// the loopback interface.
func (n *testNetns) unshare() error {
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return err
	}
	file, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return err
	}
	n.file = file
	lo, err := netlink.LinkByName("lo")
	if err != nil {
		return err
	}
	return netlink.LinkSetUp(lo)
}

// do runs f in the namespace.
func (n *testNetns) do(f func() error) error {
	if n == nil {
		return f()
	}
	result := make(chan error, 1)
	n.work <- func() { result <- f() }
	return <-result
}

// listen listens on a free port of the wildcard address.
func (n *testNetns) listen(t *testing.T) (l *net.TCPListener, port uint16) {
	t.Helper()
	return n.listenOn(t, ":0")
}

// listenOn listens on address in the namespace until the test ends. It returns the listener and its port.
func (n *testNetns) listenOn(t *testing.T, address string) (l *net.TCPListener, port uint16) {
	t.Helper()
	var bound net.Listener
	err := n.do(func() (err error) {
		lc := net.ListenConfig{}
		bound, err = lc.Listen(t.Context(), "tcp", address)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	l, _ = bound.(*net.TCPListener)
	t.Cleanup(func() { _ = l.Close() })
	addr, _ := l.Addr().(*net.TCPAddr)
	return l, uint16(addr.Port)
}

// connect dials l over loopback, accepts the connection and returns both ends.
func (n *testNetns) connect(t *testing.T, l *net.TCPListener) (client net.Conn, server *net.TCPConn) {
	t.Helper()
	addr, _ := l.Addr().(*net.TCPAddr)
	err := n.do(func() (err error) {
		d := net.Dialer{}
		target := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), uint16(addr.Port))
		client, err = d.DialContext(t.Context(), "tcp", target.String())
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	server, err = l.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	return client, server
}

func mustWrite(t *testing.T, conn net.Conn, payload string) {
	t.Helper()
	if _, err := conn.Write([]byte(payload)); err != nil {
		t.Fatal(err)
	}
}

const (
	tlsClientHello   = "\x16\x03\x01\x02\x00\x01"
	plaintextRequest = "\x00\x00\x00\x14\x00\x12"
)

func mustClose(t *testing.T, c interface{ Close() error }) {
	t.Helper()
	if err := c.Close(); err != nil {
		t.Error(err)
	}
}

func localSource(t *testing.T, mode Mode, without ...kernel.Feature) broker.KernelSource {
	t.Helper()
	set := kernel.Set{}
	for _, f := range without {
		set[f] = true
	}
	s, err := Local(mode, Options{Without: set})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { mustClose(t, s) })
	return s
}

func mustWatch(t *testing.T, s broker.KernelSource, ports ...uint16) {
	t.Helper()
	if err := s.Watch(ports); err != nil {
		t.Fatal(err)
	}
}

func mustReport(t *testing.T, s broker.KernelSource) broker.KernelReport {
	t.Helper()
	r, err := s.Report(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// awaitReport polls s until a report matches, and returns that report. It fails the test after 30 seconds.
func awaitReport(t *testing.T, s broker.KernelSource, description string, matches func(broker.KernelReport) bool) broker.KernelReport {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for {
		r, err := s.Report(t.Context())
		if err == nil && matches(r) {
			return r
		}
		if ctx.Err() != nil {
			t.Fatalf("%s: still %+v, %v", description, r, err)
		}
		<-time.After(5 * time.Millisecond)
	}
}
