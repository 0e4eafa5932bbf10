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

// Listeners open and close, clients connect and disconnect, and observers of every kind start at random moments. Each
// count is compared with the test's own records of which listener accepted which connection.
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
				rn := newRandomNetwork(t, rand.New(rand.NewPCG(seed, uint64(i))), by == "address")
				rn.play()
				exact += rn.exact
			})
		}
	}
	if exact == 0 && brokerlab(t, "doctor").code == 0 {
		t.Error("no count above zero was exact, on a machine that has every feature")
	}
}

// randomNetwork is a network namespace, with the test's own records of its listeners and connections.
type randomNetwork struct {
	t         *testing.T
	rand      *rand.Rand
	byAddress bool // observers name an address, and look in from outside with --pid
	pid       string
	sink      netip.AddrPort // where outgoing sockets connect to

	listeners []*randomListener
	conns     []*randomConn // every connection so far, including closed ones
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

func newRandomNetwork(t *testing.T, r *rand.Rand, byAddress bool) *randomNetwork {
	t.Helper()
	rn := &randomNetwork{t: t, rand: r, byAddress: byAddress, pid: ownNetwork(t), sink: netip.MustParseAddrPort("127.0.0.1:9000")}
	must(t, unix.Listen(boundSocket(t, rn.sink, false).fd, 1000))
	return rn
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func (rn *randomNetwork) port() uint16 { return pick[uint16](rn.rand, 9092, 9092, 9093) }

func (rn *randomNetwork) play() {
	box := newContainer(rn.t)
	kinds := map[string][]string{
		"root": nil, "root again": nil, "cgroup namespace": box.inNamespace(), "part of the hierarchy": box.onlyMounted(),
		"no BPF": {"env", "BROKERLAB_KERNEL_OFF=bpf"}, "no seeding": {"env", "BROKERLAB_KERNEL_OFF=seeding"},
		"no listing": {"env", "BROKERLAB_KERNEL_OFF=listing"},
	}
	order := slices.Sorted(maps.Keys(kinds))
	rn.rand.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	for range 4 {
		rn.listen()
	}
	for _, kind := range order {
		rn.steps()
		rn.observe(kind, kinds[kind])
		rn.steps()
		rn.compare()
	}
	for _, c := range rn.conns {
		rn.end(c)
	}
	rn.compare()
	rn.t.Logf("%d connections, %d outgoing sockets, %d exact counts above zero", len(rn.conns), rn.outgoing, rn.exact)
}

func (rn *randomNetwork) steps() {
	for range 10 + rn.rand.IntN(40) {
		switch n := rn.rand.IntN(40); {
		case n < 2:
			rn.listen()
		case n < 4:
			rn.stopListening()
		case n < 7:
			rn.connectOut()
		case n < 28 || len(rn.conns) == 0:
			rn.connect()
		default:
			rn.end(pick(rn.rand, rn.conns...))
		}
	}
}

// listen opens a listener. With SO_REUSEPORT it may stand beside a wildcard, or share its address.
func (rn *randomNetwork) listen() {
	addr := netip.MustParseAddr(pick(rn.rand, "0.0.0.0", "::", "::", "127.0.0.1", "127.0.0.2", "::1", "::ffff:127.0.0.3"))
	port := rn.port()
	s := boundSocket(rn.t, netip.AddrPortFrom(addr, port), addr == netip.IPv6Unspecified() && rn.rand.IntN(2) == 0)
	must(rn.t, unix.Listen(s.fd, pick(rn.rand, 0, 16, 16)))
	rn.listeners = append(rn.listeners, &randomListener{s, netip.AddrPortFrom(addr.Unmap(), port)})
	rn.listenersChanged(port)
}

func (rn *randomNetwork) stopListening() {
	if len(rn.listeners) < 3 {
		return
	}
	i := rn.rand.IntN(len(rn.listeners))
	rn.listeners[i].close()
	rn.listenersChanged(rn.listeners[i].bound.Port())
	rn.listeners = slices.Delete(rn.listeners, i, i+1)
}

func (rn *randomNetwork) listenersChanged(port uint16) {
	for _, c := range rn.conns {
		c.outlived = c.outlived || c.listener.Port() == port
	}
}

// connectOut makes an outgoing socket whose local port is that of listeners.
func (rn *randomNetwork) connectOut() {
	rn.outgoing++
	s := boundSocket(rn.t, netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 9, byte(rn.outgoing)}), rn.port()), false)
	must(rn.t, s.connect(rn.sink))
	if rn.rand.IntN(3) > 0 {
		s.send(rn.t)
	}
}

// connect connects a client, and records the listener that the kernel gave it to.
func (rn *randomNetwork) connect() {
	to := netip.AddrPortFrom(netip.MustParseAddr(pick(rn.rand, "127.0.0.1", "127.0.0.2", "127.0.0.3", "::1")), rn.port())
	c := &randomConn{source: loopbackFor(to.Addr(), 1+rn.rand.IntN(3)), served: rn.rand.IntN(2) == 0}
	speaks := rn.rand.IntN(2) == 0
	c.client = boundSocket(rn.t, netip.AddrPortFrom(c.source, uint16(20000+len(rn.conns))), false)
	err := c.client.connect(to)
	if errors.Is(err, unix.ECONNREFUSED) {
		c.client.close()
		return
	}
	must(rn.t, err)
	polled := make([]unix.PollFd, len(rn.listeners))
	for i, l := range rn.listeners {
		polled[i] = unix.PollFd{Fd: int32(l.fd), Events: unix.POLLIN}
	}
	must(rn.t, uninterrupted(func() error {
		_, failed := unix.Poll(polled, int(kit.Timeout.Milliseconds()))
		return failed
	}))
	l := rn.listeners[slices.IndexFunc(polled, func(p unix.PollFd) bool { return p.Revents != 0 })]
	fd, _, err := unix.Accept4(l.fd, unix.SOCK_CLOEXEC)
	must(rn.t, err)
	c.server, c.listener = &tcpSocket{fd}, l.bound
	rn.t.Cleanup(c.server.close)
	if speaks {
		c.client.send(rn.t)
	}
	if c.served {
		c.server.send(rn.t)
	}
	rn.conns = append(rn.conns, c)
}

// end closes both ends in either order. An end with unread bytes sends RST, the others FIN.
func (rn *randomNetwork) end(c *randomConn) {
	pick(rn.rand, c.client, c.server).close()
	c.client.close()
	c.server.close()
	c.closed = true
}

// observe starts an observer in place of the oldest, and compares a single count of the same kind.
func (rn *randomNetwork) observe(kind string, prefix []string) {
	if len(rn.observers) == 3 {
		rn.observers[0].kill()
		rn.observers = rn.observers[1:]
	}
	kit.Eventually(rn.t, "the sockets come to rest", func() bool { return atRest(rn.t) })
	o := &randomObserver{target: netip.AddrPortFrom(netip.Addr{}, rn.port())}
	args := []string{"--port", strconv.Itoa(int(o.target.Port()))}
	if rn.byAddress {
		o.target = pick(rn.rand, rn.listeners...).bound
		args = []string{"--port", strconv.Itoa(int(o.target.Port())), "--address", o.target.Addr().String(), "--pid", rn.pid}
		prefix = slices.Concat(fromOutside(), prefix)
	}
	o.name, o.before = fmt.Sprintf("%s, %v", kind, args), rn.records(o.target)
	o.kernelWatch = startKernelWatch(rn.t, prefix, args...)
	shown := kernelShow(rn.t, prefix, args...)
	rn.check("show", o, &shown)
	o.after(rn.t, time.Now())
	rn.observers = append(rn.observers, o)
}

func (rn *randomNetwork) compare() {
	kit.Eventually(rn.t, "the sockets come to rest", func() bool { return atRest(rn.t) })
	now := time.Now()
	for _, o := range rn.observers {
		c := o.after(rn.t, now)
		rn.check("watch", o, &c)
	}
}

func (c *randomConn) of(target netip.AddrPort) bool {
	return c.listener == target || !target.Addr().IsValid() && c.listener.Port() == target.Port()
}

// records counts the connections of a target since the network was created.
func (rn *randomNetwork) records(target netip.AddrPort) (r kernelRow) {
	for _, c := range rn.conns {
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

// check compares a count with the test's records. At rest, even a lower bound includes every open connection; only its
// history may be lower.
func (rn *randomNetwork) check(command string, o *randomObserver, c *kernelCount) {
	guessed := func(c *randomConn) bool { return c.outlived && !c.closed && c.listener.Port() == o.target.Port() }
	if rn.byAddress && c.Report.Mode != "full" && slices.ContainsFunc(rn.conns, guessed) {
		return // the socket table attributes connections to the current listeners
	}
	got, want := c.Report.Ports[0], rn.records(o.target)
	want.Opened, want.Closed, want.Seeded = want.Opened-o.before.Opened, want.Closed-o.before.Closed, o.before.Established
	sources := map[netip.Addr]int{}
	for _, s := range got.Sources {
		sources[s.Addr] = s.Count
	}
	for _, conn := range rn.conns {
		if conn.of(o.target) && !conn.closed {
			sources[conn.source]--
		}
	}
	maps.DeleteFunc(sources, func(_ netip.Addr, n int) bool { return n == 0 })
	right := got.Established == want.Established && len(sources) == 0 && got.Overflows <= listenOverflows(rn.t)
	switch {
	case c.Report.Exactness == "exact":
		rn.exact += min(1, want.Established)
		right = right && got.Served == want.Served && got.Opened == want.Opened && got.Closed == want.Closed && got.Seeded == want.Seeded
	case rn.byAddress && c.Report.Mode != "full":
		right = right && c.Report.Why != ""
	default:
		right = right && c.Report.Why != "" && got.Served <= want.Served && got.Opened <= want.Opened && got.Closed <= want.Closed
	}
	if !right {
		got.Sources = nil
		rn.t.Errorf("%s (%s) is %s (%s):\n got %+v\nwant %+v\nsources differ by %v", command, o.name, c.Report.Exactness, c.Report.Why, got, want, sources)
	}
}
