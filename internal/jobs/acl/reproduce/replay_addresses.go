package reproduce

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

// remapAddresses replaces each client address that a lab cannot use, such as a loopback or link-local address, with a
// free address of the same family. It adds a note, which also warns about ACL hosts if hasACLs is set.
func (r *replayPlanner) remapAddresses(hasACLs bool) {
	used := map[netip.Addr]bool{}
	replacements := map[netip.Addr]netip.Addr{}
	for _, c := range r.clients {
		used[c.address] = true
	}
	limits, _ := r.addressLimits()
	for _, l := range limits {
		used[l.address] = true
	}
	unusable := slices.Concat(reservedRanges(false), reservedRanges(true))
	nextFreeByV6 := map[bool]netip.Addr{
		false: netip.MustParseAddr("198.19.0.1"), true: netip.MustParseAddr("fd00:6c61:62:1::1"),
	}
	var changes []string
	for i := range r.clients {
		c := &r.clients[i]
		if c.address.Zone() == "" && !overlapsAny(hostPrefix(c.address), unusable) {
			continue
		}
		if _, done := replacements[c.address]; !done {
			for used[nextFreeByV6[c.v6]] {
				nextFreeByV6[c.v6] = nextFreeByV6[c.v6].Next()
			}
			replacements[c.address] = nextFreeByV6[c.v6]
			used[nextFreeByV6[c.v6]] = true
		}
		changes = append(changes, fmt.Sprintf("%s is %s", c.address, replacements[c.address]))
		c.address = replacements[c.address]
	}
	r.remappedAddresses = replacements
	effect := ""
	if hasACLs {
		effect = ". ACL hosts are unchanged, so ACLs for the original addresses no longer apply to these clients"
	}
	r.noteCount(
		len(changes), "connections from loopback, link-local and reserved addresses (%d) have other addresses: %s%s",
		listExamples(changes), effect,
	)
}

// hostPrefix returns the /32 or /128 prefix that contains only the given address.
func hostPrefix(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a.WithZone(""), a.BitLen()) }

// addressBlock returns the /24 or /64 that contains an address. If the wide parameter is set, it returns the /16 or /48
// instead.
func addressBlock(a netip.Addr, wide bool) netip.Prefix {
	bits := blockBits(a.Is6())
	switch {
	case wide && a.Is6():
		bits = 48
	case wide:
		bits = 16
	}
	return netip.PrefixFrom(a, bits).Masked()
}

// subnetIndex holds a lab's subnets, and finds them by address.
type subnetIndex struct {
	subnets []topology.Subnet
	index   map[netip.Prefix]int // each prefix's index in subnets
}

func newSubnetIndex(subnets []topology.Subnet) *subnetIndex {
	n := &subnetIndex{index: map[netip.Prefix]int{}}
	for _, s := range subnets {
		n.add(s)
	}
	return n
}

func (n *subnetIndex) add(s topology.Subnet) {
	for _, p := range s.Prefixes {
		n.index[p] = len(n.subnets)
	}
	n.subnets = append(n.subnets, s)
}

// find returns the index of the subnet that contains an address, or -1.
func (n *subnetIndex) find(a netip.Addr) int {
	for bits := a.BitLen(); bits > 0; bits-- {
		if i, ok := n.index[netip.PrefixFrom(a, bits).Masked()]; ok {
			return i
		}
	}
	return -1
}

func (n *subnetIndex) prefixes() []netip.Prefix {
	var prefixes []netip.Prefix
	for _, s := range n.subnets {
		prefixes = append(prefixes, s.Prefixes...)
	}
	return prefixes
}

// extendSubnets returns the given subnets, plus a new subnet for each [addressBlock] that has clients outside the given
// subnets. It narrows a block that would overlap a given subnet or a reserved range. The wide parameter is passed to
// addressBlock.
func extendSubnets(subnets []topology.Subnet, clients []replayClient, wide bool) *subnetIndex {
	extended := newSubnetIndex(subnets)
	avoid := slices.Concat(extended.prefixes(), reservedRanges(false), reservedRanges(true))
	for _, c := range clients {
		if extended.find(c.address) >= 0 {
			continue
		}
		p := addressBlock(c.address, wide)
		for overlapsAny(p, avoid) && !p.IsSingleIP() {
			p = netip.PrefixFrom(c.address, p.Bits()+1).Masked()
		}
		extended.add(topology.Subnet{Name: subnetName(p, len(extended.subnets)), Prefixes: []netip.Prefix{p}})
	}
	return extended
}

// assignSubnets adds subnets to the lab until they contain all client addresses. If that takes more than maxOwnSubnets,
// or the client groups would not fit in a lab file, it replaces all subnets by a single one with several prefixes.
func (r *replayPlanner) assignSubnets(s *Setup) {
	const narrowBlocks, wideBlocks = false, true
	extended := extendSubnets(s.Subnets, r.clients, narrowBlocks)
	added := len(extended.subnets) - len(s.Subnets)
	if added > maxOwnSubnets || !fitsFile(r.clients, extended.find) {
		r.addNote("the clients keep their addresses, but one subnet of the lab has all of their networks (%d)",
			len(extended.subnets))
		prefixes := extendSubnets(s.Subnets, r.clients, wideBlocks).prefixes()
		slices.SortFunc(prefixes, func(a, b netip.Prefix) int { return a.Addr().Compare(b.Addr()) })
		s.Subnets = []topology.Subnet{{Name: "clients", Prefixes: prefixes}}
		return
	}
	slices.SortFunc(extended.subnets[len(s.Subnets):], func(a, b topology.Subnet) int {
		return a.Prefixes[0].Addr().Compare(b.Prefixes[0].Addr())
	})
	s.Subnets = extended.subnets
}

// addNodes adds a node for each broker that has clients. Each broker, and the engine, gets an IPv4 and an IPv6 address
// outside all subnets, from the first pool that has a free address.
func (r *replayPlanner) addNodes(s *Setup) error {
	taken := slices.Concat(newSubnetIndex(s.Subnets).prefixes(), reservedRanges(false), reservedRanges(true))
	brokers := r.brokersByLoad()
	load := r.clientsPerBroker()
	addresses := make([][]netip.Addr, len(brokers)+1) // the last entry is the engine's
	for _, pool := range []string{"198.18.0.0/15", "fd00:6c61:62::/48", "100.64.0.0/10", "2001:2::/48", "0.0.0.0/0", "::/0"} {
		poolRange := &rangeTree{prefix: netip.MustParsePrefix(pool)}
		taken = append(taken, hostPrefix(poolRange.prefix.Addr()))
		inPoolFamily := func(a netip.Addr) bool { return a.Is6() == poolRange.prefix.Addr().Is6() }
		for i := range addresses {
			if slices.ContainsFunc(addresses[i], inPoolFamily) {
				continue
			}
			if a, ok := poolRange.freeAddress(taken); ok {
				addresses[i] = append(addresses[i], a)
				taken = append(taken, hostPrefix(a))
			}
		}
	}
	if len(addresses[len(brokers)]) < 2 { // the engine is served last, and needs an address of each family
		return fmt.Errorf("the subnets leave no addresses for the brokers (%d)", len(brokers))
	}
	for i, b := range brokers {
		name := fmt.Sprintf("%s%d", strings.TrimSuffix(s.Node, "1"), i+1) // broker1, broker2 and so on
		s.Replay.brokers = append(s.Replay.brokers, replayBroker{name, r.Snapshot.Brokers[b], addresses[i], load[b]})
	}
	s.Addresses = addresses[0]
	s.Replay.engine = addresses[len(brokers)]
	return nil
}
