package kernelsource

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/brokerlab/brokerlab/bpf/sockacct"
	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/base/sockdiag"
)

// tablePoller counts connections by polling the socket table, so all its counts are lower bounds. Its view's mutex
// guards it.
type tablePoller struct {
	diag           *sockdiag.Conn
	fallbackReason string // why the BPF programs are not used
	rows           map[sockacct.Listener]*polledConns
	origins        map[uint64]origin // the origin of each connected socket in the last poll, by cookie
}

// origin is where a connected socket came from. The socket table does not say that at every poll, so it is remembered.
type origin struct {
	kind     sockdiag.Origin
	listener netip.Addr // that would have accepted it when it was first seen; the zero Addr if there was none
}

// belongsTo reports whether the socket is a connection of l. One whose listener has closed still belongs to its whole port.
func (o origin) belongsTo(l sockacct.Listener) bool {
	return includes(l, o.listener) && (o.kind == sockdiag.Accepted || o.kind == sockdiag.UnknownOrigin && o.listener.IsValid())
}

func newTablePoller(diag *sockdiag.Conn, reason string) *tablePoller {
	return &tablePoller{diag: diag, fallbackReason: reason, rows: map[sockacct.Listener]*polledConns{}}
}

// watch adds a row for each listener, and polls once so that connections that are already open count as seeded. If the
// poll fails, the rows are removed again.
func (t *tablePoller) watch(added []sockacct.Listener) error {
	for _, l := range added {
		t.rows[l] = &polledConns{}
	}
	_, err := t.poll()
	for _, l := range added {
		t.rows[l].markSeeded()
		if err != nil {
			delete(t.rows, l)
		}
	}
	return err
}

// poll reads the socket table, and updates each row with the connections that belong to it. It returns the listening
// sockets of the namespace.
func (t *tablePoller) poll() (listenersByPort, error) {
	watched := slices.Collect(maps.Keys(t.rows))
	var sockets []sockdiag.Socket
	for _, port := range portsOf(watched) {
		portSockets, err := t.diag.Dump(port, sockdiag.Connected())
		if err != nil {
			return nil, err
		}
		sockets = append(sockets, portSockets...)
	}
	listeners, err := dumpListeners(t.diag)
	if err != nil {
		return nil, err
	}
	origins := make(map[uint64]origin, len(sockets))
	socketsByRow := map[sockacct.Listener][]sockdiag.Socket{}
	for i := range sockets {
		s := &sockets[i]
		socketOrigin, known := t.origins[s.Cookie]
		if !known {
			socketOrigin.listener = listeners.acceptingAddr(s)
		}
		socketOrigin.kind = cmp.Or(socketOrigin.kind, s.Origin)
		origins[s.Cookie] = socketOrigin
		for _, l := range watched {
			if l.Port == s.Local.Port() && socketOrigin.belongsTo(l) {
				socketsByRow[l] = append(socketsByRow[l], *s)
			}
		}
	}
	t.origins = origins
	for l, p := range t.rows {
		p.update(socketsByRow[l])
	}
	return listeners, nil
}

// report polls the socket table, and returns the counts of the watched listeners as lower bounds.
func (t *tablePoller) report(watched []sockacct.Listener) (broker.KernelReport, error) {
	r := broker.KernelReport{
		Mode: broker.KernelModeSockDiag, Exactness: broker.KernelLowerBound,
		Why: "the socket table is polled, so short connections are missed, and TLS and served counts are unknown: " + t.fallbackReason,
	}
	listeners, err := t.poll()
	if err != nil {
		return r, err
	}
	for _, l := range watched {
		port := broker.KernelPort{Port: l.Port, Address: l.Addr}
		bySource := map[netip.Addr]int64{}
		t.rows[l].addTo(&port, bySource)
		port.Sources = sourcesOf(bySource)
		listeners.addAcceptQueues(&port, watched)
		addToGauge(&r.Group, &port)
		r.Ports = append(r.Ports, port)
	}
	return r, nil
}

// sockets polls the socket table, and returns the open connections of the watched listeners on a port.
func (t *tablePoller) sockets(port uint16) ([]broker.KernelSocket, error) {
	if _, err := t.poll(); err != nil {
		return nil, err
	}
	sockets := []broker.KernelSocket{}
	for l, p := range t.rows {
		if l.Port != port {
			continue
		}
		for _, s := range p.current {
			sockets = append(sockets, broker.KernelSocket{
				Cookie: s.Cookie, Remote: s.Remote, BytesIn: s.BytesIn, BytesOut: s.BytesOut,
				RTTMicros: uint32(s.RTT.Microseconds()), State: s.State.String(), Protocol: sockacct.Unknown.String(),
			})
		}
	}
	return sockets, nil
}

type byteCounts struct{ in, out uint64 }

// polledConns tracks a set of connections across polls.
type polledConns struct {
	current                map[uint64]*sockdiag.Socket // the connections of the last poll, by cookie
	opened, closed, seeded uint64
	closedBytes            byteCounts // bytes of the closed connections, as of the last poll that saw each
}

// update replaces the current connections with those of a new poll, and counts the differences as opened and closed.
func (p *polledConns) update(sockets []sockdiag.Socket) {
	latest := make(map[uint64]*sockdiag.Socket, len(sockets))
	for i := range sockets {
		latest[sockets[i].Cookie] = &sockets[i]
	}
	for cookie := range latest {
		if p.current[cookie] == nil {
			p.opened++
		}
	}
	for cookie, previous := range p.current {
		if latest[cookie] == nil {
			p.closed++
			p.closedBytes.in += previous.BytesIn
			p.closedBytes.out += previous.BytesOut
		}
	}
	p.current = latest
}

// markSeeded reclassifies the connections counted as opened so far as seeded, which means that they existed before
// counting began.
func (p *polledConns) markSeeded() { p.seeded, p.opened = p.opened, 0 }

// addTo adds the counts and bytes of the connections to port, and adds the open connections to bySource, by client
// address.
func (p *polledConns) addTo(port *broker.KernelPort, bySource map[netip.Addr]int64) {
	port.Established += int64(len(p.current))
	port.Unknown += int64(len(p.current))
	port.Opened += p.opened
	port.Closed += p.closed
	port.Seeded += p.seeded
	port.BytesIn += p.closedBytes.in
	port.BytesOut += p.closedBytes.out
	for _, s := range p.current {
		port.BytesIn += s.BytesIn
		port.BytesOut += s.BytesOut
		bySource[s.Remote.Addr()]++
		if sockdiag.Ending().Has(s.State) {
			port.Closing++
		}
	}
}
