package sockacct

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// startEchoServer accepts connections until the listener closes. After each read, it sends the first byte of the data
// back to the client. The WaitGroup is done when the listener and all connections are closed.
func startEchoServer(l net.Listener) *sync.WaitGroup {
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			wg.Go(func() {
				defer closeQuietly(conn)
				b := make([]byte, 64)
				for {
					if _, err := conn.Read(b); err != nil {
						return
					}
					if _, err := conn.Write(b[:1]); err != nil {
						return
					}
				}
			})
		}
	})
	return &wg
}

// shortConnection connects, sends a request, reads one byte and closes the connection.
func (ns *namespace) shortConnection(from netip.Addr, to netip.AddrPort) error {
	fd, err := ns.connect(from, to)
	if err != nil {
		return err
	}
	defer closeFD(fd)
	if _, err = unix.Write(fd, apiVersions); err != nil {
		return err
	}
	_, err = unix.Read(fd, make([]byte, 1))
	return err
}

// runShortConnections makes n short connections, spread over workers goroutines.
func runShortConnections(tb testing.TB, ns *namespace, n, workers int, to netip.AddrPort) {
	tb.Helper()
	var remaining atomic.Int64
	remaining.Store(int64(n))
	errs := make(chan error, workers)
	for range workers {
		go func() {
			for remaining.Add(-1) >= 0 {
				if err := ns.shortConnection(netip.Addr{}, to); err != nil {
					errs <- err
					return
				}
			}
			errs <- nil
		}()
	}
	for range workers {
		if err := <-errs; err != nil {
			tb.Fatal(err)
		}
	}
}

func TestShortConnectionsAreAllCounted(t *testing.T) {
	c, ns := loadCounter(t, Options{}), newNamespace(t)
	l, port := ns.listen(t, "[::]:0")
	watch(t, c, ns, port, 1)
	server := startEchoServer(l)
	const n = 3000
	runShortConnections(t, ns, n/2, 8, loopback(port))
	runShortConnections(t, ns, n/2, 8, loopback6(port))
	waitForZeroCounts(t, c, ns, port)
	p := readCounts(t, c, ns, port)
	if p.Opened != n || p.Closed != n || p.Gauge.ServedTotal != n {
		t.Errorf("opened %d, closed %d, served %d, want %d each", p.Opened, p.Closed, p.Gauge.ServedTotal, n)
	}
	if want := uint64(n * (len(apiVersions) + 1)); p.ClosedBytesIn != want { // the kernel counts a FIN as a byte
		t.Errorf("bytes in = %d, want %d", p.ClosedBytesIn, want)
	}
	if p.ClosedBytesOut != 2*n {
		t.Errorf("bytes out = %d, want %d", p.ClosedBytesOut, 2*n)
	}
	drift, err := c.Drift(ns.cookie, ns.runInside)
	if err != nil || len(drift) > 0 {
		t.Errorf("Drift() = %v, %v, want none", drift, err)
	}
	expectNothingLost(t, c)
	closeQuietly(l)
	server.Wait()
}

func TestConnectionsInTheAcceptQueueAreEstablished(t *testing.T) {
	c, ns := loadCounter(t, Options{}), newNamespace(t)
	l, port := ns.listen(t, "127.0.0.1:0")
	watch(t, c, ns, port, 0)
	for range 7 {
		fd := ns.mustConnect(t, loopback(port))
		t.Cleanup(func() { closeFD(fd) })
	}
	waitForCounts(t, c, ns, port, "seven established, none served", func(p Port) bool {
		return p.Established == 7 && p.Opened == 7 && p.Gauge.Served == 0
	})
	closeQuietly(l) // resets the connections in the accept queue
	waitForZeroCounts(t, c, ns, port)
}

func TestServerClosedConnectionsCountAsClosingUntilTheClientCloses(t *testing.T) {
	c, ns := loadCounter(t, Options{}), newNamespace(t)
	l, port := ns.listen(t, "127.0.0.1:0")
	watch(t, c, ns, port, 0)
	client := ns.mustConnect(t, loopback(port))
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	if p := readCounts(t, c, ns, port); p.Established != 1 || p.Closing != 0 {
		t.Errorf("open = %+v, want one connection that is not closing", p)
	}
	// After Close, the kernel would drop the socket as soon as the client acknowledges the FIN, which takes milliseconds.
	defer closeQuietly(conn)
	if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	waitForCounts(t, c, ns, port, "closed by the server", func(p Port) bool { return p.Established == 1 && p.Closing == 1 })
	closeFD(client)
	waitForCounts(t, c, ns, port, "closed by both", func(p Port) bool { return p.Established == 0 && p.Closing == 0 })
	expectNothingLost(t, c)
}

func TestOtherPortsAndOtherNamespacesAreNotCounted(t *testing.T) {
	c, ns, other := loadCounter(t, Options{}), newNamespace(t), newNamespace(t)
	_, port := ns.listen(t, "127.0.0.1:0")
	watch(t, c, ns, port, 0)
	other.listen(t, fmt.Sprintf("127.0.0.1:%d", port))
	_, unwatched := ns.listen(t, "127.0.0.1:0")
	for _, fd := range []int{
		other.mustConnect(t, loopback(port)), ns.mustConnect(t, loopback(unwatched)), ns.mustConnect(t, loopback(port)),
	} {
		t.Cleanup(func() { closeFD(fd) })
	}
	waitForCounts(t, c, ns, port, "one connection", func(p Port) bool { return p.Established == 1 && p.Opened == 1 })
	if _, err := c.Port(other.cookie, port); !errors.Is(err, ErrNotWatched) {
		t.Errorf("Port(other namespace) = %v, want ErrNotWatched", err)
	}
	if ports, err := c.Ports(); err != nil || len(ports) != 1 {
		t.Errorf("Ports() = %v, %v, want one", ports, err)
	}
}

func TestCountsReturnToZeroAfterClientsVanish(t *testing.T) {
	c, ns := loadCounter(t, Options{}), newNamespace(t)
	l, port := ns.listen(t, "127.0.0.1:0")
	watch(t, c, ns, port, 0)
	const n = 50
	var fds []int
	for range n {
		fd := ns.mustConnect(t, loopback(port))
		write(t, fd, clientHello)
		fds = append(fds, fd)
	}
	var conns []net.Conn
	for range n {
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		conns = append(conns, conn)
	}
	for _, fd := range fds { // a socket that is closed in TCP_REPAIR mode sends neither FIN nor RST
		if err := unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_REPAIR, 1); err != nil {
			t.Fatal(err)
		}
		closeFD(fd)
	}
	if p := readCounts(t, c, ns, port); p.Established != n {
		t.Errorf("established = %d, want %d: nobody told the server", p.Established, n)
	}
	for _, conn := range conns {
		_, _ = conn.Write([]byte{1}) // the client's kernel responds with a reset
	}
	waitForCounts(t, c, ns, port, "resets end them", func(p Port) bool { return p.Established == 0 })
	for _, conn := range conns {
		closeQuietly(conn)
	}
	waitForZeroCounts(t, c, ns, port)
	expectNothingLost(t, c)
}

func TestIPv4ClientsOfADualStackSocketAreShownAsIPv4(t *testing.T) {
	c, ns := loadCounter(t, Options{}), newNamespace(t)
	_, port := ns.listen(t, "[::]:0")
	watch(t, c, ns, port, 0)
	for i := range 10 {
		to := loopback6(port)
		if i%2 == 0 {
			to = loopback(port)
		}
		fd := ns.mustConnect(t, to)
		t.Cleanup(func() { closeFD(fd) })
	}
	waitForCounts(t, c, ns, port, "ten connections", func(p Port) bool { return p.Established == 10 })
	sources, err := c.Sources()
	if err != nil {
		t.Fatal(err)
	}
	slices.SortFunc(sources, func(a, b Source) int { return a.Addr.Compare(b.Addr) })
	want := []Source{
		{Netns: ns.cookie, Port: port, Addr: netip.MustParseAddr("127.0.0.1"), Count: 5},
		{Netns: ns.cookie, Port: port, Addr: netip.IPv6Loopback(), Count: 5},
	}
	if !slices.Equal(sources, want) {
		t.Errorf("Sources() = %v, want %v", sources, want)
	}
	sockets, err := c.Sockets(ns.runInside)
	if err != nil {
		t.Fatal(err)
	}
	v4 := 0
	for _, k := range sockets {
		if k.Remote.Addr().Is4() && k.Local.Addr().Is4() {
			v4++
		}
	}
	if len(sockets) != 10 || v4 != 5 {
		t.Errorf("Sockets() = %d of which %d IPv4, want 10 and 5", len(sockets), v4)
	}
}

func TestListedSocketsHaveTheirCookieAndDetails(t *testing.T) {
	c, ns := loadCounter(t, Options{}), newNamespace(t)
	l, port := ns.listen(t, "127.0.0.1:0")
	watch(t, c, ns, port, 0)
	fd := ns.mustConnect(t, loopback(port))
	defer closeFD(fd)
	write(t, fd, apiVersions)
	conn, err := l.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	defer closeQuietly(conn)
	_, _ = conn.Write([]byte("answer"))
	raw, err := conn.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var cookie uint64
	_ = raw.Control(func(fd uintptr) { cookie, err = unix.GetsockoptUint64(int(fd), unix.SOL_SOCKET, unix.SO_COOKIE) })
	if err != nil {
		t.Fatal(err)
	}
	list := func() Socket {
		sockets, err := c.Sockets(ns.runInside)
		if err != nil || len(sockets) != 1 {
			t.Fatalf("Sockets() = %v, %v, want one", sockets, err)
		}
		return sockets[0]
	}
	k := pollUntil(t, "the answer is acknowledged", list, func(k Socket) bool { return k.BytesOut == 6 })
	if k.Cookie != cookie {
		t.Errorf("cookie = %d, want the socket's own %d", k.Cookie, cookie)
	}
	if k.Remote.String() != conn.RemoteAddr().String() || k.Local.String() != conn.LocalAddr().String() {
		t.Errorf("socket = %s from %s, want %s from %s", k.Local, k.Remote, conn.LocalAddr(), conn.RemoteAddr())
	}
	if k.BytesIn != uint64(len(apiVersions)) || k.Verdict != Plaintext || !k.Served || !k.Counted || k.Seeded || k.RTT <= 0 {
		t.Errorf("socket = %+v, want %d plaintext bytes, served, with a round-trip time", k, len(apiVersions))
	}
}

func TestAddressesWithoutConnectionsAreSweptAndNoneIsLost(t *testing.T) {
	c, ns := loadCounter(t, Options{}), newNamespace(t)
	l, port := ns.listen(t, "127.0.0.1:0")
	watch(t, c, ns, port, 0)
	server := startEchoServer(l)
	const addresses = 40
	clientAddr := func(i int) netip.Addr { return netip.AddrFrom4([4]byte{127, 1, 0, byte(i)}) }
	for i := range addresses {
		if err := ns.shortConnection(clientAddr(i), loopback(port)); err != nil {
			t.Fatal(err)
		}
	}
	waitForZeroCounts(t, c, ns, port)
	if sources, err := c.Sources(); err != nil || len(sources) != 0 {
		t.Errorf("Sources() = %v, %v, want none", sources, err)
	}
	if n, err := c.Sweep(); err != nil || n != addresses {
		t.Errorf("Sweep() = %d, %v, want %d", n, err, addresses)
	}
	if n, err := c.Sweep(); err != nil || n != 0 {
		t.Errorf("second Sweep() = %d, %v, want 0", n, err)
	}

	// Sweeping must not lose a long-lived connection while short ones open and close on the same few addresses.
	stop := make(chan struct{})
	swept := make(chan int)
	go func() {
		total := 0
		for {
			select {
			case <-stop:
				swept <- total
				return
			default:
				n, err := c.Sweep()
				if err != nil {
					t.Error(err)
				}
				total += n
			}
		}
	}()
	var wg sync.WaitGroup
	var longLivedFDs [4]int
	for w := range 4 {
		wg.Go(func() {
			for i := range 400 {
				if err := ns.shortConnection(clientAddr(i%4), loopback(port)); err != nil {
					t.Error(err)
					return
				}
			}
			fd, err := ns.connect(clientAddr(w), loopback(port))
			if err != nil {
				t.Error(err)
			}
			longLivedFDs[w] = fd
		})
	}
	wg.Wait()
	close(stop)
	t.Logf("swept %d times beside them", <-swept)
	waitForCounts(t, c, ns, port, "those that stay", func(p Port) bool { return p.Established == 4 })
	sources, err := c.Sources()
	if err != nil {
		t.Fatal(err)
	}
	for _, source := range sources {
		if source.Count != 1 {
			t.Errorf("source %s = %d, want 1", source.Addr, source.Count)
		}
	}
	if len(sources) != 4 {
		t.Errorf("Sources() = %v, want 4", sources)
	}
	for _, fd := range longLivedFDs {
		closeFD(fd)
	}
	waitForZeroCounts(t, c, ns, port)
	if sources, _ := c.Sources(); len(sources) != 0 {
		t.Errorf("Sources() = %v at the end, want none", sources)
	}
	expectNothingLost(t, c)
	closeQuietly(l)
	server.Wait()
}

func TestAFullSourcesMapIsReportedAsLost(t *testing.T) {
	c, ns := loadCounter(t, Options{MaxSources: 4}), newNamespace(t)
	_, port := ns.listen(t, "127.0.0.1:0")
	watch(t, c, ns, port, 0)
	var fds []int
	for i := range 40 {
		fd, err := ns.connect(netip.AddrFrom4([4]byte{127, 2, 0, byte(i)}), loopback(port))
		if err != nil {
			t.Fatal(err)
		}
		fds = append(fds, fd)
	}
	waitForCounts(t, c, ns, port, "all are established all the same", func(p Port) bool { return p.Established == 40 })
	lost, err := c.Lost()
	if err != nil || lost["sources"] == 0 {
		t.Errorf("Lost() = %v, %v, want some sources", lost, err)
	}
	for _, fd := range fds {
		closeFD(fd)
	}
}

func TestWatchAgainKeepsCountsAndForgetWaitsForConnections(t *testing.T) {
	c, ns := loadCounter(t, Options{}), newNamespace(t)
	l, port := ns.listen(t, "127.0.0.1:0")
	watch(t, c, ns, port, 0)
	fd := ns.mustConnect(t, loopback(port))
	waitForCounts(t, c, ns, port, "one", func(p Port) bool { return p.Established == 1 })
	watch(t, c, ns, port, 0)
	if p := readCounts(t, c, ns, port); p.Opened != 1 {
		t.Errorf("opened = %d after a second Watch, want 1", p.Opened)
	}
	if err := c.Forget(ns.cookie, port); !errors.Is(err, ErrBusy) {
		t.Errorf("Forget() = %v, want ErrBusy", err)
	}
	closeFD(fd)
	closeQuietly(l)
	waitForZeroCounts(t, c, ns, port)
	for range 2 {
		if err := c.Forget(ns.cookie, port); err != nil {
			t.Errorf("Forget() = %v", err)
		}
	}
	if _, err := c.Port(ns.cookie, port); !errors.Is(err, ErrNotWatched) {
		t.Errorf("Port() = %v, want ErrNotWatched", err)
	}
	if err := c.ResetMarks(ns.cookie, port); !errors.Is(err, ErrNotWatched) {
		t.Errorf("ResetMarks() = %v, want ErrNotWatched", err)
	}
}

func TestWatchFailsAboveMaxPorts(t *testing.T) {
	c, ns := loadCounter(t, Options{MaxPorts: 2}), newNamespace(t)
	watch(t, c, ns, 1, 0)
	watch(t, c, ns, 2, 0)
	if err := c.Watch(ns.cookie, 3, 0); err == nil {
		t.Error("Watch(third of two) = nil, want an error")
	}
}

// countWithSockDiag returns the number of established IPv4 server sockets on a port, as ss(8) would count them.
func (ns *namespace) countWithSockDiag(t *testing.T, port uint16) int64 {
	t.Helper()
	var n int64
	err := ns.runInside(func() error {
		sockets, err := netlink.SocketDiagTCP(unix.AF_INET)
		for _, socket := range sockets {
			if socket.ID.SourcePort == port && socket.State == netlink.TCP_ESTABLISHED {
				n++
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestSeedingUnderLoadLosesNone(t *testing.T) {
	const existing = 500
	for round := range 4 {
		t.Run(strconv.Itoa(round), func(t *testing.T) {
			ns := newNamespace(t)
			l, port := ns.listen(t, "127.0.0.1:0")
			server := startEchoServer(l)
			var fds []int
			for i := range existing {
				fd := ns.mustConnect(t, loopback(port))
				if i%2 == 0 { // half of the connections are served
					write(t, fd, apiVersions)
					if _, err := unix.Read(fd, make([]byte, 1)); err != nil {
						t.Fatal(err)
					}
				}
				fds = append(fds, fd)
			}
			stop := make(chan struct{})
			var churn sync.WaitGroup
			for range 3 {
				churn.Go(func() {
					for {
						select {
						case <-stop:
							return
						default:
							if err := ns.shortConnection(netip.Addr{}, loopback(port)); err != nil {
								t.Error(err)
								return
							}
						}
					}
				})
			}
			c := loadCounter(t, Options{})
			if err := c.Seeding(); err != nil {
				close(stop)
				skipWithoutSeeding(t, err.Error())
			}
			watch(t, c, ns, port, 0)
			if err := c.Seed(ns.runInside); err != nil {
				t.Error(err)
			}
			afterSeed := readCounts(t, c, ns, port)
			close(stop)
			churn.Wait()
			if lost, err := c.Lost(); err == nil && afterSeed.Seeded == 0 && lost["connections"] > 0 {
				skipWithoutSeeding(t, "the kernel does not let an iterator follow a socket")
			}
			p := waitForCounts(t, c, ns, port, "what was there and nothing else", func(p Port) bool {
				return p.Established == existing && p.Gauge.Served == existing/2
			})
			if ss := ns.countWithSockDiag(t, port); ss != p.Established {
				t.Errorf("established = %d, ss has %d", p.Established, ss)
			}
			if p.Seeded < existing {
				t.Errorf("seeded = %d, want at least %d", p.Seeded, existing)
			}
			t.Logf("seeded %d, of which %d were passing by; %d opened during seeding", p.Seeded, p.Seeded-existing, afterSeed.Opened)
			if p.Unknown != existing/2 || p.Undecided != existing/2 {
				t.Errorf("unknown %d, undecided %d, want %d each", p.Unknown, p.Undecided, existing/2)
			}
			// A seeded connection that had sent nothing still gets a verdict.
			write(t, fds[1], clientHello)
			waitForCounts(t, c, ns, port, "a seeded connection speaks TLS", func(p Port) bool { return p.TLS == 1 })
			if err := c.Seed(ns.runInside); err != nil {
				t.Error(err)
			}
			if afterSecondSeed := readCounts(t, c, ns, port); afterSecondSeed.Seeded != p.Seeded {
				t.Errorf("seeded = %d after a second Seed, want %d as before", afterSecondSeed.Seeded, p.Seeded)
			}
			for _, fd := range fds {
				closeFD(fd)
			}
			waitForZeroCounts(t, c, ns, port)
			expectNothingLost(t, c)
			closeQuietly(l)
			server.Wait()
		})
	}
}

func TestWithoutSeedingOldConnectionsAreNotCountedAndNeverSubtracted(t *testing.T) {
	ns := newNamespace(t)
	l, port := ns.listen(t, "127.0.0.1:0")
	server := startEchoServer(l)
	old := ns.mustConnect(t, loopback(port))
	c := loadCounter(t, Options{NoSeeding: true, NoListing: true})
	watch(t, c, ns, port, 0)
	if err := c.Seed(ns.runInside); !errors.Is(err, ErrDisabled) {
		t.Errorf("Seed() = %v, want ErrDisabled", err)
	}
	if _, err := c.Sockets(ns.runInside); !errors.Is(err, ErrDisabled) {
		t.Errorf("Sockets() = %v, want ErrDisabled", err)
	}
	young := ns.mustConnect(t, loopback(port))
	write(t, old, apiVersions)
	write(t, young, apiVersions)
	waitForCounts(t, c, ns, port, "the young one", func(p Port) bool { return p.Established == 1 && p.Plaintext == 1 && p.Gauge.Served == 1 })
	closeFD(old)
	closeFD(young)
	closeQuietly(l)
	server.Wait()
	waitForCounts(t, c, ns, port, "one closed", func(p Port) bool { return p.Closed == 1 })
	waitForZeroCounts(t, c, ns, port)
}

func TestListingIncludesUncountedConnections(t *testing.T) {
	ns := newNamespace(t)
	_, port := ns.listen(t, "127.0.0.1:0")
	defer closeFD(ns.mustConnect(t, loopback(port)))
	c := loadCounter(t, Options{NoSeeding: true})
	watch(t, c, ns, port, 0)
	sockets, err := c.Sockets(ns.runInside)
	if err != nil || len(sockets) != 1 {
		t.Fatalf("Sockets() = %v, %v, want one", sockets, err)
	}
	if k := sockets[0]; k.Counted || k.Verdict != Unknown || k.Cookie == 0 || k.Remote.Port() == 0 {
		t.Errorf("socket = %+v, want one that is not counted", k)
	}
}

func TestCloseDetachesEverything(t *testing.T) {
	ns := newNamespace(t)
	_, port := ns.listen(t, "127.0.0.1:0")
	before, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Fatal(err)
	}
	c := loadCounter(t, Options{})
	watch(t, c, ns, port, 0)
	for range 2 { // the second Close must also succeed
		if err = c.Close(); err != nil {
			t.Fatal(err)
		}
	}
	after, err := os.ReadDir("/proc/self/fd")
	if err != nil || len(after) > len(before) {
		t.Errorf("%d open files, want the %d from before, %v", len(after), len(before), err)
	}
}

func TestObjectIsDualLicensed(t *testing.T) {
	spec, err := loadSockacct()
	if err != nil {
		t.Fatal(err)
	}
	for name, p := range spec.Programs {
		if p.License != "Dual BSD/GPL" {
			t.Errorf("license of %s = %q", name, p.License)
		}
	}
}
