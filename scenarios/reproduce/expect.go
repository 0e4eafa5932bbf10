package reproduce

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/principal"
)

// probes collects the requests that a lab checks. Their number grows with that of the ACLs, not with the product of
// principals, networks and resources.
type probes struct {
	*finder

	planned map[rowKey]uint32 // bit n is the operation of code n
	allows  map[allowKey][]acl.Binding
}

type rowKey struct {
	by   identity
	from netip.Addr
	kind acl.ResourceType
	name string
}

// allowKey selects the ALLOW ACLs of a type and principal; the principal "" selects those of all.
type allowKey struct {
	kind      acl.ResourceType
	principal string
}

// planProbes plans the requests for all ACLs, and returns the ACLs that no request exercises.
func planProbes(f *finder) (*probes, []Gap) {
	p := &probes{finder: f, planned: map[rowKey]uint32{}, allows: map[allowKey][]acl.Binding{}}
	for _, b := range slices.SortedStableFunc(slices.Values(f.acls), func(a, b acl.Binding) int { return cmp.Compare(a.Name, b.Name) }) {
		if b.Permission == acl.Allow {
			for _, key := range []allowKey{{b.Type, b.Principal}, {b.Type, ""}} {
				p.allows[key] = append(p.allows[key], b)
			}
		}
	}
	var gaps []Gap
	for i, b := range f.acls {
		r, gap := f.witness(b)
		if gap != nil {
			gaps = append(gaps, gap.of(i+1, b))
			p.intended(b)
			continue
		}
		p.around(b, r)
		if b.Permission == acl.Deny {
			p.conflict(b)
		}
	}
	for _, b := range f.omitted {
		gaps = append(gaps, omittedGap(b))
		p.intended(b)
	}
	p.baseline()
	return p, gaps
}

// add plans a request, unless it succeeds in spite of a denial, or has no probe.
func (p *probes) add(r request) {
	if r.Client.IsValid() && r.Name != "" && p.bypassed(r.Query) == "" && hasProbe(r.Query) {
		p.planned[rowKey{r.by, r.Client, r.Type, r.Name}] |= 1 << r.Operation
	}
}

// around plans an ACL's witness with every operation that the ACL matches, and the nearest misses: another operation, address,
// resource and principal, one at a time.
func (p *probes) around(b acl.Binding, witness request) {
	all := operations(b.Type)
	own := matched(b, all)
	if i := slices.IndexFunc(all, func(op acl.Operation) bool { return !slices.Contains(own, op) }); i >= 0 {
		own = append(own, all[i])
	}
	for _, op := range own {
		r := witness
		r.Operation = op
		p.add(r)
	}
	if prefix, _ := rangeOf(b.Host); prefix.IsValid() {
		r := witness
		r.Client = p.land.outside(prefix)
		p.add(r)
	}
	r := witness
	r.Name = p.patterns.near(b.Pattern)
	p.add(r)
	for i, id := range p.unknown {
		if i == 0 || b.Principal == acl.Everybody {
			p.add(witness.as(id))
		}
	}
}

// intended plans the request that an ACL without a witness seems to be about, where a client can send it. It shows what
// happens instead.
func (p *probes) intended(b acl.Binding) {
	senders, gap := p.senders(b.Principal)
	if gap != nil {
		senders = p.unknown
	}
	prefix, _ := rangeOf(b.Host)
	names, ops := p.patterns.samples(b.Pattern), matched(b, operations(b.Type))
	if len(senders) == 0 || len(names) == 0 || len(ops) == 0 {
		return
	}
	p.add(request{Query: acl.Query{Client: p.land.inside(prefix), Operation: ops[0], Type: b.Type, Name: names[0]}}.as(senders[0]))
}

// conflict plans a request that both a DENY and an ALLOW match. Only such a request is denied because of the DENY.
func (p *probes) conflict(deny acl.Binding) {
	keys := []allowKey{{deny.Type, deny.Principal}, {deny.Type, acl.Everybody}}
	if deny.Principal == acl.Everybody {
		keys = []allowKey{{deny.Type, ""}}
	}
	for _, key := range keys {
		for _, allow := range overlapping(p.allows[key], deny.Pattern) {
			if r, ok := p.intersect(deny, allow); ok {
				p.add(r)
				return
			}
		}
	}
}

// overlapping returns ACLs, of a list sorted by name, whose pattern may share a resource with p. It bounds their number.
func overlapping(sorted []acl.Binding, p acl.Pattern) []acl.Binding {
	const most = 200
	var found []acl.Binding
	take := func(start string, belongs func(name string) bool) {
		i, _ := slices.BinarySearchFunc(sorted, start, func(b acl.Binding, name string) int { return cmp.Compare(b.Name, name) })
		for end := min(i+most, len(sorted)); i < end && belongs(sorted[i].Name); i++ {
			found = append(found, sorted[i])
		}
	}
	if p.Kind == acl.Literal && p.Name == acl.AnyName {
		take("", func(string) bool { return true })
		return found
	}
	take(p.Name, func(name string) bool { return name == p.Name || p.Covers(name) })
	take(acl.AnyName, func(name string) bool { return name == acl.AnyName })
	for end := len(p.Name) - 1; end > 0; end-- {
		take(p.Name[:end], func(name string) bool { return name == p.Name[:end] })
	}
	return found
}

// intersect returns a request that two ACLs match: it takes the narrower principal, host and pattern.
func (p *probes) intersect(deny, allow acl.Binding) (request, bool) {
	both := deny
	if deny.Principal == acl.Everybody {
		both.Principal = allow.Principal
	}
	own, _ := rangeOf(deny.Host)
	if other, _ := rangeOf(allow.Host); other.Bits() > own.Bits() {
		both.Host = allow.Host
	}
	if allow.Name != acl.AnyName && deny.Covers(allow.Name) && (deny.Kind == acl.Prefixed || deny.Name == acl.AnyName) {
		both.Pattern = allow.Pattern
	}
	ops := matched(deny, matched(allow, operations(deny.Type)))
	if len(ops) == 0 {
		return request{}, false
	}
	both.Operation = ops[0]
	r, gap := p.witness(both)
	return r, gap == nil && acl.WhyNot(deny, r.Query) == acl.Applies && acl.WhyNot(allow, r.Query) == acl.Applies
}

// baseline plans what holds without any ACL of their own for the unknown and anonymous clients of each listener, and for the
// super users.
func (p *probes) baseline() {
	senders := slices.Clone(p.unknown)
	for name := range p.super {
		if id, ok := p.identities[name]; ok && name != principal.Anonymous {
			senders = append(senders, id)
		}
	}
	for _, id := range senders {
		for _, q := range []acl.Query{
			{Operation: acl.Read, Type: acl.Topic, Name: p.patterns.fresh(acl.Topic, "")},
			{Operation: acl.Write, Type: acl.Topic, Name: p.patterns.fresh(acl.Topic, "")},
			{Operation: acl.Read, Type: acl.Group, Name: p.patterns.fresh(acl.Group, "")},
			{Operation: acl.Alter, Type: acl.Cluster, Name: acl.ClusterName},
			{Operation: acl.Describe, Type: acl.Cluster, Name: acl.ClusterName},
		} {
			q.Client = p.land.inside(netip.Prefix{})
			p.add(request{Query: q}.as(id))
		}
	}
}

// rows returns the planned requests with their expected decisions, in a fixed order, and the clients that send them.
func (p *probes) rows() ([]Row, []identity) {
	keys := slices.SortedFunc(maps.Keys(p.planned), func(a, b rowKey) int {
		if c := strings.Compare(a.by.principal, b.by.principal); c != 0 {
			return c
		}
		return cmp.Or(cmp.Compare(a.kind, b.kind), strings.Compare(a.name, b.name), a.from.Compare(b.from), strings.Compare(a.by.listener, b.by.listener))
	})
	rows := make([]Row, len(keys))
	var senders []identity
	seen := map[identity]bool{}
	for i, k := range keys {
		rows[i] = Row{Principal: k.by.principal, From: k.from, Type: k.kind, Name: k.name, Listener: k.by.listener}
		for _, op := range operations(k.kind) {
			if p.planned[k]&(1<<op) == 0 {
				continue
			}
			reason := p.reason(rows[i].query(op))
			cell := Expected{Operation: op, Allow: reason.Allowed}
			if reason.Deciding != nil {
				cell.Rule = p.number[*reason.Deciding]
			}
			rows[i].Cells = append(rows[i].Cells, cell)
		}
		if !seen[k.by] {
			seen[k.by], senders = true, append(senders, k.by)
		}
	}
	return rows, senders
}
