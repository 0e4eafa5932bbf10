package e2e

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// Listeners open and close, clients come and go, and observers of every kind start at random moments. Each count is compared with
// the test's own records of which listener accepted which connection.
func TestKernelCountsEqualTheClientsOwnRecords(t *testing.T) {
	seeds := uint64(1)
	if kit.RunsLong() {
		seeds = 10
	}
	needRoot(t)
	exact := 0
	for seed := range seeds {
		for i, by := range []string{"port", "address"} {
			t.Run(fmt.Sprintf("by %s, seed %d", by, seed), func(t *testing.T) {
				w := newRandomWorld(t, rand.New(rand.NewPCG(seed, uint64(i))), by == "address")
				w.play()
				exact += w.exact
			})
		}
	}
	if exact == 0 && brokerlab(t, "doctor").code == 0 {
		t.Error("no count above zero was exact, on a machine that has every feature")
	}
}

// randomWorld is a network namespace and the records of what happened in it.
type randomWorld struct {
	t         *testing.T
	rand      *rand.Rand
	byAddress bool // observers name an address, and look in from outside with --pid
	pid       string
	sink      netip.AddrPort // where outgoing sockets connect to

	listeners []*randomListener
	conns     []*randomConn // all there ever were
	observers []*randomObserver
	outgoing  int
	exact     int // counts with connections that were labelled exact
}

type randomListener struct {
	*tcpSocket
	bound netip.AddrPort
}

type randomConn struct {
	client, server *tcpSocket
	source         netip.Addr
	listener       netip.AddrPort // that accepted it
	served, closed bool
	outlived       bool // the listeners of its port have changed since
}

type randomObserver struct {
	*kernelWatch
	name   string
	target netip.AddrPort // without an address: the whole port
	before kernelRow      // the records when it began
}

func newRandomWorld(t *testing.T, r *rand.Rand, byAddress bool) *randomWorld {
	t.Helper()
	w := &randomWorld{t: t, rand: r, byAddress: byAddress, pid: ownNetwork(t), sink: netip.MustParseAddrPort("127.0.0.1:9000")}
	must(t, unix.Listen(boundSocket(t, w.sink, false).fd, 1000))
	return w
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func (w *randomWorld) port() uint16 { return pick[uint16](w.rand, 9092, 9092, 9093) }

func (w *randomWorld) play() {
	box := newContainer(w.t)
	kinds := map[string][]string{
		"root": nil, "root again": nil, "cgroup namespace": box.inNamespace(), "part of the hierarchy": box.onlyMounted(),
		"no BPF": {"env", "BROKERLAB_KERNEL_OFF=bpf"}, "no seeding": {"env", "BROKERLAB_KERNEL_OFF=seeding"},
		"no listing": {"env", "BROKERLAB_KERNEL_OFF=listing"},
	}
	order := slices.Sorted(maps.Keys(kinds))
	w.rand.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	for range 4 {
		w.listen()
	}
	for _, kind := range order {
		w.steps()
		w.observe(kind, kinds[kind])
		w.steps()
		w.compare()
	}
	for _, c := range w.conns {
		w.end(c)
	}
	w.compare()
	w.t.Logf("%d connections, %d outgoing sockets, %d exact counts above zero", len(w.conns), w.outgoing, w.exact)
}

func (w *randomWorld) steps() {
	for range 10 + w.rand.IntN(40) {
		switch n := w.rand.IntN(40); {
		case n < 2:
			w.listen()
		case n < 4:
			w.stopListening()
		case n < 7:
			w.connectOut()
		case n < 28 || len(w.conns) == 0:
			w.connect()
		default:
			w.end(pick(w.rand, w.conns...))
		}
	}
}

// listen opens a listener. With SO_REUSEPORT it may stand beside a wildcard, or share its address.
func (w *randomWorld) listen() {
	addr := netip.MustParseAddr(pick(w.rand, "0.0.0.0", "::", "::", "127.0.0.1", "127.0.0.2", "::1", "::ffff:127.0.0.3"))
	port := w.port()
	s := boundSocket(w.t, netip.AddrPortFrom(addr, port), addr == netip.IPv6Unspecified() && w.rand.IntN(2) == 0)
	must(w.t, unix.Listen(s.fd, pick(w.rand, 0, 16, 16)))
	w.listeners = append(w.listeners, &randomListener{s, netip.AddrPortFrom(addr.Unmap(), port)})
	w.listenersChanged(port)
}

func (w *randomWorld) stopListening() {
	if len(w.listeners) < 3 {
		return
	}
	i := w.rand.IntN(len(w.listeners))
	w.listeners[i].close()
	w.listenersChanged(w.listeners[i].bound.Port())
	w.listeners = slices.Delete(w.listeners, i, i+1)
}

func (w *randomWorld) listenersChanged(port uint16) {
	for _, c := range w.conns {
		c.outlived = c.outlived || c.listener.Port() == port
	}
}

// connectOut makes an outgoing socket whose local port is that of listeners.
func (w *randomWorld) connectOut() {
	w.outgoing++
	s := boundSocket(w.t, netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 9, byte(w.outgoing)}), w.port()), false)
	must(w.t, s.connect(w.sink))
	if w.rand.IntN(3) > 0 {
		s.send(w.t)
	}
}

// connect connects a client, and records the listener that the kernel gave it to.
func (w *randomWorld) connect() {
	to := netip.AddrPortFrom(netip.MustParseAddr(pick(w.rand, "127.0.0.1", "127.0.0.2", "127.0.0.3", "::1")), w.port())
	c := &randomConn{source: loopbackFor(to.Addr(), 1+w.rand.IntN(3)), served: w.rand.IntN(2) == 0}
	speaks := w.rand.IntN(2) == 0
	c.client = boundSocket(w.t, netip.AddrPortFrom(c.source, uint16(20000+len(w.conns))), false)
	err := c.client.connect(to)
	if errors.Is(err, unix.ECONNREFUSED) {
		c.client.close()
		return
	}
	must(w.t, err)
	polled := make([]unix.PollFd, len(w.listeners))
	for i, l := range w.listeners {
		polled[i] = unix.PollFd{Fd: int32(l.fd), Events: unix.POLLIN}
	}
	must(w.t, uninterrupted(func() error {
		_, failed := unix.Poll(polled, int(kit.Timeout.Milliseconds()))
		return failed
	}))
	l := w.listeners[slices.IndexFunc(polled, func(p unix.PollFd) bool { return p.Revents != 0 })]
	fd, _, err := unix.Accept4(l.fd, unix.SOCK_CLOEXEC)
	must(w.t, err)
	c.server, c.listener = &tcpSocket{fd}, l.bound
	w.t.Cleanup(c.server.close)
	if speaks {
		c.client.send(w.t)
	}
	if c.served {
		c.server.send(w.t)
	}
	w.conns = append(w.conns, c)
}

// end closes both ends in either order. An end with unread bytes sends RST, the others FIN.
func (w *randomWorld) end(c *randomConn) {
	pick(w.rand, c.client, c.server).close()
	c.client.close()
	c.server.close()
	c.closed = true
}

// observe starts an observer in place of the oldest, and compares a single count of the same kind.
func (w *randomWorld) observe(kind string, prefix []string) {
	if len(w.observers) == 3 {
		w.observers[0].kill()
		w.observers = w.observers[1:]
	}
	kit.Eventually(w.t, "the sockets come to rest", func() bool { return atRest(w.t) })
	o := &randomObserver{target: netip.AddrPortFrom(netip.Addr{}, w.port())}
	args := []string{"--port", strconv.Itoa(int(o.target.Port()))}
	if w.byAddress {
		o.target = pick(w.rand, w.listeners...).bound
		args = []string{"--port", strconv.Itoa(int(o.target.Port())), "--address", o.target.Addr().String(), "--pid", w.pid}
		prefix = slices.Concat(fromOutside(), prefix)
	}
	o.name, o.before = fmt.Sprintf("%s, %v", kind, args), w.records(o.target)
	o.kernelWatch = startKernelWatch(w.t, prefix, args...)
	shown := kernelShow(w.t, prefix, args...)
	w.check("show", o, &shown)
	o.after(w.t, time.Now())
	w.observers = append(w.observers, o)
}

func (w *randomWorld) compare() {
	kit.Eventually(w.t, "the sockets come to rest", func() bool { return atRest(w.t) })
	now := time.Now()
	for _, o := range w.observers {
		c := o.after(w.t, now)
		w.check("watch", o, &c)
	}
}

func (c *randomConn) of(target netip.AddrPort) bool {
	return c.listener == target || !target.Addr().IsValid() && c.listener.Port() == target.Port()
}

// records counts the connections of a target since the world began.
func (w *randomWorld) records(target netip.AddrPort) (r kernelRow) {
	for _, c := range w.conns {
		if !c.of(target) {
			continue
		}
		r.Opened++
		switch {
		case c.closed:
			r.Closed++
		case c.served:
			r.Served++
		}
	}
	r.Established = r.Opened - r.Closed
	return r
}

// check holds a count to the records. At rest a lower bound has every connection too; only its history may be less.
func (w *randomWorld) check(command string, o *randomObserver, c *kernelCount) {
	guessed := func(c *randomConn) bool { return c.outlived && !c.closed && c.listener.Port() == o.target.Port() }
	if w.byAddress && c.Report.Mode != "full" && slices.ContainsFunc(w.conns, guessed) {
		return // the socket table goes by the listeners that there are now
	}
	got, want := c.Report.Ports[0], w.records(o.target)
	want.Opened, want.Closed, want.Seeded = want.Opened-o.before.Opened, want.Closed-o.before.Closed, o.before.Established
	sources := map[netip.Addr]int{}
	for _, s := range got.Sources {
		sources[s.Addr] = s.Count
	}
	for _, conn := range w.conns {
		if conn.of(o.target) && !conn.closed {
			sources[conn.source]--
		}
	}
	maps.DeleteFunc(sources, func(_ netip.Addr, n int) bool { return n == 0 })
	right := got.Established == want.Established && len(sources) == 0 && got.Overflows <= listenOverflows(w.t)
	switch {
	case c.Report.Exactness == "exact":
		w.exact += min(1, want.Established)
		right = right && got.Served == want.Served && got.Opened == want.Opened && got.Closed == want.Closed && got.Seeded == want.Seeded
	case w.byAddress && c.Report.Mode != "full":
		right = right && c.Report.Why != ""
	default:
		right = right && c.Report.Why != "" && got.Served <= want.Served && got.Opened <= want.Opened && got.Closed <= want.Closed
	}
	if !right {
		got.Sources = nil
		w.t.Errorf("%s (%s) is %s (%s):\n got %+v\nwant %+v\nsources differ by %v", command, o.name, c.Report.Exactness, c.Report.Why, got, want, sources)
	}
}
