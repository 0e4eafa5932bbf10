package plan

import (
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/cidr"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// This file is about groups that have addresses of both families.

// DrawsFamily reports whether a group's library takes IPv4 or IPv6 at random for each connection.
func DrawsFamily(c *topology.Clients) bool {
	return c.App != nil && !c.App.Java() && c.Families().Both()
}

// dialledFamilies returns the families in which a group connects to a node that has both.
func dialledFamilies(c *topology.Clients) cidr.Families {
	families := c.Families()
	if c.App == nil || !c.App.Java() || !families.Both() {
		return families
	}
	prefersIPv6 := strings.EqualFold(strings.TrimSpace(c.App.Properties[fleet.PreferIPv6Property]), "true")
	return cidr.Families{IPv4: !prefersIPv6, IPv6: prefersIPv6}
}

// ServedFamilies returns the families in which a broker accepts connections to a group's listener. That leaves out a
// family that only the lab serves, and the broker's config-file does not.
func (s *State) ServedFamilies(broker string, c *topology.Clients) cidr.Families {
	n := s.Node(broker).Static
	var served cidr.Families
	for _, address := range []netip.Addr{n.Addr(false), n.Addr(true)} {
		if _, isUnbound := unboundAt(n, c.Listener.Name, address); !isUnbound {
			served.Add(address)
		}
	}
	if only, isLimited := servedByFile(n, c.Listener.Name); isLimited {
		served = cidr.Families{IPv4: served.IPv4 && !only.isIPv6, IPv6: served.IPv6 && only.isIPv6}
	}
	return served
}

// DrawMayDecide reports whether an attempt of a model in a step could fail in one family, and succeed in the other.
func (p *Plan) DrawMayDecide(s *Step, c *topology.Clients) bool {
	if !DrawsFamily(c) || IsReal(c) || !s.After.Group(c.Name).Running {
		return false
	}
	// What a user's program does to each family is not known.
	usesProgram := p.RunsPrograms() || p.ProxyOf(c) != "" || slices.ContainsFunc(bootstrapNodes(c), p.IsExec)
	return slices.ContainsFunc(p.BrokersOf(c), func(broker string) bool {
		if n := s.After.Node(broker); n.Stopped || n.Paused {
			return false
		}
		return usesProgram || p.mayRefuseOneFamily(s.Before, broker, c) || p.mayRefuseOneFamily(s.After, broker, c)
	})
}

// mayRefuseOneFamily reports whether a broker may turn an application away at one of its addresses, and not at the other.
func (p *Plan) mayRefuseOneFamily(s *State, broker string, c *topology.Clients) bool {
	n := s.Node(broker).Static
	served := s.ServedFamilies(broker, c)
	ignoresOneAddress := n.Addr(false).IsValid() && n.Addr(true).IsValid() && served.IPv4 != served.IPv6
	limits := []float64{p.AddressLimits(s, broker)(netip.Addr{})}
	for address, limit := range p.Overrides(s, broker) {
		if p.mayComeFrom(c, address.String()) {
			limits = append(limits, limit)
		}
	}
	mayFillOneAddress := slices.Min(limits) < float64(p.mostPerAddress()) && slices.Max(limits) > 0
	return ignoresOneAddress || mayFillOneAddress || !math.IsInf(p.addressRate(s, c), 1)
}

// countMostPerAddress returns an upper bound on the connections that the groups have to one broker from one address.
func (p *Plan) countMostPerAddress() int {
	const ofOneClient = 4 // two for the bootstrap, one to a leader and one to the coordinator
	clients := 0
	for _, c := range p.groups() {
		most := 0
		for _, o := range c.Origins() {
			most = max(most, DivideUp(o.Count, fleet.Addresses(o.From)))
		}
		clients += most
	}
	return clients * ofOneClient
}
