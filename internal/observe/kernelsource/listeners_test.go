package kernelsource

import (
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/broker"
)

func TestWholePortWatcherSeesListenersThatOtherClientsWatch(t *testing.T) {
	needAccounting(t)
	socket := filepath.Join(t.TempDir(), "kernel.sock")
	startOwner(t, socket, Options{})
	n := newTestNetns(t)
	l, port := n.listenOn(t, "127.0.0.1:9092")
	own := mustDial(t, socket, n)
	if err := own.WatchListener(netip.MustParseAddrPort("127.0.0.1:9092")); err != nil {
		t.Fatal(err)
	}
	_, server := n.connect(t, l)
	mustWrite(t, server, "x")

	whole := mustDial(t, socket, n)
	mustWatch(t, whole, port)
	r := mustReport(t, whole)
	if len(r.Ports) != 1 || r.Ports[0].Opened != 1 || r.Ports[0].Listening != 1 || r.Group.ServedMax != 1 || r.Exactness != broker.KernelExact {
		t.Errorf("report of the port = %+v, want the one row of its listener, with its history", r)
	}

	n.listenOn(t, "127.0.0.2:9092")
	err := n.do(func() error {
		var d net.Dialer
		conn, err := d.DialContext(t.Context(), "tcp", "127.0.0.2:9092")
		if err == nil {
			t.Cleanup(func() { mustClose(t, conn) })
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	awaitReport(t, whole, "both listeners", func(r broker.KernelReport) bool { return len(r.Ports) == 2 && r.Group.Established == 2 })
	if r := mustReport(t, own); len(r.Ports) != 1 || r.Group.Established != 1 || r.Ports[0].AcceptQueue != 0 || r.Exactness != broker.KernelExact {
		t.Errorf("report of the listener = %+v, want only its own connection", r)
	}
}

func TestAnIPv4MappedWildcardIsCountedFromTheSocketTable(t *testing.T) {
	needAccounting(t)
	fd, err := unix.Socket(unix.AF_INET6, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Skip(err)
	}
	file := os.NewFile(uintptr(fd), "listener")
	defer mustClose(t, file)
	if err = unix.Bind(fd, &unix.SockaddrInet6{Addr: netip.IPv4Unspecified().As16()}); err == nil {
		err = unix.Listen(fd, 1)
	}
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.FileListener(file)
	if err != nil {
		t.Fatal(err)
	}
	defer mustClose(t, l)
	o, err := Observe(Target{Address: netip.IPv4Unspecified(), Ports: []uint16{uint16(l.Addr().(*net.TCPAddr).Port)}}, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer mustClose(t, o)
	var host *testNetns
	host.connect(t, l.(*net.TCPListener))
	seen, err := o.Report(t.Context())
	if r := seen.Report; err != nil || r.Mode != broker.KernelModeSockDiag || r.Group.Established != 1 || !strings.Contains(r.Why, "::ffff:0.0.0.0") {
		t.Errorf("Report() = %+v, %v, want one connection from the socket table, and why", r, err)
	}
}

// Go's listeners use MPTCP where the kernel has it, and then the socket table shows a subflow in place of the process's socket.
func TestTargetWithOnlyAPIDObservesTheListenersOfThatProcess(t *testing.T) {
	var host *testNetns
	l, port := host.listen(t)
	host.connect(t, l)
	o, err := Observe(Target{PID: os.Getpid()}, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer mustClose(t, o)
	seen, err := o.Report(t.Context())
	if rows := seen.Report.Ports; err != nil || len(rows) != 1 || rows[0].Port != port || rows[0].Established != 1 {
		t.Errorf("Report() = %+v, %v, want the one connection of port %d", seen, err, port)
	}
}
