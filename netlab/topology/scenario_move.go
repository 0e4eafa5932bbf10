package topology

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// resolveMove resolves the addresses that a step moves a node to. Addresses that the node does not have when the lab
// starts are added to the node's spare addresses.
func (r *stepResolver) resolveMove(path string, texts []string, step *Step) {
	if len(step.Names) != 1 {
		r.errorAt(path, "addresses belong to one node, and this step has %d: use a step for each", len(step.Names))
		return
	}
	n := r.lab.NodeNamed(step.Names[0])
	if n == nil {
		return // the unknown node has been reported already
	}
	for i, text := range texts {
		keyPath := fmt.Sprintf("%s[%d]", path, i)
		a, ok := r.parseAddress(keyPath, text)
		switch {
		case !ok:
			return
		case slices.Contains(step.Addresses, a):
			r.errorAt(keyPath, "%s is in the list twice", a)
		case !n.Addr(a.Is6()).IsValid():
			r.errorAt(keyPath, "node %s has no address of the family of %s: give it one from the start", n.Name, a)
		case !slices.Contains(n.Addresses, a) && !slices.Contains(n.Spare, a):
			r.claimPrefix(keyPath, netip.PrefixFrom(a, a.BitLen()), "node "+n.Name)
			n.Spare = append(n.Spare, a)
		}
		step.Addresses = append(step.Addresses, a)
	}
	if reason := r.moveProblem(n, step.Addresses); reason != "" {
		r.errorAt(path, "node %s cannot move: %s", n.Name, reason)
	}
	r.moved[n.Name] = step.Addresses
}

// moveProblem returns the reason why a node cannot move to these addresses, or "" if it can. It rejects a move that
// adds no address, and one that would make the node unreachable: through an exposed port, a listener bound to an old
// address, or an address family that it needs.
func (r *stepResolver) moveProblem(n *Node, newAddresses []netip.Addr) string {
	current, moved := r.moved[n.Name]
	if !moved {
		current = n.Addresses
	}
	isNew := func(a netip.Addr) bool { return !slices.Contains(current, a) }
	isBound := func(l Listener) bool {
		host, err := netip.ParseAddr(strings.Trim(l.Host, "[]"))
		return err == nil && slices.Contains(n.Addresses, host)
	}
	hasIPv4 := n.Addr(false).IsValid()
	hasIPv6 := n.Addr(true).IsValid()
	switch {
	case !slices.ContainsFunc(newAddresses, isNew):
		return "it already has these addresses"
	case len(n.Expose) > 0:
		return "its exposed ports would not follow: remove expose"
	case slices.ContainsFunc(n.Listeners, isBound):
		return "a listener is bound to its old address: leave out the listener's host"
	case hasIPv4 && !slices.ContainsFunc(newAddresses, netip.Addr.Is4):
		return "it needs a new IPv4 address too"
	case slices.ContainsFunc(newAddresses, netip.Addr.Is6) || !hasIPv6:
		return ""
	}
	for i := range r.groups {
		if g := &r.groups[i]; g.Families().IPv6 {
			return fmt.Sprintf("group %s connects over IPv6, so it needs a new IPv6 address too, "+
				"or the group an IPv4 range under from", g.Name)
		}
	}
	return ""
}
