package kernelsource

import (
	"net/netip"
	"slices"

	"github.com/brokerlab/brokerlab/bpf/sockacct"
	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/base/sockdiag"
)

// includes reports whether l, a listener or a whole port, includes the listener on its port that is bound to addr.
func includes(l sockacct.Listener, addr netip.Addr) bool { return !l.Addr.IsValid() || l.Addr == addr }

// covers reports whether l, or its whole port, is among watched.
func covers(watched []sockacct.Listener, l sockacct.Listener) bool {
	return slices.ContainsFunc(watched, func(w sockacct.Listener) bool { return w.Port == l.Port && includes(w, l.Addr) })
}

// connectedOn returns the connected sockets on the ports of watched, without those that are known to be outgoing.
func connectedOn(diag *sockdiag.Conn, watched []sockacct.Listener) ([]sockdiag.Socket, error) {
	var all []sockdiag.Socket
	for _, port := range portsOf(watched) {
		sockets, err := diag.Dump(port, sockdiag.Connected())
		if err != nil {
			return nil, err
		}
		all = append(all, sockets...)
	}
	return slices.DeleteFunc(all, func(s sockdiag.Socket) bool { return s.Origin == sockdiag.Outgoing }), nil
}

func portsOf(watched []sockacct.Listener) []uint16 {
	ports := make([]uint16, 0, len(watched))
	for _, l := range watched {
		ports = append(ports, l.Port)
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}

// listenersByPort holds the listening sockets of a network namespace, by port.
type listenersByPort map[uint16][]sockdiag.Socket

// dumpListeners returns the listening sockets of all ports in the namespace of diag.
func dumpListeners(diag *sockdiag.Conn) (listenersByPort, error) {
	sockets, err := diag.Dump(0, sockdiag.Set(sockdiag.Listen))
	if err != nil {
		return nil, err
	}
	return groupByPort(sockets), nil
}

func groupByPort(sockets []sockdiag.Socket) listenersByPort {
	grouped := listenersByPort{}
	for i := range sockets {
		port := sockets[i].Local.Port()
		grouped[port] = append(grouped[port], sockets[i])
	}
	return grouped
}

// acceptingAddr returns the address of the listener that would accept the connection of s now, or the zero
// [netip.Addr]. As in the kernel, a specific address takes precedence over a wildcard, and only listeners with the
// socket's address family qualify.
func (l listenersByPort) acceptingAddr(s *sockdiag.Socket) netip.Addr {
	var wildcard netip.Addr
	local := s.Local.Addr()
	candidates := l[s.Local.Port()]
	for i := range candidates {
		switch bound := candidates[i].Local.Addr(); {
		case candidates[i].IPv6 != s.IPv6:
		case bound == local:
			return bound
		case bound.IsUnspecified() && (bound.Is4() == local.Is4() || bound.Is6() && !wildcard.IsValid()):
			// A wildcard of the address's own IP version wins. [::] also accepts IPv4, but only as a fallback.
			wildcard = bound
		}
	}
	return wildcard
}

// addAcceptQueues adds to p the number of listening sockets that p covers, their accept queue lengths and their
// backlogs. rows lists all listeners and whole ports of the report.
func (l listenersByPort) addAcceptQueues(p *broker.KernelPort, rows []sockacct.Listener) {
	for _, s := range l.countedBy(p, rows) {
		p.Listening++
		p.AcceptQueue += int64(s.Queue)
		p.Backlog += int64(s.Backlog)
	}
}

// countedBy returns the listening sockets that belong to the report row p. If p stands for a whole port, these are the
// sockets on that port whose address has no entry of its own in rows.
func (l listenersByPort) countedBy(p *broker.KernelPort, rows []sockacct.Listener) (sockets []*sockdiag.Socket) {
	for i := range l[p.Port] {
		s := &l[p.Port][i]
		var rowAddr netip.Addr // the zero value stands for the row of the whole port
		if slices.ContainsFunc(rows, func(r sockacct.Listener) bool { return r.Port == p.Port && r.Addr == s.Local.Addr() }) {
			rowAddr = s.Local.Addr()
		}
		if rowAddr == p.Address {
			sockets = append(sockets, s)
		}
	}
	return sockets
}
