//go:build linux

package labview

import (
	"net/netip"
	"slices"
)

// origin is where a client address belongs.
type origin struct {
	name   string // as a node's box lists it
	subnet *box   // nil for a node and for the router
}

// origins finds the origin of an address by its longest prefix. A lab has few prefix lengths, so a map is enough.
// A generic routing table would be compiled again in each package that imports this one.
type origins struct {
	byPrefix map[netip.Prefix]origin
	lengths  []int // of the prefixes, in ascending order
}

func (r *reading) origins(p *picture) *origins {
	all := &origins{byPrefix: map[netip.Prefix]origin{}}
	for _, b := range p.Subnets {
		for _, prefix := range b.Prefixes {
			all.insert(prefix, origin{"subnets", b})
		}
	}
	for _, b := range p.Nodes {
		for _, prefix := range b.Prefixes {
			all.insert(prefix, origin{name: b.Name})
		}
	}
	for _, a := range r.Status.Router {
		all.insert(netip.PrefixFrom(a, a.BitLen()), origin{name: "exposed ports"})
	}
	return all
}

func (all *origins) insert(prefix netip.Prefix, o origin) {
	all.byPrefix[prefix.Masked()] = o
	if i, found := slices.BinarySearch(all.lengths, prefix.Bits()); !found {
		all.lengths = slices.Insert(all.lengths, i, prefix.Bits())
	}
}

// lookup returns the zero origin for an address outside the lab.
func (all *origins) lookup(a netip.Addr) origin {
	for _, bits := range slices.Backward(all.lengths) {
		prefix, _ := a.Prefix(bits) // a length beyond IPv4's gives the zero prefix, which matches nothing
		if o, found := all.byPrefix[prefix]; found {
			return o
		}
	}
	return origin{}
}
