// Package dualstack finds the ACLs, per-IP limits, quotas and listeners that treat a client group's IPv4 and IPv6
// addresses differently, and says which of those a run has left untried. It does no I/O.
package dualstack

import (
	"net/netip"
	"slices"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Group is a client group with addresses of both families.
type Group struct {
	*topology.Clients
	plan *plan.Plan
	// pairs has each address with one of the other family in its subnet: for an application, its own.
	pairs []pair
}

// source is an address of a group, and the range that it is from.
type source struct {
	address netip.Addr
	from    netip.Prefix
	isSpare bool // no client has it, but a real one may
}

type pair struct{ ipv4, ipv6 source }

// GroupOf returns a group's addresses, or nil unless brokers could see it in both families.
func GroupOf(p *plan.Plan, c *topology.Clients) *Group {
	if !c.Families().Both() || p.ProxyOf(c) != "" {
		return nil
	}
	g := &Group{Clients: c, plan: p}
	for origins := c.Origins(); len(origins) > 0; {
		n := 1
		for n < len(origins) && origins[n].Subnet == origins[0].Subnet {
			n++
		}
		ipv4, ipv6 := g.sources(origins[:n], netip.Addr.Is4), g.sources(origins[:n], netip.Addr.Is6)
		for i := range max(len(ipv4), len(ipv6)) {
			g.pairs = append(g.pairs, pair{ipv4[i%len(ipv4)], ipv6[i%len(ipv6)]})
		}
		origins = origins[n:]
	}
	return g
}

// sources returns the addresses of one family in some origins: those of the clients, and then one for each origin without any.
func (g *Group) sources(origins []topology.Origin, isOfFamily func(netip.Addr) bool) []source {
	var used, spare []source
	for _, o := range origins {
		if !isOfFamily(o.From.Addr()) {
			continue
		}
		own := g.plan.Source(g.Clients, &o)
		if o.Count == 0 {
			spare = append(spare, source{address: own.Addr(0), from: o.From, isSpare: true})
		}
		for i := range o.Count {
			s := source{address: own.Addr(i), from: o.From}
			if len(o.Addresses) > 0 {
				s.from = netip.PrefixFrom(s.address, s.address.BitLen())
			}
			used = append(used, s)
		}
	}
	return slices.Concat(used, spare)
}

// differing returns a pair whose addresses get different values. It prefers one that lacks a client.
func differing[V comparable](g *Group, valueOf func(netip.Addr) V) (_ pair, found bool) {
	var first pair
	for i := range g.pairs {
		p := &g.pairs[i]
		isWorthComparing := !found || p.lacksClient()
		if !isWorthComparing || valueOf(p.ipv4.address) == valueOf(p.ipv6.address) {
			continue
		}
		if p.lacksClient() {
			return *p, true
		}
		first, found = *p, true
	}
	return first, found
}

func (p *pair) lacksClient() bool { return p.ipv4.isSpare || p.ipv6.isSpare }

// all reports whether every address in the family of another one matches.
func (g *Group) all(like netip.Addr, matches func(netip.Addr) bool) bool {
	return !slices.ContainsFunc(g.pairs, func(p pair) bool {
		if like.Is6() {
			return !matches(p.ipv6.address)
		}
		return !matches(p.ipv4.address)
	})
}
