package kernelsource

import (
	"net/netip"
	"slices"

	"github.com/brokerlab/brokerlab/bpf/sockacct"
	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/kernel/sockdiag"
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

func dumpListeners(diag *sockdiag.Conn) (listenersByPort, error) {
	sockets, err := diag.Dump(0, sockdiag.Set(sockdiag.Listen))
	if err != nil {
		return nil, err
	}
	return byPort(sockets), nil
}

func byPort(sockets []sockdiag.Socket) listenersByPort {
	all := listenersByPort{}
	for i := range sockets {
		all[sockets[i].Local.Port()] = append(all[sockets[i].Local.Port()], sockets[i])
	}
	return all
}

// acceptor returns the address of the listener that would accept the connection of s now, or the zero Addr. As in the kernel, a
// specific address comes before a wildcard, and an accepted socket has the family of its listener.
func (l listenersByPort) acceptor(s *sockdiag.Socket) netip.Addr {
	var wildcard netip.Addr
	local, candidates := s.Local.Addr(), l[s.Local.Port()]
	for i := range candidates {
		switch bound := candidates[i].Local.Addr(); {
		case candidates[i].IPv6 != s.IPv6:
		case bound == local:
			return bound
		case bound.IsUnspecified() && (bound.Is4() == local.Is4() || bound.Is6() && !wildcard.IsValid()):
			wildcard = bound
		}
	}
	return wildcard
}

// addAcceptQueues adds to p the number of listening sockets that it covers, and their accept queue lengths and
// backlogs.
func (l listenersByPort) addAcceptQueues(p *broker.KernelPort, rows []sockacct.Listener) {
	for _, s := range l.of(p, rows) {
		p.Listening++
		p.AcceptQueue += int64(s.Queue)
		p.Backlog += int64(s.Backlog)
	}
}

// of returns the listeners that p counts. A whole port leaves out those that have a row of their own.
func (l listenersByPort) of(p *broker.KernelPort, rows []sockacct.Listener) (own []*sockdiag.Socket) {
	for i := range l[p.Port] {
		s := &l[p.Port][i]
		var row netip.Addr
		if slices.ContainsFunc(rows, func(r sockacct.Listener) bool { return r.Port == p.Port && r.Addr == s.Local.Addr() }) {
			row = s.Local.Addr()
		}
		if row == p.Address {
			own = append(own, s)
		}
	}
	return own
}
