package lab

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

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// Listeners open and close, clients connect and disconnect, and observers (runs of "brokerlab kernel watch" with
// different privileges and kernel features) start at random moments. Their counts are compared with the test's
// own records of which listener accepted which connection.
//
//nolint:paralleltest // a count's exactness depends on the listeners of all namespaces
func TestKernelCountsEqualTheClientsOwnRecords(t *testing.T) {
	harness.NeedIdleMachine(t)
	seeds := uint64(1)
	if kit.RunsLong() {
		seeds = 10
	}
	harness.NeedRoot(t)
	exactReports := 0
	for seed := range seeds {
		for i, by := range []string{"port", "address"} {
			t.Run(fmt.Sprintf("by %s, seed %d", by, seed), func(t *testing.T) {
				rn := newRandomNetwork(t, rand.New(rand.NewPCG(seed, uint64(i))), by == "address")
				rn.run()
				exactReports += rn.exactReports
			})
		}
	}
	if exactReports == 0 && harness.Brokerlab(t, "doctor").Code == 0 {
		t.Error("no count above zero was exact, on a machine that has every feature")
	}
}

// randomNetwork is a network namespace, with the test's own records of its listeners and connections.
type randomNetwork struct {
	t         *testing.T
	rand      *rand.Rand
	byAddress bool // if set, observers run outside the namespace and select a listener with --pid and --address
	pid       string
	sink      netip.AddrPort // the listening address to which connectOut connects

	listeners     []*randomListener
	conns         []*randomConn // every connection so far, including closed ones
	observers     []*randomObserver
	outgoingCount int
	exactReports  int // the number of checked reports that were labelled exact and had open connections
}

type randomListener struct {
	*harness.TCPSocket
	bound netip.AddrPort
}

type randomConn struct {
	client, server   *harness.TCPSocket
	source           netip.Addr
	listener         netip.AddrPort // the address of the listener that accepted the connection
	served, closed   bool
	listenersChanged bool // a listener on the same port has opened or closed since the connection was accepted
}

type randomObserver struct {
	*kernelWatch
	name   string
	target netip.AddrPort // the listener to count; without an IP address, all listeners on the port
	before kernelRow      // the test's own counts for target when the observer started
}

// newRandomNetwork moves the test into a new network namespace, and opens the listener that connectOut connects to. For
// byAddress, see the field of that name.
func newRandomNetwork(t *testing.T, r *rand.Rand, byAddress bool) *randomNetwork {
	t.Helper()
	rn := &randomNetwork{t: t, rand: r, byAddress: byAddress, pid: ownNetwork(t), sink: netip.MustParseAddrPort("127.0.0.1:9000")}
	const v6only, backlog = false, 1000
	sink := harness.BoundSocket(t, rn.sink, v6only)
	harness.Must(t, unix.Listen(sink.FD, backlog))
	return rn
}

// randomPort returns one of the two ports that the listeners use.
func (rn *randomNetwork) randomPort() uint16 { return harness.Pick[uint16](rn.rand, 9092, 9092, 9093) }

// run starts an observer of each kind in random order, with random socket activity before and after each start, and
// checks the observers' counts. At the end it closes all connections and checks the counts again.
func (rn *randomNetwork) run() {
	cgroup := harness.NewContainer(rn.t)
	prefixByKind := map[string][]string{
		"root": nil, "root again": nil, "cgroup namespace": cgroup.InNamespace(), "part of the hierarchy": cgroup.OnlyMounted(),
		"no BPF": {"env", "BROKERLAB_KERNEL_OFF=bpf"}, "no seeding": {"env", "BROKERLAB_KERNEL_OFF=seeding"},
		"no listing": {"env", "BROKERLAB_KERNEL_OFF=listing"},
	}
	order := slices.Sorted(maps.Keys(prefixByKind))
	rn.rand.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	const initialListeners = 4
	for range initialListeners {
		rn.listen()
	}
	for _, kind := range order {
		rn.runRandomSteps()
		rn.startObserver(kind, prefixByKind[kind])
		rn.runRandomSteps()
		rn.checkObservers()
	}
	for _, c := range rn.conns {
		rn.closeConn(c)
	}
	rn.checkObservers()
	rn.t.Logf("%d connections, %d outgoing sockets, %d exact counts above zero", len(rn.conns), rn.outgoingCount, rn.exactReports)
}

// runRandomSteps takes 10 to 49 random steps, each of which tries to open or close a listener or a connection.
func (rn *randomNetwork) runRandomSteps() {
	for range 10 + rn.rand.IntN(40) {
		// The thresholds weight the steps, so that most steps open or close an incoming connection.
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
			rn.closeConn(harness.Pick(rn.rand, rn.conns...))
		}
	}
}

// listen opens a listener on a random address and port. Because of SO_REUSEPORT, it may share its port with a wildcard
// listener, or its whole address with another listener.
func (rn *randomNetwork) listen() {
	addr := netip.MustParseAddr(harness.Pick(rn.rand, "0.0.0.0", "::", "::", "127.0.0.1", "127.0.0.2", "::1", "::ffff:127.0.0.3"))
	port := rn.randomPort()
	v6only := addr == netip.IPv6Unspecified() && rn.rand.IntN(2) == 0
	s := harness.BoundSocket(rn.t, netip.AddrPortFrom(addr, port), v6only)
	backlog := harness.Pick(rn.rand, 0, 16, 16)
	harness.Must(rn.t, unix.Listen(s.FD, backlog))
	rn.listeners = append(rn.listeners, &randomListener{s, netip.AddrPortFrom(addr.Unmap(), port)})
	rn.markListenersChanged(port)
}

// stopListening closes a random listener, unless fewer than three are open.
func (rn *randomNetwork) stopListening() {
	if len(rn.listeners) < 3 {
		return
	}
	i := rn.rand.IntN(len(rn.listeners))
	rn.listeners[i].Close()
	rn.markListenersChanged(rn.listeners[i].bound.Port())
	rn.listeners = slices.Delete(rn.listeners, i, i+1)
}

// markListenersChanged notes on every connection to port that a listener on that port has opened or closed.
func (rn *randomNetwork) markListenersChanged(port uint16) {
	for _, c := range rn.conns {
		c.listenersChanged = c.listenersChanged || c.listener.Port() == port
	}
}

// connectOut opens an outgoing connection whose local port is one that the listeners use. The observers must not count
// it.
func (rn *randomNetwork) connectOut() {
	rn.outgoingCount++
	source := netip.AddrFrom4([4]byte{127, 0, 9, byte(rn.outgoingCount)})
	const v6only = false
	s := harness.BoundSocket(rn.t, netip.AddrPortFrom(source, rn.randomPort()), v6only)
	harness.Must(rn.t, s.Connect(rn.sink))
	if rn.rand.IntN(3) > 0 {
		s.Send(rn.t)
	}
}

// connect connects a client to a random address, accepts the connection, and records which listener accepted it. Each
// end may then send data. If nothing listens at the address, nothing is recorded.
func (rn *randomNetwork) connect() {
	host := harness.Pick(rn.rand, "127.0.0.1", "127.0.0.2", "127.0.0.3", "::1")
	to := netip.AddrPortFrom(netip.MustParseAddr(host), rn.randomPort())
	c := &randomConn{source: loopbackFor(to.Addr(), 1+rn.rand.IntN(3)), served: rn.rand.IntN(2) == 0}
	clientSends := rn.rand.IntN(2) == 0
	sourcePort := uint16(20000 + len(rn.conns)) // unique for each connection
	const v6only = false
	c.client = harness.BoundSocket(rn.t, netip.AddrPortFrom(c.source, sourcePort), v6only)
	err := c.client.Connect(to)
	if errors.Is(err, unix.ECONNREFUSED) {
		c.client.Close()
		return
	}
	harness.Must(rn.t, err)
	// Poll all listeners to find out which of them the kernel has chosen.
	polled := make([]unix.PollFd, len(rn.listeners))
	for i, l := range rn.listeners {
		polled[i] = unix.PollFd{Fd: int32(l.FD), Events: unix.POLLIN}
	}
	harness.Must(rn.t, harness.Uninterrupted(func() error {
		_, failed := unix.Poll(polled, int(kit.Timeout.Milliseconds()))
		return failed
	}))
	ready := slices.IndexFunc(polled, func(p unix.PollFd) bool { return p.Revents != 0 })
	l := rn.listeners[ready]
	fd, _, err := unix.Accept4(l.FD, unix.SOCK_CLOEXEC)
	harness.Must(rn.t, err)
	c.server, c.listener = &harness.TCPSocket{FD: fd}, l.bound
	rn.t.Cleanup(c.server.Close)
	if clientSends {
		c.client.Send(rn.t)
	}
	if c.served {
		c.server.Send(rn.t)
	}
	rn.conns = append(rn.conns, c)
}

// closeConn closes both ends of c in random order. An end with unread bytes sends RST, and otherwise FIN.
func (rn *randomNetwork) closeConn(c *randomConn) {
	harness.Pick(rn.rand, c.client, c.server).Close() // this end goes first; closing it again below does nothing
	c.client.Close()
	c.server.Close()
	c.closed = true
}

// startObserver starts "brokerlab kernel watch" under a wrapper command, such as env, which is given in prefix. If
// three observers are running, it first stops the oldest. It also runs "brokerlab kernel show" once with the same
// arguments, and checks that command's count. The kind parameter names the observer in failure messages.
func (rn *randomNetwork) startObserver(kind string, prefix []string) {
	if len(rn.observers) == 3 {
		rn.observers[0].kill()
		rn.observers = rn.observers[1:]
	}
	kit.Eventually(rn.t, "the sockets come to rest", func() bool { return atRest(rn.t) })
	o := &randomObserver{target: netip.AddrPortFrom(netip.Addr{}, rn.randomPort())}
	args := []string{"--port", strconv.Itoa(int(o.target.Port()))}
	if rn.byAddress {
		o.target = harness.Pick(rn.rand, rn.listeners...).bound
		args = []string{"--port", strconv.Itoa(int(o.target.Port())), "--address", o.target.Addr().String(), "--pid", rn.pid}
		prefix = slices.Concat(fromOutside(), prefix)
	}
	o.name = fmt.Sprintf("%s, %v", kind, args)
	o.before = rn.expectedCounts(o.target)
	o.kernelWatch = startKernelWatch(rn.t, prefix, args...)
	shown := kernelShow(rn.t, prefix, args...)
	rn.check("show", o, &shown)
	o.after(rn.t, time.Now()) // wait for the observer's first count
	rn.observers = append(rn.observers, o)
}

// checkObservers waits until no socket is changing state, and checks a fresh count from each observer.
func (rn *randomNetwork) checkObservers() {
	kit.Eventually(rn.t, "the sockets come to rest", func() bool { return atRest(rn.t) })
	now := time.Now()
	for _, o := range rn.observers {
		c := o.after(rn.t, now)
		rn.check("watch", o, &c)
	}
}

// belongsTo reports whether the listener at target accepted c. A target without an IP address stands for all listeners
// on its port.
func (c *randomConn) belongsTo(target netip.AddrPort) bool {
	return c.listener == target || !target.Addr().IsValid() && c.listener.Port() == target.Port()
}

// expectedCounts returns the counts for target since the network was created, according to the test's own records.
func (rn *randomNetwork) expectedCounts(target netip.AddrPort) (r kernelRow) {
	for _, c := range rn.conns {
		if !c.belongsTo(target) {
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

// check compares an observer's report with the test's records. The command parameter, "show" or "watch", is only for
// the failure message.
//
// The established connections and their source addresses must match even in an inexact report, because no socket is
// changing state. An inexact report must give a reason, and its other counts may be too low.
//
// If the observer selects an address and the report's mode is not "full", the other counts of an inexact report are
// ignored. With such an address and mode, nothing is compared while an open connection may be attributed to the wrong
// listener.
func (rn *randomNetwork) check(command string, o *randomObserver, count *kernelCount) {
	mayBeMisattributed := func(c *randomConn) bool {
		return c.listenersChanged && !c.closed && c.listener.Port() == o.target.Port()
	}
	if rn.byAddress && count.Report.Mode != "full" && slices.ContainsFunc(rn.conns, mayBeMisattributed) {
		// The socket table attributes connections to the current listeners, so the count per address is unreliable
		// after a listener has opened or closed.
		return
	}
	got, want := count.Report.Ports[0], rn.expectedCounts(o.target)
	// An observer counts only the opens and closes since it started. It reports the connections that were already open
	// at its start as Seeded.
	want.Opened -= o.before.Opened
	want.Closed -= o.before.Closed
	want.Seeded = o.before.Established
	surplusBySource := map[netip.Addr]int{}
	for _, s := range got.Sources {
		surplusBySource[s.Addr] = s.Count
	}
	for _, conn := range rn.conns {
		if conn.belongsTo(o.target) && !conn.closed {
			surplusBySource[conn.source]--
		}
	}
	maps.DeleteFunc(surplusBySource, func(_ netip.Addr, n int) bool { return n == 0 })
	matches := got.Established == want.Established && len(surplusBySource) == 0 && got.Overflows <= listenOverflows(rn.t)
	switch {
	case count.Report.Exactness == "exact":
		if want.Established > 0 {
			rn.exactReports++
		}
		matches = matches && got.Served == want.Served && got.Opened == want.Opened && got.Closed == want.Closed && got.Seeded == want.Seeded
	case rn.byAddress && count.Report.Mode != "full":
		matches = matches && count.Report.Why != ""
	default:
		matches = matches && count.Report.Why != "" && got.Served <= want.Served && got.Opened <= want.Opened && got.Closed <= want.Closed
	}
	if !matches {
		got.Sources = nil
		rn.t.Errorf("%s (%s) is %s (%s):\n got %+v\nwant %+v\nsources differ by %v", command, o.name, count.Report.Exactness, count.Report.Why, got, want, surplusBySource)
	}
}
