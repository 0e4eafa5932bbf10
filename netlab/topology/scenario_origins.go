package topology

import (
	"net/netip"
	"slices"
)

// Origin is a range of addresses that clients come from, and the endpoints that they connect to from there.
type Origin struct {
	Subnet string
	From   netip.Prefix // within Subnet
	To     []Endpoint
}

// Origins returns where the group's clients come from. They are spread evenly over the origins.
func (c *Clients) Origins() []Origin {
	return append([]Origin{{c.Subnet, c.From, c.To}}, c.others...)
}

// comesFrom reports whether the group has an origin in one of the subnets.
func (c *Clients) comesFrom(subnets []string) bool {
	return slices.ContainsFunc(c.Origins(), func(o Origin) bool { return slices.Contains(subnets, o.Subnet) })
}

// spreadOver gives the group every prefix of the subnets that one key of the file has created with count.
func (c *Clients) spreadOver(subnets []Subnet) {
	var all []Origin
	for _, s := range subnets {
		for _, p := range s.Prefixes {
			all = append(all, Origin{Subnet: s.Name, From: p})
		}
	}
	if len(all) > 0 { // otherwise the subnets' problem has been reported
		c.Subnet, c.From, c.others = all[0].Subnet, all[0].From, all[1:]
	}
}

// otherTargets gives each further origin the group's endpoints in its own address family.
func (r *resolver) otherTargets(path string, c *Clients, lab *Lab) {
	for i := range c.others {
		o := &c.others[i]
		for _, to := range c.To {
			a := lab.NodeNamed(to.Node).Addr(o.From.Addr().Is6())
			if !a.IsValid() {
				r.at(path+".from", "node %s has no address of the family of %s", to.Node, o.From)
				return
			}
			o.To = append(o.To, Endpoint{to.Node, netip.AddrPortFrom(a, to.Address.Port())})
		}
	}
}

// checkPorts refuses more clients than an origin has ephemeral ports for.
func (r *resolver) checkPorts(path string, c *Clients) {
	if len(c.To) == 0 || len(c.Addresses) > 0 || c.Count > maxClients { // the fleet checks the ports of listed addresses
		return
	}
	origins := c.Origins()
	each := (c.Count + len(origins) - 1) / len(origins)
	for _, o := range origins {
		addresses := 1 << min(o.From.Addr().BitLen()-o.From.Bits(), 10)
		if most := addresses * len(c.To) * ephemeralPorts; each > most {
			r.at(path+".count", "%d clients do not fit %s, which has ports for %d: use more addresses", each, printPrefix(o.From), most)
			return
		}
	}
}
