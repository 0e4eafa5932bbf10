package sockacct

import (
	"net"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// startLimitedServer starts a server that serves at most limit connections at a time, and sends one message on each.
// The server closes connections above the limit without sending a byte. It releases a slot only after closing the
// slot's connection. The WaitGroup is done when the listener and all connections are closed.
func startLimitedServer(l net.Listener, limit int) *sync.WaitGroup {
	slots := make(chan struct{}, limit)
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			select {
			case slots <- struct{}{}:
			default:
				closeQuietly(conn)
				continue
			}
			wg.Go(func() {
				_, _ = conn.Write([]byte("hello"))
				_ = conn.SetReadDeadline(time.Now().Add(time.Second)) // the client may vanish without FIN or RST
				_, _ = conn.Read(make([]byte, 1))                     // wait until the client sends data or disconnects
				closeQuietly(conn)
				<-slots
			})
		}
	})
	return &wg
}

// runClients runs concurrent clients, half over IPv6 and half over IPv4, and waits for them. On each of its
// connections, a client sends a TLS ClientHello, waits for data or a close, and calls the disconnect function. Errors
// are ignored, because the server may refuse connections.
func runClients(ns *namespace, port uint16, clients, connectionsPerClient int, disconnect func(fd int)) {
	var wg sync.WaitGroup
	for i := range clients {
		wg.Go(func() {
			for range connectionsPerClient {
				to := loopback(port)
				if i%2 == 0 {
					to = loopback6(port)
				}
				fd, err := ns.connect(to.Addr(), to)
				if err != nil {
					continue
				}
				_, _ = unix.Write(fd, clientHello)
				_, _ = unix.Read(fd, make([]byte, 8))
				disconnect(fd)
			}
		})
	}
	wg.Wait()
}

func TestACorrectServerNeverServesMoreThanItsLimit(t *testing.T) {
	const limit = 5
	disconnects := map[string]func(fd int){
		"FIN": closeFD,
		"RST": func(fd int) {
			_ = unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
			closeFD(fd)
		},
		"vanishes": func(fd int) { // TCP_REPAIR makes close send neither FIN nor RST
			_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_REPAIR, 1)
			closeFD(fd)
		},
		"half-close": func(fd int) {
			_ = unix.Shutdown(fd, unix.SHUT_WR)
			_, _ = unix.Read(fd, make([]byte, 8))
			closeFD(fd)
		},
	}
	for name, disconnect := range disconnects {
		t.Run(name, func(t *testing.T) {
			c, ns := loadCounter(t, Options{}), newNamespace(t)
			l, port := ns.listen(t, "[::]:0")
			watch(t, c, ns, port, 0)
			server := startLimitedServer(l, limit)
			runClients(ns, port, 60, 20, disconnect)
			waitForZeroCounts(t, c, ns, port)
			p := readCounts(t, c, ns, port)
			if p.Gauge.ServedMax > limit || p.Gauge.ServedMax == 0 {
				t.Errorf("served_max = %d, want 1..%d", p.Gauge.ServedMax, limit)
			}
			t.Logf("mark %d, served %d of %d", p.Gauge.ServedMax, p.Gauge.ServedTotal, p.Opened)
			expectNothingLost(t, c)
			closeQuietly(l)
			server.Wait()
		})
	}
}

// openServedConnection opens a connection, accepts it, and sends one byte from the server, so that it counts as served.
func openServedConnection(t *testing.T, ns *namespace, l *net.TCPListener, port uint16) *net.TCPConn {
	t.Helper()
	fd := ns.mustConnect(t, loopback(port))
	t.Cleanup(func() { closeFD(fd) })
	conn, err := l.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { closeQuietly(conn) })
	if _, err := conn.Write([]byte{1}); err != nil {
		t.Fatal(err)
	}
	return conn
}

// Each simulated server has a limit of one connection, and a different bug that makes it serve two at the same time.
func TestTheHighWaterMarkRevealsAnExceededLimit(t *testing.T) {
	for name, releaseSlot := range map[string]func(t *testing.T, conn *net.TCPConn){
		"gives its slot back before it closes": func(*testing.T, *net.TCPConn) {},
		"a copy of the descriptor outlives close": func(t *testing.T, conn *net.TCPConn) {
			t.Helper()
			file, err := conn.File()
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { closeQuietly(file) })
			closeQuietly(conn)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, ns := loadCounter(t, Options{}), newNamespace(t)
			l, port := ns.listen(t, "127.0.0.1:0")
			watch(t, c, ns, port, 0)
			releaseSlot(t, openServedConnection(t, ns, l, port))
			openServedConnection(t, ns, l, port) // uses the slot that the server wrongly considers free
			waitForCounts(t, c, ns, port, "two were served at once", func(p Port) bool { return p.Gauge.ServedMax == 2 })
		})
	}
	t.Run("closes first, as it should", func(t *testing.T) {
		c, ns := loadCounter(t, Options{}), newNamespace(t)
		l, port := ns.listen(t, "127.0.0.1:0")
		watch(t, c, ns, port, 0)
		closeQuietly(openServedConnection(t, ns, l, port))
		halfClosed := openServedConnection(t, ns, l, port)
		if err := halfClosed.CloseWrite(); err != nil { // a shutdown also ends the served state
			t.Fatal(err)
		}
		openServedConnection(t, ns, l, port)
		waitForCounts(t, c, ns, port, "one was served at once", func(p Port) bool { return p.Gauge.ServedTotal == 3 })
		if p := readCounts(t, c, ns, port); p.Gauge.ServedMax != 1 {
			t.Errorf("served_max = %d, want 1", p.Gauge.ServedMax)
		}
	})
}

func TestAGroupHasItsOwnHighWaterMark(t *testing.T) {
	c, ns := loadCounter(t, Options{}), newNamespace(t)
	la, a := ns.listen(t, "127.0.0.1:0")
	lb, b := ns.listen(t, "127.0.0.1:0")
	lo, other := ns.listen(t, "127.0.0.1:0")
	watch(t, c, ns, a, 7)
	watch(t, c, ns, b, 7)
	watch(t, c, ns, other, 8)
	openServedConnection(t, ns, lo, other)
	first := openServedConnection(t, ns, la, a)
	closeQuietly(first)
	openServedConnection(t, ns, lb, b)
	g := readGroup(t, c, 7)
	if g.ServedMax != 1 || g.Served != 1 || g.ServedTotal != 2 {
		t.Errorf("group = %+v, want one at a time: two in all", g)
	}
	openServedConnection(t, ns, la, a)
	if g = readGroup(t, c, 7); g.ServedMax != 2 || g.Served != 2 {
		t.Errorf("group = %+v, want two at once", g)
	}
	for _, port := range []uint16{a, b} {
		if p := readCounts(t, c, ns, port); p.Gauge.ServedMax != 1 || p.Group != 7 {
			t.Errorf("port %d = %+v, want a mark of 1 in group 7", port, p.Gauge)
		}
	}
}

func readGroup(t *testing.T, c *Counter, id uint32) Gauge {
	t.Helper()
	g, err := c.Group(id)
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func TestResetMarksRestartsFromTheServedCount(t *testing.T) {
	c, ns := loadCounter(t, Options{}), newNamespace(t)
	l, port := ns.listen(t, "127.0.0.1:0")
	watch(t, c, ns, port, 3)
	first := openServedConnection(t, ns, l, port)
	openServedConnection(t, ns, l, port)
	closeQuietly(first)
	if p := readCounts(t, c, ns, port); p.Gauge.ServedMax != 2 || p.Gauge.Served != 1 {
		t.Fatalf("gauge = %+v, want a mark of 2, one served", p.Gauge)
	}
	if err := c.ResetMarks(ns.cookie, port); err != nil {
		t.Fatal(err)
	}
	p, g := readCounts(t, c, ns, port), readGroup(t, c, 3)
	if p.Gauge.ServedMax != 1 || g.ServedMax != 1 || p.Gauge.ServedTotal != 2 {
		t.Errorf("after the reset port = %+v, group = %+v, want marks of 1", p.Gauge, g)
	}
}
