package plan

import (
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/cidr"
	"github.com/brokerlab/brokerlab/internal/lab/labconfig"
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

// ServedFamilies returns the families in which a broker accepts connections to a group's listener. That leaves out IPv6
// if the broker's config-file does, although a lab does not apply the file's JVM options.
func (s *State) ServedFamilies(broker string, c *topology.Clients) cidr.Families {
	n := s.Node(broker).Static
	var served cidr.Families
	for _, address := range []netip.Addr{n.Addr(false), n.Addr(true)} {
		if _, isUnbound := unboundAt(n, c.Listener.Name, address); !isUnbound {
			served.Add(address)
		}
	}
	if file := labconfig.FileOf(n); file != nil && file.IsIPv4Only() {
		served.IPv6 = false
	}
	return served
}

// DrawMayDecide reports whether an attempt of a group that draws its family could fail in one family, and succeed in
// the other. What a user's program does to each is not known.
func (p *Plan) DrawMayDecide(s *State, c *topology.Clients) bool {
	if !DrawsFamily(c) {
		return false
	}
	usesProgram := p.RunsPrograms() || p.ProxyOf(c) != "" || slices.ContainsFunc(bootstrapNodes(c), p.IsExec)
	if usesProgram || !math.IsInf(p.addressRate(s, c), 1) {
		return true
	}
	return slices.ContainsFunc(p.BrokersOf(c), func(broker string) bool {
		n := s.Node(broker).Static
		served := s.ServedFamilies(broker, c)
		ignoresOneAddress := n.Addr(false).IsValid() && n.Addr(true).IsValid() && served.IPv4 != served.IPv6
		return ignoresOneAddress || p.mayRefuseOneAddress(p.AddressLimits(s, broker), c)
	})
}

// mayRefuseOneAddress reports whether one of a group's addresses has a limit, and one has room for a connection.
func (p *Plan) mayRefuseOneAddress(limitOf func(netip.Addr) float64, c *topology.Clients) bool {
	lowest, highest := math.Inf(1), 0.0
	for address := range p.Addresses(c) {
		limit := limitOf(address)
		lowest = min(lowest, limit)
		highest = max(highest, limit)
	}
	return !math.IsInf(lowest, 1) && highest > 0
}
