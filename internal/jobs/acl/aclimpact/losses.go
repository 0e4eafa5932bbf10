package aclimpact

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/audit"
)

// losses finds what a client loses. It evaluates the addresses that the changes treat alike only once.
type losses struct {
	before, after *acl.Authorizer
	byPrincipal   map[string]*regions
	groups        map[groupKey]*Group
}

// groupKey is equal for clients that lose the same.
type groupKey struct {
	principal   string
	own, others string     // see [regions.at]
	scoped      netip.Addr // an IPv6 address that can have a zone, which exact hosts name and ranges do not
}

// regions is the changes that deny one principal something, by the addresses that they apply to.
type regions struct {
	all      []region
	byRanges map[string]int
	bounds   []netip.Addr // where a region begins or ends, sorted
	found    map[int]match
}

// region is the changes that have the same addresses.
type region struct {
	ranges    []audit.Range
	resources []audit.Resource
}

// match is the regions that have an address.
type match struct {
	key     string
	regions []*region
}

func newLosses(before, after *audit.Policy, changes []audit.Change) *losses {
	l := &losses{before: before.Authorizer(), after: after.Authorizer(), byPrincipal: map[string]*regions{}, groups: map[groupKey]*Group{}}
	for i := range changes {
		c := &changes[i]
		if len(c.Denied) == 0 {
			continue
		}
		if l.byPrincipal[c.Principal] == nil {
			l.byPrincipal[c.Principal] = &regions{byRanges: map[string]int{}, found: map[int]match{}}
		}
		l.byPrincipal[c.Principal].add(c)
	}
	for _, r := range l.byPrincipal {
		r.bounds = sortedSet(r.bounds)
	}
	return l
}

func sortedSet(all []netip.Addr) []netip.Addr {
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all)
}

func (r *regions) add(c *audit.Change) {
	key := fmt.Sprint(c.Ranges)
	i, known := r.byRanges[key]
	if !known {
		i, r.byRanges[key], r.all = len(r.all), len(r.all), append(r.all, region{ranges: c.Ranges})
		for _, one := range c.Ranges {
			r.bounds = append(r.bounds, one.First, cmp.Or(one.Last.Next(), netip.IPv6Unspecified())) // IPv6 follows IPv4
		}
	}
	r.all[i].resources = append(r.all[i].resources, c.Resource)
}

// interval returns a number that is the same for all addresses between two bounds.
func interval(bounds []netip.Addr, a netip.Addr) int {
	i, found := slices.BinarySearchFunc(bounds, a.WithZone(""), netip.Addr.Compare)
	if found {
		i++
	}
	return i
}

// at returns the regions that have an address. A nil r has none.
func (r *regions) at(a netip.Addr) match {
	if r == nil {
		return match{}
	}
	a = a.WithZone("")
	place := interval(r.bounds, a)
	m, known := r.found[place]
	if known {
		return m
	}
	var key []byte
	for i := range r.all {
		if slices.ContainsFunc(r.all[i].ranges, func(one audit.Range) bool { return one.First.Compare(a) <= 0 && a.Compare(one.Last) <= 0 }) {
			key, m.regions = append(strconv.AppendInt(key, int64(i), 10), ','), append(m.regions, &r.all[i])
		}
	}
	m.key = string(key)
	r.found[place] = m
	return m
}

// group returns the group of a client. It has no Losses if the client keeps all permissions.
func (l *losses) group(principal string, a netip.Addr) *Group {
	own, others := l.byPrincipal[principal].at(a), l.byPrincipal[audit.SomebodyElse].at(a)
	key := groupKey{principal: principal, own: own.key, others: others.key}
	if a.Zone() != "" || a.Is6() && a.IsLinkLocalUnicast() {
		key.scoped = a
	}
	if g := l.groups[key]; g != nil {
		return g
	}
	g := &Group{Principal: principal}
	seen := map[audit.Resource]bool{}
	for _, r := range slices.Concat(own.regions, others.regions) {
		for _, resource := range r.resources {
			if seen[resource] {
				continue
			}
			seen[resource] = true
			if c := l.confirm(principal, a, resource); len(c.Denied) > 0 {
				g.Losses = append(g.Losses, c)
			}
		}
	}
	slices.SortFunc(g.Losses, func(a, b audit.Change) int { return compareResources(a.Resource, b.Resource) })
	l.groups[key] = g
	return g
}

// compareResources orders by type and name, with [audit.AtLeastOne] last.
func compareResources(a, b audit.Resource) int {
	last := func(r audit.Resource) int {
		if r.Name == audit.AtLeastOne {
			return 1
		}
		return 0
	}
	return cmp.Or(last(a)-last(b), cmp.Compare(a.Type, b.Type), cmp.Compare(a.Name, b.Name))
}

// confirm asks both authorizers what a client may do to a resource.
func (l *losses) confirm(principal string, a netip.Addr, r audit.Resource) audit.Change {
	c := audit.Change{Principal: principal, Resource: r, Witness: a}
	if r.Name == audit.AtLeastOne {
		if l.before.AuthorizeByType(principal, a, acl.Write, acl.Topic) && !l.after.AuthorizeByType(principal, a, acl.Write, acl.Topic) {
			c.Denied = []acl.Operation{acl.Write}
		}
		return c
	}
	for _, op := range acl.CheckedOperations(r.Type) {
		q := acl.Query{Principal: principal, Client: a, Operation: op, Type: r.Type, Name: r.Name}
		if !l.before.Authorize(q) || l.after.Authorize(q) {
			continue
		}
		if c.Denied = append(c.Denied, op); len(c.Denied) == 1 {
			c.Before, c.After = l.before.Reason(q), l.after.Reason(q)
		}
	}
	return c
}

// atRisk returns those of the addresses from which some principal loses a permission.
func (l *losses) atRisk(connections map[netip.Addr]int, after *audit.Policy) []Address {
	var hosts []string
	for _, b := range after.Rules {
		if b.Permission == acl.Allow && b.Host != acl.AnyHost && (l.byPrincipal[b.Principal] != nil || b.Principal == acl.Everybody) {
			hosts = append(hosts, b.Host)
		}
	}
	var bounds []netip.Addr
	for _, r := range l.byPrincipal {
		bounds = append(bounds, r.bounds...)
	}
	bounds = sortedSet(bounds)
	named, principals, losers := newHostSet(hosts), slices.Sorted(maps.Keys(l.byPrincipal)), map[int][]string{}
	var outside, inside []Address
	for _, a := range sortedSet(slices.Collect(maps.Keys(connections))) {
		place := interval(bounds, a)
		if _, known := losers[place]; !known {
			losers[place] = slices.DeleteFunc(slices.Clone(principals), func(who string) bool { return l.byPrincipal[who].at(a).key == "" })
		}
		switch one := (Address{a, connections[a], len(hosts) > 0 && !named.matches(a), losers[place]}); {
		case len(one.Losers) == 0:
		case one.Outside:
			outside = append(outside, one)
		default:
			inside = append(inside, one)
		}
	}
	largest := func(a, b Address) int { return b.Connections - a.Connections }
	slices.SortStableFunc(outside, largest)
	slices.SortStableFunc(inside, largest)
	return append(outside, inside...)
}
