package kernelsource

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/observe/kernel"
)

// startOwner serves kernel counts on a Unix socket until stop is called or the test ends.
func startOwner(t *testing.T, socket string, o Options) (stop func()) {
	t.Helper()
	lis, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	done := make(chan error, 1)
	go func() { done <- Serve(ctx, lis, o) }()
	stopped := false
	stop = func() {
		if stopped {
			return
		}
		stopped = true
		cancel()
		if err := <-done; err != nil {
			t.Errorf("Serve() = %v", err)
		}
	}
	t.Cleanup(stop)
	return stop
}

// mustDial returns a client of the lab owner at socket, which reports on namespace n, or on this process's namespace if
// n is nil. The client is closed when the test ends.
func mustDial(t *testing.T, socket string, n *testNetns) *Client {
	t.Helper()
	var file *os.File
	if n != nil {
		file = n.file
	}
	c, err := Dial(socket, file)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { mustClose(t, c) })
	return c
}

func TestOneOwnerCountsForBrokersInManyNamespaces(t *testing.T) {
	needAccounting(t)
	socket := filepath.Join(t.TempDir(), "kernel.sock")
	startOwner(t, socket, Options{})
	var clients []*Client
	var nodes []*testNetns
	var listeners []*net.TCPListener
	for range 3 {
		n := newTestNetns(t)
		l, port := n.listenOn(t, ":9092")
		c := mustDial(t, socket, n)
		mustWatch(t, c, port)
		clients, nodes, listeners = append(clients, c), append(nodes, n), append(listeners, l)
	}
	for i, n := range nodes {
		for range i + 1 {
			client, server := n.connect(t, listeners[i])
			mustWrite(t, client, tlsClientHello)
			mustWrite(t, server, "x")
		}
	}
	for i, c := range clients {
		r := awaitReport(t, c, "as many as were made here", func(r broker.KernelReport) bool {
			return r.Group.TLS == int64(i+1) && r.Group.Served == int64(i+1)
		})
		if r.Exactness != broker.KernelExact || r.Ports[0].Port != 9092 || r.Ports[0].Backlog == 0 || r.Ports[0].Sources[0].Count != int64(i+1) {
			t.Errorf("report of node %d = %+v, want it exact and its own", i, r)
		}
		sockets, err := c.Sockets(t.Context(), 9092)
		if err != nil || len(sockets) != i+1 {
			t.Errorf("Sockets() of node %d = %d, %v, want %d", i, len(sockets), err, i+1)
		}
	}
}

func TestRestartedBrokerKeepsCountsAndResetsHighWaterMarks(t *testing.T) {
	needAccounting(t)
	socket := filepath.Join(t.TempDir(), "kernel.sock")
	startOwner(t, socket, Options{})
	n := newTestNetns(t)
	l, port := n.listenOn(t, ":9092")
	first := mustDial(t, socket, n)
	mustWatch(t, first, port)
	var served []*net.TCPConn
	for range 3 {
		_, server := n.connect(t, l)
		mustWrite(t, server, "x")
		served = append(served, server)
	}
	awaitReport(t, first, "three", func(r broker.KernelReport) bool { return r.Group.ServedMax == 3 })
	n.connect(t, l) // this connection is never served and stays open
	otherWatcher := mustDial(t, socket, n)
	mustWatch(t, otherWatcher, port)
	if r := mustReport(t, otherWatcher); r.Group.ServedMax != 3 {
		t.Errorf("a second watcher's mark = %d, want 3: looking disturbs nobody", r.Group.ServedMax)
	}
	mustClose(t, otherWatcher)
	for _, conn := range served {
		mustClose(t, conn)
	}
	mustClose(t, first) // as if the broker had been killed
	// The owner notices the first client's disconnect asynchronously.
	deadline := time.Now().Add(30 * time.Second)
	for {
		second := mustDial(t, socket, n)
		if r := mustReport(t, second); len(r.Ports) != 0 {
			t.Fatalf("ports = %v before Watch, want none", r.Ports)
		}
		mustWatch(t, second, port)
		r := mustReport(t, second)
		if r.Group.ServedMax == 0 && r.Group.Opened == 4 {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("group = %+v, want four opened and a mark of 0", r.Group)
		}
		mustClose(t, second)
	}
}

func TestAClientSurvivesItsOwnersRestart(t *testing.T) {
	needAccounting(t)
	socket := filepath.Join(t.TempDir(), "kernel.sock")
	stop := startOwner(t, socket, Options{})
	n := newTestNetns(t)
	l, port := n.listen(t)
	c := mustDial(t, socket, n)
	mustWatch(t, c, port)
	n.connect(t, l)
	awaitReport(t, c, "one", func(r broker.KernelReport) bool { return r.Group.Established == 1 })
	stop()
	if _, err := c.Report(t.Context()); err == nil {
		t.Error("Report() without an owner = nil error")
	}
	startOwner(t, socket, Options{})
	awaitReport(t, c, "the same one, seeded", func(r broker.KernelReport) bool { return r.Group.Established == 1 })
}

func TestAnOwnerWithoutBPFPollsTheNodesSocketTable(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "kernel.sock")
	startOwner(t, socket, Options{Without: kernel.Set{kernel.Accounting: true}})
	n := newTestNetns(t)
	l, port := n.listen(t)
	c := mustDial(t, socket, n)
	mustWatch(t, c, port)
	n.connect(t, l)
	r := awaitReport(t, c, "one", func(r broker.KernelReport) bool { return r.Group.Established == 1 })
	if r.Mode != broker.KernelModeSockDiag || r.Exactness != broker.KernelLowerBound {
		t.Errorf("report = %s, %s, want sock_diag, a lower bound", r.Mode, r.Exactness)
	}
}

// The owner rejects each invalid message and keeps serving other clients.
func TestHostileClientsAreRefused(t *testing.T) {
	testenv.NeedRoot(t) // the owner needs root to enter its clients' network namespaces
	socket := filepath.Join(t.TempDir(), "kernel.sock")
	startOwner(t, socket, Options{Without: kernel.Set{kernel.Accounting: true}})
	own, err := os.Open("/proc/self/ns/net")
	if err != nil {
		t.Fatal(err)
	}
	defer mustClose(t, own)
	uts, err := os.Open("/proc/self/ns/uts")
	if err != nil {
		t.Fatal(err)
	}
	defer mustClose(t, uts)
	file, err := os.Open("/dev/null")
	if err != nil {
		t.Fatal(err)
	}
	defer mustClose(t, file)
	frame := func(s string) []byte { return append(binary.BigEndian.AppendUint32(nil, uint32(len(s))), s...) }
	helloFrame := frame(`{"version":1,"op":"hello"}`)
	for name, tt := range map[string]struct {
		first  []byte
		files  []*os.File
		then   []byte
		answer string // expected substring of the response
	}{
		"no namespace":       {helloFrame, nil, nil, "want one"},
		"two namespaces":     {helloFrame, []*os.File{own, own}, nil, "want one"},
		"a file":             {helloFrame, []*os.File{file}, nil, "not a network namespace"},
		"another namespace":  {helloFrame, []*os.File{uts}, nil, "not a network namespace"},
		"another version":    {frame(`{"version":9,"op":"hello"}`), []*os.File{own}, nil, "different releases"},
		"no hello":           {frame(`{"version":1,"op":"report"}`), []*os.File{own}, nil, "first request"},
		"no JSON":            {frame(`hello`), []*os.File{own}, nil, "invalid character"},
		"endless":            {binary.BigEndian.AppendUint32(nil, 1<<31), []*os.File{own}, nil, "too long"},
		"unknown operation":  {helloFrame, []*os.File{own}, frame(`{"version":1,"op":"halt"}`), "unknown operation"},
		"port of nobody":     {helloFrame, []*os.File{own}, frame(`{"version":1,"op":"sockets","port":9}`), "not watched"},
		"endless afterwards": {helloFrame, []*os.File{own}, binary.BigEndian.AppendUint32(nil, 1<<31), `"version":1`},
	} {
		t.Run(name, func(t *testing.T) {
			conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: socket})
			if err != nil {
				t.Fatal(err)
			}
			defer mustClose(t, conn)
			var fds []int
			for _, f := range tt.files {
				fds = append(fds, int(f.Fd()))
			}
			var rights []byte
			if len(fds) > 0 {
				rights = unix.UnixRights(fds...)
			}
			if _, _, err := conn.WriteMsgUnix(tt.first, rights, nil); err != nil {
				t.Fatal(err)
			}
			// The owner may already have closed the connection of a rejected client.
			_, _ = conn.Write(tt.then)
			_ = conn.CloseWrite()
			got, _ := io.ReadAll(conn)
			if !strings.Contains(string(got), tt.answer) {
				t.Errorf("answer = %q, want %q in it", got, tt.answer)
			}
		})
	}
	c := mustDial(t, socket, nil)
	if _, err := c.Report(t.Context()); err != nil {
		t.Errorf("after all of them Report() = %v", err)
	}
}

// readFrame must return without a panic for any input.
func FuzzReadFrame(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x02{}"))
	f.Add([]byte("\xff\xff\xff\xff"))
	f.Fuzz(func(_ *testing.T, b []byte) {
		var q request
		_ = readFrame(strings.NewReader(string(b)), maxRequest, &q)
	})
}
