package netlab

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Move gives the node other addresses, from among its own and its spare ones; IPv6 addresses that this machine cannot have are left out.
// Its name resolves to them at once, also in programs that run, and packets to the addresses that it has left are dropped. n itself
// does not change: see [Node.Status].
func (n *Node) Move(ctx context.Context, addresses []netip.Addr) error {
	return n.call(ctx, request{Op: opMove, Node: n.Name, Addresses: addresses})
}

// move carries out [Node.Move] for node i.
func (o *Owner) move(i int, to []netip.Addr) error {
	p := o.nodes[i]
	p.op.Lock()
	defer p.op.Unlock()
	o.mu.Lock()
	defer o.mu.Unlock()
	n := p.node
	all := slices.Concat(n.Addresses, n.Spare)
	if IPv6() != nil {
		to = slices.DeleteFunc(to, netip.Addr.Is6)
	}
	if len(to) == 0 || len(without(to, all)) > 0 {
		return fmt.Errorf("invalid addresses %v: want some of %v", to, all)
	}
	added := without(to, n.Addresses)
	left := without(n.Addresses, to)
	err := p.ns.Do(func() error { return replaceAddresses(added, left) })
	if err == nil {
		err = o.router.Do(func() error { return reroute(i, added, left) })
	}
	if err != nil {
		return err
	}
	n.Addresses = to
	n.Spare = without(all, to)
	return errors.Join(o.home.writeHosts(o.state.Lab), o.home.writeState(o.state))
}

func without(all, some []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(all), func(a netip.Addr) bool { return slices.Contains(some, a) })
}

// replaceAddresses runs in a node's namespace. It adds first, because a link loses its routes with its last address.
func replaceAddresses(added, left []netip.Addr) error {
	here, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer here.Close()
	if err := addAddresses(here, firstIndex, added); err != nil {
		return err
	}
	on := &netlink.GenericLink{LinkAttrs: netlink.LinkAttrs{Index: firstIndex}}
	for _, old := range hostPrefixes(left) {
		if err := here.AddrDel(on, &netlink.Addr{IPNet: ipNet(old)}); err != nil {
			return fmt.Errorf("remove address %s: %w", old.Addr(), err)
		}
	}
	return nil
}

// reroute runs in the router's namespace, for the i-th member.
func reroute(i int, added, left []netip.Addr) error {
	for _, to := range hostPrefixes(added) {
		route := &netlink.Route{LinkIndex: firstIndex + 1 + i, Dst: ipNet(to), Gw: nextHop(to.Addr().Is6(), false).AsSlice(), Flags: int(netlink.FLAG_ONLINK)}
		if err := netlink.RouteReplace(route); err != nil {
			return fmt.Errorf("route to %s: %w", to.Addr(), err)
		}
	}
	for _, old := range hostPrefixes(left) {
		if err := netlink.RouteReplace(&netlink.Route{Dst: ipNet(old), Type: unix.RTN_BLACKHOLE}); err != nil {
			return fmt.Errorf("drop packets to %s: %w", old.Addr(), err)
		}
	}
	return nil
}
