package connbench

import (
	"context"
	"iter"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/prometheus/procfs"

	"github.com/brokerlab/brokerlab/internal/kernel/proc"
	"github.com/brokerlab/brokerlab/internal/kernel/sockdiag"
	"github.com/brokerlab/brokerlab/internal/kernelsource"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// others are a broker's connections that do not belong to the run. A nil *others means that they could not be counted.
type others struct {
	byListener map[string]int     // by name, in upper case
	byAddress  map[netip.Addr]int // empty if the broker counted them
}

// on counts the connections of a listener, or of all listeners for "".
func (o *others) on(listener string) (n int) {
	for name, count := range o.byListener {
		if listener == "" || strings.EqualFold(name, listener) {
			n += count
		}
	}
	return n
}

// othersBefore counts the connections of t's broker before the run has any. A brokerlab broker reports them itself.
func othersBefore(ctx context.Context, t *Target, l *Limits) *others {
	var o *others
	if c, ok := t.Control.(*Cluster); ok {
		bounded, cancel := context.WithTimeout(ctx, c.Timeout)
		defer cancel()
		if listeners := c.describedListeners(bounded); len(listeners) > 0 {
			o = &others{byListener: map[string]int{}}
			for i := range listeners {
				o.byListener[listeners[i].ListenerName] = int(listeners[i].Connections)
			}
		}
	}
	if o == nil {
		o = otherSockets(t, l, func(func(string, *fleet.Record) bool) {})
	}
	if own := strings.ToUpper(l.Listener); o != nil {
		o.byListener[own] = max(0, o.byListener[own]-t.Control.Connections())
	}
	return o
}

// otherSockets counts the sockets that t's process has accepted on its broker listeners, without the run's own, which own yields
// with their listeners.
func otherSockets(t *Target, l *Limits, own iter.Seq2[string, *fleet.Record]) *others {
	if l == nil {
		return nil
	}
	sockets := acceptedBy(t)
	names := map[uint16]string{}
	for _, e := range l.endpoints {
		if slices.ContainsFunc(sockets.Listeners, func(s sockdiag.Socket) bool { return int(s.Local.Port()) == e.Port }) {
			names[uint16(e.Port)] = e.Name
		}
	}
	if len(names) == 0 || len(names) != len(l.endpoints) { // a listener was not found, or two share a port
		return nil
	}
	type peer struct {
		remote   netip.AddrPort
		listener string // one source port can be connected to several listeners
	}
	peers := map[peer]bool{}
	for i := range sockets.Connections {
		if s := &sockets.Connections[i]; names[s.Local.Port()] != "" {
			peers[peer{s.Remote, names[s.Local.Port()]}] = true
		}
	}
	for listener, rec := range own {
		if rec.Outcome == fleet.Up && !peers[peer{rec.Local, strings.ToUpper(listener)}] {
			return nil // a proxy or NAT hides which sockets are the run's
		}
	}
	for listener, rec := range own {
		delete(peers, peer{rec.Local, strings.ToUpper(listener)})
	}
	o := &others{map[string]int{}, map[netip.Addr]int{}}
	for p := range peers {
		o.byListener[p.listener]++
		o.byAddress[p.remote.Addr()]++
	}
	return o
}

// acceptedBy reads the sockets of t's process; there are none if that fails. Without a PID it looks for the JVM that listens at a
// loopback target. Any other program there may be a tunnel or a published port, which sees only some of the broker's clients.
func acceptedBy(t *Target) kernelsource.Accepted {
	if t.PID != 0 {
		return socketsOf(proc.PID(t.PID))
	}
	if !t.Addr.Addr().IsLoopback() {
		return kernelsource.Accepted{}
	}
	own, _ := proc.PID(os.Getpid()).Network()
	all, _ := procfs.AllProcs()
	for _, one := range all {
		p := proc.PID(one.PID)
		if !p.IsJava() {
			continue
		}
		if network, err := p.Network(); err != nil || network != own {
			continue
		}
		if sockets := socketsOf(p); slices.ContainsFunc(sockets.Listeners, func(s sockdiag.Socket) bool {
			return s.Local == t.Addr || s.Local.Port() == t.Addr.Port() && s.Local.Addr().IsUnspecified()
		}) {
			return sockets
		}
	}
	return kernelsource.Accepted{}
}

func socketsOf(p proc.PID) (sockets kernelsource.Accepted) {
	if source, err := kernelsource.OpenSockets(int(p)); err == nil {
		sockets, _ = source.Read() // empty after an error
		_ = source.Close()         // only read
	}
	return sockets
}
