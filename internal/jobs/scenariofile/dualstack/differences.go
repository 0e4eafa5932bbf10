// Package dualstack finds the ACLs, per-IP limits and quotas that treat a client group's IPv4 and IPv6 addresses
// differently, and says which of those a run has left untried. It does no I/O.
package dualstack

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/cidr"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Gap is a rule that applies to addresses of a group in one family, and not to those in the other.
type Gap struct {
	Rule      string       // such as "the ALLOW for 10.1.0.0/24"
	IsACL     bool         // otherwise it is a limit or a quota, which applies to new connections
	Restricts bool         // it is a DENY, or a lower limit
	Missing   netip.Prefix // the group's range that it does not cover
}

func (g Gap) String() string {
	return fmt.Sprintf("%s does not cover their %s addresses in %s", g.Rule, cidr.FamilyName(g.Missing.Addr()), g.Missing)
}

// source is an address of a group, and the range that it is from.
type source struct {
	address netip.Addr
	from    netip.Prefix
}

// Group is a client group with addresses of both families.
type Group struct {
	*topology.Clients
	plan       *plan.Plan
	ipv4, ipv6 []source
}

// GroupOf returns a group's addresses, or nil unless brokers could see it in both families. A range without a client
// counts with its first address, because a real client may be there.
func GroupOf(p *plan.Plan, c *topology.Clients) *Group {
	if !c.Families().Both() || p.ProxyOf(c) != "" {
		return nil
	}
	g := &Group{Clients: c, plan: p}
	for _, o := range c.Origins() {
		family := &g.ipv4
		if o.From.Addr().Is6() {
			family = &g.ipv6
		}
		own := p.Source(c, &o)
		for i := range max(o.Count, 1) {
			s := source{own.Addr(i), o.From}
			if len(o.Addresses) > 0 {
				s.from = netip.PrefixFrom(s.address, s.address.BitLen())
			}
			*family = append(*family, s)
		}
	}
	return g
}

// differ returns an address of each family that get different values, if one family has a value that the other lacks.
func differ[V comparable](g *Group, valueOf func(netip.Addr) V) (one, other source, found bool) {
	for _, pair := range [][2][]source{{g.ipv4, g.ipv6}, {g.ipv6, g.ipv4}} {
		ofOther := map[V]bool{}
		for _, s := range pair[1] {
			ofOther[valueOf(s.address)] = true
		}
		if i := slices.IndexFunc(pair[0], func(s source) bool { return !ofOther[valueOf(s.address)] }); i >= 0 {
			return pair[0][i], pair[1][0], true
		}
	}
	return source{}, source{}, false
}

// ACLGap returns the ACL by which a principal has all of some permissions in one family, and not in the other.
func (g *Group) ACLGap(decide func(acl.Query) acl.Reason, principal string, permissions []acl.Query) (_ Gap, found bool) {
	decideAt := func(q acl.Query, address netip.Addr) acl.Reason {
		q.Principal = principal
		q.Client = address
		return decide(q)
	}
	firstDenied := func(address netip.Addr) int {
		return slices.IndexFunc(permissions, func(q acl.Query) bool { return !decideAt(q, address).Allowed })
	}
	allowed, denied, found := differ(g, func(address netip.Addr) bool { return firstDenied(address) < 0 })
	if !found {
		return Gap{}, false
	}
	if firstDenied(denied.address) < 0 {
		allowed, denied = denied, allowed
	}
	q := permissions[firstDenied(denied.address)]
	deciding, uncovered := decideAt(q, denied.address).Deciding, allowed
	if deciding == nil { // no DENY matches, so an ALLOW matches only the other address
		deciding, uncovered = decideAt(q, allowed.address).Deciding, denied
	}
	return Gap{
		Rule: fmt.Sprintf("the %s for %s", deciding.Permission, deciding.Host), IsACL: true,
		Restricts: deciding.Permission == acl.Deny, Missing: uncovered.from,
	}, true
}

// limitGap returns the entry for one address by which the families have different limits. An address that no entry
// names has the value of the invalid address.
func (g *Group) limitGap(rule string, limitOf func(netip.Addr) float64) (_ Gap, found bool) {
	named, uncovered, found := differ(g, limitOf)
	if !found {
		return Gap{}, false
	}
	if limitOf(named.address) == limitOf(netip.Addr{}) {
		named, uncovered = uncovered, named
	}
	limit := limitOf(named.address)
	return Gap{
		Rule:      fmt.Sprintf("the %s of %.0f for %s", rule, limit, named.address),
		Restricts: limit < limitOf(uncovered.address), Missing: uncovered.from,
	}, true
}

// OverrideGap returns the entry of max.connections.per.ip.overrides by which a broker's limits differ by family.
func (g *Group) OverrideGap(s *plan.State, broker string) (_ Gap, found bool) {
	if s.Node(broker).Config(kafkalimits.PerIPOverrides) == "" {
		return Gap{}, false
	}
	return g.limitGap("per-IP override", g.plan.AddressLimits(s, broker))
}

// QuotaGap returns the ip quota by which the connection rates differ by family.
func (g *Group) QuotaGap(s *plan.State) (_ Gap, found bool) {
	quotaOf := s.AddressQuotas()
	return g.limitGap("ip quota", func(address netip.Addr) float64 {
		_, rate, _ := quotaOf(address)
		return rate
	})
}
