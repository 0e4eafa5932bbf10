package reproduce

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/kafka/principal"
)

// requestPlanner collects the requests that a lab checks. Their number grows with the number of ACLs, not with the
// product of principals, networks and resources.
type requestPlanner struct {
	*requestFinder

	planned map[rowKey]uint32 // the operations of each row; bit n is the operation with code n
	allows  allowIndex
}

// rowKey identifies a [Row]: a client, its address and a resource.
type rowKey struct {
	sender       identity
	from         netip.Addr
	resourceType acl.ResourceType
	name         string
}

// allowKey selects the ALLOW ACLs of a resource type and a principal. The principal "" selects those of all principals.
type allowKey struct {
	resourceType acl.ResourceType
	principal    string
}

// allowIndex holds ALLOW ACLs, sorted by resource name.
type allowIndex map[allowKey][]acl.Binding

func newAllowIndex(acls []acl.Binding) allowIndex {
	index := allowIndex{}
	for _, b := range acls {
		if b.Permission == acl.Allow {
			for _, key := range []allowKey{{b.Type, b.Principal}, {b.Type, ""}} {
				index[key] = append(index[key], b)
			}
		}
	}
	for _, allows := range index {
		slices.SortStableFunc(allows, func(a, b acl.Binding) int { return cmp.Compare(a.Name, b.Name) })
	}
	return index
}

// overlapping returns ALLOW ACLs that may share a principal and a resource with a DENY; see [overlappingACLs].
func (index allowIndex) overlapping(deny acl.Binding) []acl.Binding {
	keys := []allowKey{{deny.Type, deny.Principal}, {deny.Type, acl.Everybody}}
	if deny.Principal == acl.Everybody {
		keys = []allowKey{{deny.Type, ""}}
	}
	var allows []acl.Binding
	for _, key := range keys {
		allows = append(allows, overlappingACLs(index[key], deny.Pattern)...)
	}
	return allows
}

// planRequests plans the requests for all ACLs. It also returns a gap for each ACL that no request exercises.
func planRequests(f *requestFinder) (*requestPlanner, []Gap) {
	p := &requestPlanner{requestFinder: f, planned: map[rowKey]uint32{}, allows: newAllowIndex(f.acls)}
	var gaps []Gap
	for i, b := range f.acls {
		r, gap := f.findRequest(b)
		if gap != nil {
			gaps = append(gaps, gap.forACL(i+1, b))
			p.addIntended(b)
			continue
		}
		p.addMatchesAndMisses(b, r)
		for _, part := range p.splitByFamily(b) {
			if b.Permission == acl.Deny {
				p.addConflict(part)
			} else if !acl.Matches(part.Host, r.Client) {
				p.addMatch(part)
			}
		}
	}
	for _, b := range f.omitted {
		gaps = append(gaps, explainOmittedACL(b))
		p.addIntended(b)
	}
	findBoundaryRequests(f, p.add)
	p.addBaseline()
	return p, gaps
}

// add plans a request. It skips a request that is incomplete, has no probe, or would succeed despite a denial.
func (p *requestPlanner) add(r request) {
	if r.Client.IsValid() && r.Name != "" && p.bypassReason(r.Query) == "" && hasProbe(r.Query) {
		p.planned[rowKey{r.sender, r.Client, r.Type, r.Name}] |= 1 << r.Operation
	}
}

// splitByFamily returns an ACL for the host * as one ACL for each family that the broker serves, and any other ACL as it
// is. The [boundaryFinder] does not suffice for those families: it skips an ACL that another one makes redundant, and
// a user may narrow both.
func (p *requestPlanner) splitByFamily(b acl.Binding) []acl.Binding {
	if b.Host != acl.AnyHost {
		return []acl.Binding{b}
	}
	var parts []acl.Binding
	for _, family := range p.addresses.served {
		b.Host = family.String()
		parts = append(parts, b)
	}
	return parts
}

// addMatch plans a request that exercises an ACL, if there is one.
func (p *requestPlanner) addMatch(b acl.Binding) {
	if r, gap := p.findRequest(b); gap == nil {
		p.add(r)
	}
}

// addMatchesAndMisses takes a request (match) that exercises the ACL b, and plans that request once for every operation
// that b matches. It also plans near misses: requests that differ from match only in the operation, the resource name
// or the principal. The [boundaryFinder] varies the address.
func (p *requestPlanner) addMatchesAndMisses(b acl.Binding, match request) {
	observable := observableOperations(b.Type)
	ops := matchedOperations(b, observable)
	isUnmatched := func(op acl.Operation) bool { return !slices.Contains(ops, op) }
	if i := slices.IndexFunc(observable, isUnmatched); i >= 0 {
		ops = append(ops, observable[i])
	}
	for _, op := range ops {
		r := match
		r.Operation = op
		p.add(r)
	}
	r := match
	r.Name = p.patterns.nearMiss(b.Pattern)
	p.add(r)
	// One unknown client is enough as a near miss. An ACL for User:* is tried with all of them.
	for i, id := range p.unknownClients {
		if i == 0 || b.Principal == acl.Everybody {
			p.add(match.sentBy(id))
		}
	}
}

// addIntended plans the request that an ACL seems to be meant for, although the ACL cannot be exercised. The request's
// result shows what happens instead. Nothing is planned if no client can send such a request.
func (p *requestPlanner) addIntended(b acl.Binding) {
	senders, gap := p.senders(b.Principal)
	if gap != nil {
		senders = p.unknownClients
	}
	prefix, _ := hostRange(b.Host)
	names := p.patterns.sampleNames(b.Pattern)
	ops := matchedOperations(b, observableOperations(b.Type))
	if len(senders) == 0 || len(names) == 0 || len(ops) == 0 {
		return
	}
	p.add(request{
		Query: acl.Query{Client: p.addresses.addressInside(prefix), Operation: ops[0], Type: b.Type, Name: names[0]},
	}.sentBy(senders[0]))
}

// addConflict plans a request that both the DENY ACL and an ALLOW ACL match, if it finds such a request. That request
// proves the DENY, because the broker would allow the request if the DENY were missing.
func (p *requestPlanner) addConflict(deny acl.Binding) {
	for _, allow := range p.allows.overlapping(deny) {
		if r, ok := p.intersect(deny, allow); ok {
			p.add(r)
			return
		}
	}
}

// overlappingACLs returns ACLs whose pattern may share a resource with p: those whose name p covers, those for *, and
// those whose name is a prefix of p's name. Each lookup returns at most 200 ACLs. The list must be sorted by resource
// name.
func overlappingACLs(sorted []acl.Binding, p acl.Pattern) []acl.Binding {
	const maxPerLookup = 200
	var found []acl.Binding
	collect := func(start string, belongs func(name string) bool) {
		i, _ := slices.BinarySearchFunc(sorted, start, func(b acl.Binding, name string) int {
			return cmp.Compare(b.Name, name)
		})
		for end := min(i+maxPerLookup, len(sorted)); i < end && belongs(sorted[i].Name); i++ {
			found = append(found, sorted[i])
		}
	}
	if p.Kind == acl.Literal && p.Name == acl.AnyName {
		collect("", func(string) bool { return true })
		return found
	}
	collect(p.Name, func(name string) bool { return name == p.Name || p.Covers(name) })
	collect(acl.AnyName, func(name string) bool { return name == acl.AnyName })
	for end := len(p.Name) - 1; end > 0; end-- {
		collect(p.Name[:end], func(name string) bool { return name == p.Name[:end] })
	}
	return found
}

// sharedScope returns the DENY with the narrower principal and the narrower pattern of the two ACLs.
func sharedScope(deny, allow acl.Binding) acl.Binding {
	shared := deny
	if deny.Principal == acl.Everybody {
		shared.Principal = allow.Principal
	}
	deniesManyNames := deny.Kind == acl.Prefixed || deny.Name == acl.AnyName
	if allow.Name != acl.AnyName && deny.Covers(allow.Name) && deniesManyNames {
		shared.Pattern = allow.Pattern
	}
	return shared
}

// intersect returns a request that both ACLs match, and reports whether it found such a request. It uses the narrower
// principal, host and pattern.
func (p *requestPlanner) intersect(deny, allow acl.Binding) (request, bool) {
	intersection := sharedScope(deny, allow)
	denyRange, _ := hostRange(deny.Host)
	if allowRange, _ := hostRange(allow.Host); allowRange.Bits() > denyRange.Bits() {
		intersection.Host = allow.Host
	}
	ops := matchedOperations(deny, matchedOperations(allow, observableOperations(deny.Type)))
	if len(ops) == 0 {
		return request{}, false
	}
	intersection.Operation = ops[0]
	r, gap := p.findRequest(intersection)
	return r, gap == nil && acl.WhyNot(deny, r.Query) == acl.Applies && acl.WhyNot(allow, r.Query) == acl.Applies
}

// addBaseline plans a few standard requests for the unknown and anonymous clients of each listener, and for the super
// users. They show what those clients may do without ACLs of their own.
func (p *requestPlanner) addBaseline() {
	senders := slices.Clone(p.unknownClients)
	for name := range p.superUsers {
		if id, ok := p.identities[name]; ok && name != principal.Anonymous {
			senders = append(senders, id)
		}
	}
	for _, id := range senders {
		for _, q := range []acl.Query{
			{Operation: acl.Read, Type: acl.Topic, Name: p.patterns.unusedName(acl.Topic, "")},
			{Operation: acl.Write, Type: acl.Topic, Name: p.patterns.unusedName(acl.Topic, "")},
			{Operation: acl.Read, Type: acl.Group, Name: p.patterns.unusedName(acl.Group, "")},
			{Operation: acl.Alter, Type: acl.Cluster, Name: acl.ClusterName},
			{Operation: acl.Describe, Type: acl.Cluster, Name: acl.ClusterName},
		} {
			q.Client = p.addresses.addressInside(netip.Prefix{})
			p.add(request{Query: q}.sentBy(id))
		}
	}
}

// rows returns the planned requests with their expected decisions, in a fixed order, and the clients that send them.
func (p *requestPlanner) rows() ([]Row, []identity) {
	keys := slices.SortedFunc(maps.Keys(p.planned), func(a, b rowKey) int {
		if c := strings.Compare(a.sender.principal, b.sender.principal); c != 0 {
			return c
		}
		return cmp.Or(cmp.Compare(a.resourceType, b.resourceType), strings.Compare(a.name, b.name),
			a.from.Compare(b.from), strings.Compare(a.sender.listener, b.sender.listener))
	})
	rows := make([]Row, len(keys))
	var senders []identity
	listedSenders := map[identity]bool{}
	for i, k := range keys {
		rows[i] = Row{
			Principal: k.sender.principal,
			From:      k.from,
			Type:      k.resourceType,
			Name:      k.name,
			Listener:  k.sender.listener,
		}
		for _, op := range observableOperations(k.resourceType) {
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
		if !listedSenders[k.sender] {
			listedSenders[k.sender] = true
			senders = append(senders, k.sender)
		}
	}
	return rows, senders
}
