package reproduce

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/cidr"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
	"github.com/brokerlab/brokerlab/internal/kafka/principal"
)

// requestFinder finds a request that exercises an ACL, or the reason why there is none. It is not safe for concurrent
// use.
type requestFinder struct {
	*policy

	addresses *addressPlan
	patterns  patternSet
	// the identity of each principal that the ACLs or super.users name and a client can have
	identities   map[string]identity
	identityGaps map[string]*Gap // for each of the remaining principals, the reason why no client can have it
	// unknownClients holds, for each listener that allows it, a client whose principal is in no ACL and is no super
	// user. The anonymous client of each listener that admits one follows.
	unknownClients []identity
}

// newRequestFinder returns a finder for clients of the given listeners. served is from [servedFamilies].
func newRequestFinder(p *policy, listeners []principal.Listener, served []netip.Prefix) *requestFinder {
	f := &requestFinder{
		policy: p, patterns: patternSet{}, identities: map[string]identity{}, identityGaps: map[string]*Gap{},
	}
	hosts := map[string]bool{}
	principals := map[string]bool{}
	for _, b := range slices.Concat(p.acls, p.omitted) {
		hosts[b.Host] = true
		principals[b.Principal] = true
		f.patterns[b.Pattern] = true
	}
	for name := range p.superUsers {
		principals[name] = true
	}
	delete(principals, acl.Everybody)
	f.addresses = planAddresses(slices.Sorted(maps.Keys(hosts)), served)
	// The inter-broker listener often admits only brokers, so it is the last choice.
	withoutInterBroker := slices.Clone(listeners)
	if i := slices.IndexFunc(listeners, func(l principal.Listener) bool { return l.Name == p.interBroker }); i >= 0 {
		withoutInterBroker = slices.Delete(withoutInterBroker, i, i+1)
		listeners = append(slices.Clip(withoutInterBroker), listeners[i])
	}
	for name := range principals {
		id, gap := p.findIdentity(listeners, name)
		// findIdentity prefers a password to a certificate, even if only the inter-broker listener takes passwords. In
		// that case, look for a certificate on another listener.
		if id.listener == p.interBroker && id.User != "" {
			if alternative, alternativeGap := p.findIdentity(withoutInterBroker, name); alternativeGap == nil {
				id = alternative
			}
		}
		if gap == nil {
			f.identities[name] = id
		} else {
			f.identityGaps[name] = gap
		}
	}
	for _, l := range listeners {
		if id, ok := unknownIdentity(l, principals); ok {
			f.unknownClients = append(f.unknownClients, id)
		}
	}
	for _, l := range listeners {
		if l.AdmitsAnonymous() {
			f.unknownClients = append(f.unknownClients, identity{principal: principal.Anonymous, listener: l.Name})
		}
	}
	return f
}

// request is a query and the client that sends it.
type request struct {
	acl.Query

	sender identity
}

// sentBy returns a copy of the request with the given client as its sender and principal.
func (r request) sentBy(id identity) request {
	r.Principal, r.sender = id.principal, id
	return r
}

// senders returns the clients to try for an ACL's principal, or a gap if there is none. For User:* they are the unknown
// clients that are not super users.
func (f *requestFinder) senders(name string) ([]identity, *Gap) {
	if name != acl.Everybody {
		if gap := f.identityGaps[name]; gap != nil {
			return nil, gap
		}
		return []identity{f.identities[name]}, nil
	}
	candidates := slices.DeleteFunc(slices.Clone(f.unknownClients), func(id identity) bool {
		return f.isSuperUser(id.principal)
	})
	if len(candidates) > 0 {
		return candidates, nil
	}
	// There is no such unknown client, for example because the mapping rules yield only names that the ACLs use. Fall
	// back to the known principals.
	for _, principalName := range slices.Sorted(maps.Keys(f.identities)) {
		if !f.isSuperUser(principalName) {
			candidates = append(candidates, f.identities[principalName])
		}
	}
	if len(candidates) == 0 {
		return nil, unobservable("found no client that is not a super user")
	}
	return candidates, nil
}

// observableOperations returns the operations on a resource type whose decision a response shows.
func observableOperations(t acl.ResourceType) []acl.Operation {
	if t == acl.DelegationToken || t == acl.User {
		return nil
	}
	return slices.DeleteFunc(acl.Operations(t), func(op acl.Operation) bool { return op == acl.TwoPhaseCommit })
}

// matchedOperations returns the operations in ops that an ACL matches, with the ACL's own operation first.
func matchedOperations(b acl.Binding, ops []acl.Operation) []acl.Operation {
	var matched []acl.Operation
	for _, op := range ops {
		switch {
		case op == b.Operation:
			matched = slices.Insert(matched, 0, op)
		case b.Operation == acl.All, b.Permission == acl.Allow && slices.Contains(acl.ImpliedBy(op), b.Operation):
			matched = append(matched, op)
		}
	}
	return matched
}

// findRequest returns a request that exercises an ACL: the ACL matches it, the decision agrees with the ACL's
// permission, and the response shows that. If there is none, the gap explains why.
func (f *requestFinder) findRequest(b acl.Binding) (request, *Gap) {
	if gap := f.unreachableGap(b); gap != nil {
		return request{}, gap
	}
	senders, gap := f.senders(b.Principal)
	if gap != nil {
		return request{}, gap
	}
	names := f.patterns.sampleNames(b.Pattern)
	if len(names) == 0 {
		return request{}, unmatchable("no topic can have this name (allowed: up to 249 letters, digits, '.', '_' and '-')")
	}
	s := requestSearch{requestFinder: f, binding: b, overriding: map[int]bool{}}
	for _, id := range senders {
		for _, name := range names {
			for _, op := range matchedOperations(b, observableOperations(b.Type)) {
				candidate := request{Query: acl.Query{Operation: op, Type: b.Type, Name: name}}.sentBy(id)
				if r, ok := s.findAddress(candidate); ok {
					return r, nil
				}
			}
		}
	}
	return request{}, s.explainGap()
}

// unreachableGap returns the reason why no client can exercise an ACL on any resource, or nil.
func (f *requestFinder) unreachableGap(b acl.Binding) *Gap {
	prefix, noMatchReason := hostRange(b.Host)
	switch {
	case f.authorizer == nil:
		return unmatchable("the broker has no authorizer")
	case noMatchReason != "":
		return unmatchable(noMatchReason)
	case len(matchedOperations(b, acl.CheckedOperations(b.Type))) == 0:
		return unmatchable(fmt.Sprintf("no request needs %s on a resource of type %s", b.Operation, b.Type))
	case len(matchedOperations(b, observableOperations(b.Type))) == 0:
		return unobservable(fmt.Sprintf("check has no request for %s on a resource of type %s", b.Operation, b.Type))
	case b.Permission == acl.Deny && f.isSuperUser(b.Principal):
		return &Gap{Kind: Overridden, Reason: "the principal is in super.users, which ACLs do not restrict"}
	case len(f.addresses.classesWithin(prefix)) == 0:
		return unobservable("no client of a lab file can have a loopback, link-local, multicast or reserved address")
	}
	return nil
}

// requestSearch holds the state of the search for a request that exercises one ACL, including why candidates were
// rejected.
type requestSearch struct {
	*requestFinder

	binding    acl.Binding
	overriding map[int]bool // the numbers of the DENY ACLs that overrode the ACL in some candidate request
	bypass     string       // why the ACL has no effect, if it is a DENY that another permission bypasses
}

// findAddress completes a request with a client address from which the request exercises the ACL, and reports whether
// it found such an address. When a DENY overrides the ACL, the search skips that DENY's whole range.
func (s *requestSearch) findAddress(r request) (request, bool) {
	prefix, _ := hostRange(s.binding.Host)
	if a, ok := s.addresses.examples[prefix]; ok {
		r.Client = a
		if ok, _ := s.tryRequest(r); ok {
			return r, true
		}
	}
	for untried := s.addresses.classesWithin(prefix); len(untried) > 0; {
		r.Client = untried[0].example
		ok, skip := s.tryRequest(r)
		if ok || !skip.IsValid() {
			return r, ok
		}
		untried = classesAfter(untried, cidr.Last(skip))
	}
	return r, false
}

// tryRequest reports whether r exercises the ACL. If not, the skip result is the range of addresses that fail in the
// same way; the zero prefix means all addresses. It records any overriding DENY or bypass for explainGap.
func (s *requestSearch) tryRequest(r request) (ok bool, skip netip.Prefix) {
	reason := s.reason(r.Query)
	if s.binding.Permission == acl.Allow && !reason.Allowed && reason.Deciding != nil {
		s.overriding[s.number[*reason.Deciding]] = true
		skip, _ = hostRange(reason.Deciding.Host)
		return false, skip
	}
	bypass := s.bypassReason(r.Query)
	if bypass != "" {
		s.bypass = bypass
	}
	exercises := bypass == "" && hasProbe(r.Query) && acl.WhyNot(s.binding, r.Query) == acl.Applies
	return exercises, netip.PrefixFrom(r.Client, r.Client.BitLen())
}

// explainGap returns the gap that explains why the search found no request.
func (s *requestSearch) explainGap() *Gap {
	numbers := slices.Sorted(maps.Keys(s.overriding))
	switch {
	case s.bypass != "":
		return &Gap{Kind: Overridden, Reason: s.bypass}
	case len(numbers) == 0:
		return unobservable("found no request that it matches")
	}
	listed := numbers[:min(len(numbers), maxListedDenials)]
	var texts []string
	for _, n := range listed {
		texts = append(texts, aclsource.Text(s.acls[n-1]))
	}
	g := &Gap{Kind: Overridden, denyCount: len(numbers), denyTexts: strings.Join(texts, "\n")}
	spaceSeparated := strings.Trim(fmt.Sprint(listed), "[]")
	commaSeparated := strings.ReplaceAll(spaceSeparated, " ", ", ")
	g.Reason = "always overridden by one of the DENY ACLs " + commaSeparated + g.moreSuffix()
	if len(numbers) == 1 {
		g.Reason = fmt.Sprintf("always overridden by ACL %d: %s", numbers[0], aclSummary(s.acls[numbers[0]-1]))
	}
	return g
}
