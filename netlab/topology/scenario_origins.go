package topology

import (
	"net/netip"
	"slices"

	"github.com/brokerlab/brokerlab/internal/base/cidr"
)

// Origin is a range of addresses that clients come from, and the endpoints that they connect to from there.
type Origin struct {
	Subnet string
	From   netip.Prefix // the source range, within Subnet
	// To has the group's targets in the family of From. For applications, it leaves out those that lack this family.
	To []Endpoint
	// Count clients have an address in the range, beginning with client number First.
	First, Count int
	// Addresses, if not empty, are those of [Clients.Addresses] in the family of From, which is the first of them.
	Addresses []netip.Addr
}

// Origins returns the address ranges that the group's clients connect from. Clients with one connection are spread
// evenly over all of them. Applications are spread over those of each family, so each has one address of each.
func (c *Clients) Origins() []Origin {
	isSeparate := func(o *Origin) bool { return c.App != nil && o.From.Addr().Is6() }
	origins := slices.Clone(c.origins)
	total := map[bool]int{}
	for i := range origins {
		total[isSeparate(&origins[i])]++
	}
	earlier := map[bool]int{}
	for i := range origins {
		o := &origins[i]
		set := isSeparate(o)
		firstOf := func(origin int) int { return (origin*c.Count + total[set] - 1) / total[set] }
		o.First = firstOf(earlier[set])
		earlier[set]++
		o.Count = firstOf(earlier[set]) - o.First
	}
	return origins
}

// Families returns the address families of the group's origins.
func (c *Clients) Families() cidr.Families {
	var families cidr.Families
	for i := range c.origins {
		families.Add(c.origins[i].From.Addr())
	}
	return families
}

// comesFrom reports whether the group has an origin in one of the subnets.
func (c *Clients) comesFrom(subnets []string) bool {
	return slices.ContainsFunc(c.origins, func(o Origin) bool { return slices.Contains(subnets, o.Subnet) })
}

// spreadOver makes every prefix of these subnets a source range of the group.
func (c *Clients) spreadOver(subnets ...Subnet) {
	for _, s := range subnets {
		for _, p := range s.Prefixes {
			c.origins = append(c.origins, Origin{Subnet: s.Name, From: p})
		}
	}
}

// keepUsableFamilies removes the origins of a family that none of the group's destinations has, unless no origin would
// be left. It then sets the fields that describe the first origin.
func (c *Clients) keepUsableFamilies(destinations []string, lab *Lab) {
	var usable cidr.Families
	for _, name := range destinations {
		if n := lab.NodeNamed(name); n != nil {
			usable.Add(n.Addr(false))
			usable.Add(n.Addr(true))
		}
	}
	if c.Families().Both() && usable != (cidr.Families{}) {
		c.origins = slices.DeleteFunc(c.origins, func(o Origin) bool { return !usable.Has(o.From.Addr()) })
	}
	if len(c.origins) > 0 { // Otherwise "from" or its subnets are invalid, which has been reported already.
		c.Subnet, c.From = c.origins[0].Subnet, c.origins[0].From
	}
}

// addressFor returns the address of a node in the family of the group's first origin, or else in that of another one.
func (c *Clients) addressFor(n *Node) netip.Addr {
	first := n.Addr(c.From.Addr().Is6())
	if !first.IsValid() && c.Families().Both() {
		return n.Addr(!c.From.Addr().Is6())
	}
	return first
}

// resolveOriginTargets sets the endpoints of each of the group's source ranges. They are the nodes and ports of c.To,
// with addresses in the family of that range. An application can use its other family for a node that lacks one.
func (r *resolver) resolveOriginTargets(path string, c *Clients, lab *Lab) {
	for i := range c.origins {
		o := &c.origins[i]
		for _, to := range c.To {
			a := lab.NodeNamed(to.Node).Addr(o.From.Addr().Is6())
			if a.IsValid() {
				o.To = append(o.To, Endpoint{to.Node, netip.AddrPortFrom(a, to.Address.Port())})
			} else if c.App == nil {
				r.errorAt(path+".from", "node %s has no address of the family of %s, as other targets of the group have: "+
					"give it one, or give the group a range under from", to.Node, o.From)
				return
			}
		}
	}
}

// checkEphemeralPorts reports a group that has more clients per source range than that range can open connections,
// given ephemeralPorts ports for each pair of source address and endpoint.
func (r *resolver) checkEphemeralPorts(path string, c *Clients) {
	// Skip a group that is already invalid, and one with explicit addresses, which the fleet checks when it starts
	// them.
	if len(c.To) == 0 || len(c.Addresses) > 0 || c.Count > maxClients {
		return
	}
	for _, o := range c.Origins() {
		const maxHostBits = 10 // 1024 addresses have enough ports for maxClients
		hostBits := o.From.Addr().BitLen() - o.From.Bits()
		addressCount := 1 << min(hostBits, maxHostBits)
		if capacity := addressCount * len(c.To) * ephemeralPorts; o.Count > capacity {
			r.errorAt(path+".count", "%d clients do not fit %s, which has ports for %d: use more addresses",
				o.Count, formatPrefix(o.From), capacity)
			return
		}
	}
}
