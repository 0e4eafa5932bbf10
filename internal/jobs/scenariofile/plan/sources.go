package plan

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// Source has the addresses of a group's clients in one of its ranges.
type Source struct {
	Prefix netip.Prefix
	// First is the index in Prefix of the first client's address. The others follow it.
	First int
	// Listed, if it is not empty, has the addresses instead. First is then 0.
	Listed []netip.Addr
}

// Addr returns the address of the i-th client.
func (s Source) Addr(i int) netip.Addr {
	if len(s.Listed) > 0 {
		return s.Listed[i%len(s.Listed)]
	}
	return fleet.Nth(s.Prefix, s.First+i)
}

// Source returns the addresses of a group in one of its ranges. Groups share none while the range has room.
func (p *Plan) Source(c *topology.Clients, o *topology.Origin) Source {
	if len(o.Addresses) > 0 {
		return Source{Prefix: o.From, Listed: o.Addresses}
	}
	return p.sources()[groupRange{c.Name, o.From}]
}

// groupRange is one of the ranges that a group comes from.
type groupRange struct {
	group string
	from  netip.Prefix
}

// assignSources hands out the addresses that no group lists. Narrower ranges come first, because they have less choice.
// Groups with the same range follow each other in the order of their names.
func (p *Plan) assignSources() map[groupRange]Source {
	pool := addressPool{taken: map[netip.Addr]bool{}, next: map[netip.Prefix]int{}}
	counts := map[groupRange]int{}
	for _, c := range p.groups() {
		if len(c.Addresses) > 0 {
			for _, address := range c.Addresses {
				pool.taken[address] = true
			}
			continue
		}
		origins := c.Origins()
		largest := slices.MaxFunc(origins, func(a, b topology.Origin) int { return a.Count - b.Count })
		for _, o := range origins {
			counts[groupRange{c.Name, o.From}] = largest.Count
		}
	}
	narrowerFirst := func(a, b groupRange) int {
		return cmp.Or(cmp.Compare(b.from.Bits(), a.from.Bits()), cmp.Compare(a.group, b.group))
	}
	sources := map[groupRange]Source{}
	for _, r := range slices.SortedFunc(maps.Keys(counts), narrowerFirst) {
		sources[r] = pool.take(r.from, counts[r])
	}
	return sources
}

// addressPool remembers the addresses that groups have.
type addressPool struct {
	taken map[netip.Addr]bool
	next  map[netip.Prefix]int // the index of the address to try next
}

// take returns the next count free addresses of a range. Once none is left, it goes on with all of them in turn.
func (p addressPool) take(from netip.Prefix, count int) Source {
	first := p.next[from]
	size := fleet.Addresses(from)
	listed := make([]netip.Addr, 0, count)
	next := first
	for ; len(listed) < count; next++ {
		address := fleet.Nth(from, next)
		if isUsedUp := next >= size; isUsedUp || !p.taken[address] {
			p.taken[address] = true
			listed = append(listed, address)
		}
	}
	p.next[from] = next
	if hasSkipped := next-first > count; hasSkipped {
		return Source{Prefix: from, Listed: listed}
	}
	return Source{Prefix: from, First: first} // a large group's list would be sent to each worker
}
