package reconcile

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// ErrNotThere says that no broker has its sockets in the network namespace that is counted.
var ErrNotThere = errors.New("none of the brokers runs in that network namespace")

// Observed is [Cluster] with the kernel's side counted by source, not by the brokers. It compares the brokers that run in the
// source's network namespace.
func Observed(ctx context.Context, adm *admin.Client, source broker.KernelListenerSource, reads int, pause time.Duration, nodes ...int32) ([]Broker, error) {
	r := reader{adm: adm, nodes: nodes}
	responses, err := r.kernel(ctx)
	if err != nil {
		return nil, err
	}
	for _, a := range responses {
		if failed := watch(source, a); failed != nil {
			return nil, failed
		}
	}
	// Every broker lists at least the connection that asks it.
	r.source = source
	conns, err := r.connections(ctx)
	if err != nil {
		return nil, err
	}
	r.nodes = nil
	for i := range conns {
		if c := &conns[i]; c.Kernel != nil && !slices.Contains(r.nodes, c.NodeID) {
			r.nodes = append(r.nodes, c.NodeID)
		}
	}
	if len(r.nodes) == 0 {
		return nil, errors.Join(append(r.failed, ErrNotThere)...)
	}
	r.failed = nil // brokers elsewhere do not matter
	return r.compare(ctx, reads, pause)
}

// watch has source count a broker's listeners: by whole ports if the broker is too old to name their addresses.
func watch(source broker.KernelListenerSource, a *protocol.DescribeKernelResponse) error {
	for i := range a.Ports {
		port := uint16(a.Ports[i].Port)
		addr, err := netip.ParseAddr(a.Ports[i].Address)
		if err == nil {
			err = source.WatchListener(netip.AddrPortFrom(addr, port))
		} else {
			err = source.Watch([]uint16{port})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// replaceKernelCounts overwrites the kernel counts in the brokers' responses with those of source. It fails if source
// does not count one of the brokers' listeners.
func replaceKernelCounts(ctx context.Context, source broker.KernelSource, responses []*protocol.DescribeKernelResponse) error {
	report, err := source.Report(ctx)
	if err != nil {
		return err
	}
	counted := report.Message()
	for _, resp := range responses {
		resp.Mode, resp.Exactness, resp.Why = counted.Mode, counted.Exactness, counted.Why
		for i := range resp.Ports {
			p := &resp.Ports[i]
			j := slices.IndexFunc(counted.Ports, func(c protocol.DescribeKernelResponsePort) bool {
				return c.Port == p.Port && c.Address == p.Address
			})
			if j < 0 {
				return errors.New("listener " + p.ListenerName + " was added during the comparison: try again")
			}
			p.Gauge = counted.Ports[j].Gauge
			p.AcceptQueue = counted.Ports[j].AcceptQueue
			p.Closing = counted.Ports[j].Closing
		}
	}
	return nil
}

// markKnown sets Kernel on the connections whose sockets the source has. The client's address must match too, since another
// machine's kernel hands out the same cookies.
func markKnown(ctx context.Context, source broker.KernelSource, conns []admin.Connection) error {
	listed, remotes := map[int32]bool{}, map[uint64]netip.AddrPort{}
	for i := range conns {
		c := &conns[i]
		if !listed[c.LocalPort] {
			listed[c.LocalPort] = true
			sockets, err := source.Sockets(ctx, uint16(c.LocalPort))
			if err != nil {
				return err
			}
			for j := range sockets {
				remotes[sockets[j].Cookie] = unmapped(sockets[j].Remote)
			}
		}
		client := unmapped(parseAddrPort(c.ClientAddress, c.ClientPort))
		if remote, ok := remotes[c.SocketCookie]; ok && remote.Port() == client.Port() && remote.Addr() == client.Addr().WithZone("") {
			c.Kernel = &protocol.DescribeConnectionsResponseKernel{}
		}
	}
	return nil
}

func unmapped(a netip.AddrPort) netip.AddrPort { return netip.AddrPortFrom(a.Addr().Unmap(), a.Port()) }
