package topology

import (
	"net/netip"
	"slices"
)

// Origin is a range of addresses that clients come from, and the endpoints that they connect to from there.
type Origin struct {
	Subnet string
	From   netip.Prefix // the source range, within Subnet
	To     []Endpoint
}

// Origins returns the address ranges that the group's clients connect from. The clients are spread evenly over them.
func (c *Clients) Origins() []Origin {
	return append([]Origin{{c.Subnet, c.From, c.To}}, c.extraOrigins...)
}

// comesFrom reports whether the group has an origin in one of the subnets.
func (c *Clients) comesFrom(subnets []string) bool {
	return slices.ContainsFunc(c.Origins(), func(o Origin) bool { return slices.Contains(subnets, o.Subnet) })
}

// spreadOver makes every prefix of these subnets a source range of the group. The subnets are those that one entry has
// generated with "count".
func (c *Clients) spreadOver(subnets []Subnet) {
	var origins []Origin
	for _, s := range subnets {
		for _, p := range s.Prefixes {
			origins = append(origins, Origin{Subnet: s.Name, From: p})
		}
	}
	if len(origins) > 0 { // With no prefixes, the subnets are invalid, which has been reported already.
		c.Subnet, c.From, c.extraOrigins = origins[0].Subnet, origins[0].From, origins[1:]
	}
}

// resolveExtraOriginTargets sets the endpoints of each of the group's further source ranges. They are the nodes and
// ports of c.To, with addresses in the family of that range.
func (r *resolver) resolveExtraOriginTargets(path string, c *Clients, lab *Lab) {
	for i := range c.extraOrigins {
		o := &c.extraOrigins[i]
		for _, to := range c.To {
			a := lab.NodeNamed(to.Node).Addr(o.From.Addr().Is6())
			if !a.IsValid() {
				r.errorAt(path+".from", "node %s has no address of the family of %s", to.Node, o.From)
				return
			}
			o.To = append(o.To, Endpoint{to.Node, netip.AddrPortFrom(a, to.Address.Port())})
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
	origins := c.Origins()
	perOrigin := (c.Count + len(origins) - 1) / len(origins)
	for _, o := range origins {
		const maxHostBits = 10 // 1024 addresses have enough ports for maxClients
		hostBits := o.From.Addr().BitLen() - o.From.Bits()
		addressCount := 1 << min(hostBits, maxHostBits)
		if capacity := addressCount * len(c.To) * ephemeralPorts; perOrigin > capacity {
			r.errorAt(path+".count", "%d clients do not fit %s, which has ports for %d: use more addresses",
				perOrigin, formatPrefix(o.From), capacity)
			return
		}
	}
}
