package connbench

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/proc"
	"github.com/brokerlab/brokerlab/internal/base/sockdiag"
	"github.com/brokerlab/brokerlab/internal/observe/kernelsource"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// countConnectionsBeforeRun counts the connections of t's broker before the run has opened any, without the control's.
// A brokerlab broker reports them itself. It returns nil if they cannot be counted.
func countConnectionsBeforeRun(ctx context.Context, t *Target, limits *Limits) *otherConnections {
	var others *otherConnections
	if cluster, ok := t.Control.(*Cluster); ok {
		others = cluster.countConnections(ctx)
	}
	if others == nil {
		others = countOtherSockets(t, limits, nil)
	}
	if others != nil {
		listener := strings.ToUpper(limits.Listener)
		others.byListener[listener] = max(0, others.byListener[listener]-t.Control.Connections())
	}
	return others
}

// countOtherSockets counts the sockets that t's process has accepted on its broker listeners, without those of the
// run's own clients. It returns nil if they cannot be counted.
func countOtherSockets(t *Target, limits *Limits, own []brokerClient) *otherConnections {
	if limits == nil || t.PID == 0 {
		return nil
	}
	sockets := readSockets(proc.PID(t.PID))
	listenerAt := map[uint16]string{}
	for _, endpoint := range limits.endpoints {
		hasPort := func(s sockdiag.Socket) bool { return int(s.Local.Port()) == endpoint.Port }
		if slices.ContainsFunc(sockets.Listeners, hasPort) {
			listenerAt[uint16(endpoint.Port)] = endpoint.Name
		}
	}
	foundAll := len(listenerAt) == len(limits.endpoints) // also false if two listeners share a port
	if len(listenerAt) == 0 || !foundAll {
		return nil
	}
	type peer struct {
		remote   netip.AddrPort
		listener string // one source port can be connected to several listeners
	}
	peers := map[peer]bool{}
	for i := range sockets.Connections {
		s := &sockets.Connections[i]
		if listener := listenerAt[s.Local.Port()]; listener != "" {
			peers[peer{s.Remote, listener}] = true
		}
	}
	for _, c := range own {
		if c.Outcome == fleet.Up && !peers[peer{c.Local, strings.ToUpper(c.listener)}] {
			return nil // a proxy or NAT hides which sockets are the run's
		}
	}
	for _, c := range own {
		delete(peers, peer{c.Local, strings.ToUpper(c.listener)})
	}
	others := &otherConnections{byListener: map[string]int{}, byAddress: map[netip.Addr]int{}}
	for p := range peers {
		others.byListener[p.listener]++
		others.byAddress[p.remote.Addr()]++
	}
	return others
}

// readSockets returns the sockets of a process, or none if they cannot be read.
func readSockets(p proc.PID) (sockets kernelsource.Accepted) {
	if source, err := kernelsource.OpenSockets(int(p)); err == nil {
		sockets, _ = source.Read() // empty after an error
		_ = source.Close()         // it was only read
	}
	return sockets
}
