package dualstack

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/cidr"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
)

// Gap is a rule that applies to addresses of a group in one family, and not to those in the other.
type Gap struct {
	Rule      string       // such as "the ALLOW for 10.1.0.0/24"
	Restricts bool         // it is a DENY, or a lower limit
	Missing   netip.Prefix // the group's range or address that it does not cover
	IsWhole   bool         // it is an ACL, and no other one makes up for it at any address of that family

	isACL       bool   // any other rule applies only to new connections
	lacksClient bool   // the group has too few clients to meet both sides
	other       string // what applies in Missing instead, if that is not the default
	remedy      string // the edit that closes it
}

func (g Gap) String() string {
	if g.other != "" {
		return g.Rule + " differs from " + g.other
	}
	family := cidr.FamilyName(g.Missing.Addr().Is6())
	if g.Missing.IsSingleIP() {
		return fmt.Sprintf("%s does not cover their %s address %s", g.Rule, family, g.Missing.Addr())
	}
	return fmt.Sprintf("%s does not cover their %s addresses in %s", g.Rule, family, g.Missing)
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
	isAllowed := func(address netip.Addr) bool { return firstDenied(address) < 0 }
	p, found := differing(g, isAllowed)
	if !found {
		return Gap{}, false
	}
	allowed, denied := p.ipv4, p.ipv6
	if !isAllowed(allowed.address) {
		allowed, denied = denied, allowed
	}
	q := permissions[firstDenied(denied.address)]
	deciding, uncovered := decideAt(q, denied.address).Deciding, allowed
	if deciding == nil { // no DENY matches, so an ALLOW matches only the other address
		deciding, uncovered = decideAt(q, allowed.address).Deciding, denied
	}
	restricts := deciding.Permission == acl.Deny
	// Kafka compares a single host as text, and a release that has matched no range may know none.
	remedy := "add the same for each of them, in Java's form such as " + acl.HostText(uncovered.address)
	if strings.Contains(deciding.Host, "/") {
		remedy = "add the same for " + uncovered.from.String()
	}
	return Gap{
		Rule: fmt.Sprintf("the %s for %s", deciding.Permission, deciding.Host), Restricts: restricts, Missing: uncovered.from,
		IsWhole: g.all(uncovered.address, func(address netip.Addr) bool { return isAllowed(address) == restricts }),
		isACL:   true, lacksClient: p.lacksClient(), remedy: remedy,
	}, true
}

// limitGap returns the entry for one address by which the families have different limits. An address that no entry
// names has the value of the invalid address.
func (g *Group) limitGap(rule string, limitOf func(netip.Addr) float64) (_ Gap, found bool) {
	p, found := differing(g, limitOf)
	if !found {
		return Gap{}, false
	}
	named, uncovered := p.ipv4, p.ipv6
	if limitOf(named.address) == limitOf(netip.Addr{}) {
		named, uncovered = uncovered, named
	}
	limit := limitOf(named.address)
	gap := Gap{
		Rule:      fmt.Sprintf("the %s of %.0f for %s", rule, limit, named.address),
		Restricts: limit < limitOf(uncovered.address), Missing: uncovered.from,
		lacksClient: p.lacksClient(), remedy: "add the same for " + uncovered.address.String(),
	}
	if own := limitOf(uncovered.address); own != limitOf(netip.Addr{}) {
		gap.other = fmt.Sprintf("that of %.0f for their %s address %s", own, cidr.FamilyName(uncovered.address.Is6()), uncovered.address)
		gap.remedy = "give both the same"
	}
	return gap, true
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

// listenerGap returns the listener of a broker that serves one family, if that keeps out clients without an application.
// An application uses the other family, or fails.
func (g *Group) listenerGap(served cidr.Families) (_ Gap, found bool) {
	if g.App != nil || served.IPv4 == served.IPv6 {
		return Gap{}, false
	}
	uncovered := g.pairs[0].ipv6
	if served.IPv6 {
		uncovered = g.pairs[0].ipv4
	}
	remedy := "let it serve " + cidr.FamilyName(uncovered.address.Is6())
	return Gap{Rule: "listener " + g.Listener.Name, Missing: uncovered.from, remedy: remedy}, true
}
