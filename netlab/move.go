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

// Move changes the node's addresses. The new ones must be among its current and spare addresses. IPv6 addresses are
// ignored if the machine has no IPv6. The node's name resolves to the new addresses immediately, also in running
// programs, and packets to the addresses that it gave up are dropped. The fields of n are not updated: use
// [Node.Status].
func (n *Node) Move(ctx context.Context, addresses []netip.Addr) error {
	return n.call(ctx, controlRequest{Op: opMove, Node: n.Name, Addresses: addresses})
}

// moveNode implements [Node.Move] for the i-th node.
func (o *Owner) moveNode(i int, addresses []netip.Addr) error {
	process := o.nodes[i]
	process.opMu.Lock()
	defer process.opMu.Unlock()
	o.mu.Lock()
	defer o.mu.Unlock()
	node := process.node
	allowed := slices.Concat(node.Addresses, node.Spare)
	if IPv6() != nil { // The machine has no IPv6.
		addresses = slices.DeleteFunc(addresses, netip.Addr.Is6)
	}
	if len(addresses) == 0 || len(subtractAddrs(addresses, allowed)) > 0 {
		return fmt.Errorf("invalid addresses %v: want some of %v", addresses, allowed)
	}
	added := subtractAddrs(addresses, node.Addresses)
	removed := subtractAddrs(node.Addresses, addresses)
	err := process.ns.Do(func() error { return replaceAddresses(added, removed) })
	if err == nil {
		err = o.router.Do(func() error { return reroute(i, added, removed) })
	}
	if err != nil {
		return err
	}
	node.Addresses = addresses
	node.Spare = subtractAddrs(allowed, addresses)
	return errors.Join(o.dir.writeHosts(o.state.Lab), o.dir.writeState(o.state))
}

// subtractAddrs returns a copy of addresses without those in excluded.
func subtractAddrs(addresses, excluded []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(addresses), func(a netip.Addr) bool { return slices.Contains(excluded, a) })
}

// replaceAddresses changes the addresses of a node's interface. It must run in the node's namespace. It adds the new
// addresses first, because an interface loses its routes when its last address is removed.
func replaceAddresses(added, removed []netip.Addr) error {
	handle, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer handle.Close()
	if err := addAddresses(handle, firstIndex, added); err != nil {
		return err
	}
	link := &netlink.GenericLink{LinkAttrs: netlink.LinkAttrs{Index: firstIndex}}
	for _, old := range hostPrefixes(removed) {
		if err := handle.AddrDel(link, &netlink.Addr{IPNet: toIPNet(old)}); err != nil {
			return fmt.Errorf("remove address %s: %w", old.Addr(), err)
		}
	}
	return nil
}

// reroute routes the added addresses to the i-th member, and drops packets to the removed ones. It must run in the
// router's namespace.
func reroute(i int, added, removed []netip.Addr) error {
	const toRouter = false
	routerIfIndex := firstIndex + 1 + i // the router's interface to the member
	for _, to := range hostPrefixes(added) {
		route := &netlink.Route{
			LinkIndex: routerIfIndex,
			Dst:       toIPNet(to),
			Gw:        nextHop(to.Addr().Is6(), toRouter).AsSlice(),
			Flags:     int(netlink.FLAG_ONLINK),
		}
		if err := netlink.RouteReplace(route); err != nil {
			return fmt.Errorf("route to %s: %w", to.Addr(), err)
		}
	}
	for _, old := range hostPrefixes(removed) {
		if err := netlink.RouteReplace(&netlink.Route{Dst: toIPNet(old), Type: unix.RTN_BLACKHOLE}); err != nil {
			return fmt.Errorf("drop packets to %s: %w", old.Addr(), err)
		}
	}
	return nil
}
