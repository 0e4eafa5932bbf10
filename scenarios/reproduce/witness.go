package reproduce

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/acltools/aclsource"
	"github.com/brokerlab/brokerlab/internal/principal"
	"github.com/brokerlab/brokerlab/internal/principal/cidr"
)

// finder finds for an ACL a request that exercises it, or the reason why there is none. It belongs to one goroutine.
type finder struct {
	*policy

	land       *land
	patterns   patterns
	identities map[string]identity // of the principals that a client can have
	refused    map[string]*Gap     // of the others
	unknown    []identity          // for each listener, the clients that no ACL names, and the anonymous one
}

// newFinder prepares the search for clients of the given listeners.
func newFinder(p *policy, listeners []principal.Listener) *finder {
	f := &finder{policy: p, patterns: patterns{}, identities: map[string]identity{}, refused: map[string]*Gap{}}
	hosts, named := map[string]bool{}, map[string]bool{}
	for _, b := range slices.Concat(p.acls, p.omitted) {
		hosts[b.Host], named[b.Principal], f.patterns[b.Pattern] = true, true, true
	}
	for name := range p.super {
		named[name] = true
	}
	delete(named, acl.Everybody)
	f.land = survey(slices.Sorted(maps.Keys(hosts)))
	// The inter-broker listener often admits only brokers, so it is the last choice.
	others := slices.Clone(listeners)
	if i := slices.IndexFunc(listeners, func(l principal.Listener) bool { return l.Name == p.interBroker }); i >= 0 {
		others = slices.Delete(others, i, i+1)
		listeners = append(slices.Clip(others), listeners[i])
	}
	for name := range named {
		id, gap := identify(listeners, name)
		if id.listener == p.interBroker && id.User != "" { // identify prefers a password to a certificate
			if other, none := identify(others, name); none == nil {
				id = other
			}
		}
		if gap == nil {
			f.identities[name] = id
		} else {
			f.refused[name] = gap
		}
	}
	for _, l := range listeners {
		if id, ok := unknownOn(l, named); ok {
			f.unknown = append(f.unknown, id)
		}
	}
	for _, l := range listeners {
		if l.AdmitsAnonymous() {
			f.unknown = append(f.unknown, identity{principal: principal.Anonymous, listener: l.Name})
		}
	}
	return f
}

// request is a query and the client that sends it.
type request struct {
	acl.Query

	by identity
}

func (r request) as(id identity) request {
	r.Principal, r.by = id.principal, id
	return r
}

// senders returns the clients to try for an ACL's principal.
func (f *finder) senders(name string) ([]identity, *Gap) {
	if name != acl.Everybody {
		if gap := f.refused[name]; gap != nil {
			return nil, gap
		}
		return []identity{f.identities[name]}, nil
	}
	all := slices.DeleteFunc(slices.Clone(f.unknown), func(id identity) bool { return f.isSuper(id.principal) })
	if len(all) > 0 {
		return all, nil
	}
	for _, other := range slices.Sorted(maps.Keys(f.identities)) { // the mapping rules yield only names that ACLs have
		if !f.isSuper(other) {
			all = append(all, f.identities[other])
		}
	}
	if len(all) == 0 {
		return nil, unobservable("found no client that is not a super user")
	}
	return all, nil
}

// operations returns those of a type whose decision a response shows.
func operations(t acl.ResourceType) []acl.Operation {
	if t == acl.DelegationToken || t == acl.User {
		return nil
	}
	return slices.DeleteFunc(acl.Operations(t), func(op acl.Operation) bool { return op == acl.TwoPhaseCommit })
}

// matched returns those of ops that an ACL matches, its own operation first.
func matched(b acl.Binding, ops []acl.Operation) []acl.Operation {
	var all []acl.Operation
	for _, op := range ops {
		switch {
		case op == b.Operation:
			all = slices.Insert(all, 0, op)
		case b.Operation == acl.All, b.Permission == acl.Allow && slices.Contains(acl.ImpliedBy(op), b.Operation):
			all = append(all, op)
		}
	}
	return all
}

// witness returns a request that matches an ACL, is decided with the ACL's permission, and whose response shows that.
func (f *finder) witness(b acl.Binding) (request, *Gap) {
	if gap := f.outOfReach(b); gap != nil {
		return request{}, gap
	}
	senders, gap := f.senders(b.Principal)
	if gap != nil {
		return request{}, gap
	}
	names := f.patterns.samples(b.Pattern)
	if len(names) == 0 {
		return request{}, unmatchable("no topic can have this name (allowed: up to 249 letters, digits, '.', '_' and '-')")
	}
	s := search{finder: f, acl: b, overriding: map[int]bool{}}
	for _, id := range senders {
		for _, name := range names {
			for _, op := range matched(b, operations(b.Type)) {
				if r, ok := s.anyAddress(request{Query: acl.Query{Operation: op, Type: b.Type, Name: name}}.as(id)); ok {
					return r, nil
				}
			}
		}
	}
	return request{}, s.gap()
}

// outOfReach explains why an ACL cannot be exercised by any client on any resource, or returns nil.
func (f *finder) outOfReach(b acl.Binding) *Gap {
	prefix, dead := rangeOf(b.Host)
	switch {
	case f.authorizer == nil:
		return unmatchable("the broker has no authorizer")
	case dead != "":
		return unmatchable(dead)
	case len(matched(b, acl.CheckedOperations(b.Type))) == 0:
		return unmatchable(fmt.Sprintf("no request needs %s on a resource of type %s", b.Operation, b.Type))
	case len(matched(b, operations(b.Type))) == 0:
		return unobservable(fmt.Sprintf("check has no request for %s on a resource of type %s", b.Operation, b.Type))
	case b.Permission == acl.Deny && f.isSuper(b.Principal):
		return &Gap{Kind: Overridden, Reason: "the principal is in super.users, which ACLs do not restrict"}
	case len(f.land.within(prefix)) == 0:
		return unobservable("no client of a lab file can have a loopback, link-local, multicast or reserved address")
	}
	return nil
}

// search is the search for one ACL's witness, and what stood in its way.
type search struct {
	*finder

	acl        acl.Binding
	overriding map[int]bool // numbers of DENY ACLs
	bypass     string       // why a DENY has no effect
}

// anyAddress completes a request with an address that the ACL's host matches. It skips the range of each DENY that it meets.
func (s *search) anyAddress(r request) (request, bool) {
	prefix, _ := rangeOf(s.acl.Host)
	if a, ok := s.land.example[prefix]; ok {
		r.Client = a
		if ok, _ := s.try(r); ok {
			return r, true
		}
	}
	for rest := s.land.within(prefix); len(rest) > 0; {
		r.Client = rest[0].example
		ok, skip := s.try(r)
		if ok || !skip.IsValid() {
			return r, ok
		}
		rest = after(rest, cidr.Last(skip))
	}
	return r, false
}

// try reports whether r is a witness, and else which addresses fail in the same way; the zero prefix is all of them.
func (s *search) try(r request) (ok bool, skip netip.Prefix) {
	reason := s.reason(r.Query)
	if s.acl.Permission == acl.Allow && !reason.Allowed && reason.Deciding != nil {
		s.overriding[s.number[*reason.Deciding]] = true
		skip, _ = rangeOf(reason.Deciding.Host)
		return false, skip
	}
	why := s.bypassed(r.Query)
	if why != "" {
		s.bypass = why
	}
	return why == "" && hasProbe(r.Query) && acl.WhyNot(s.acl, r.Query) == acl.Applies, netip.PrefixFrom(r.Client, r.Client.BitLen())
}

func (s *search) gap() *Gap {
	numbers := slices.Sorted(maps.Keys(s.overriding))
	switch {
	case s.bypass != "":
		return &Gap{Kind: Overridden, Reason: s.bypass}
	case len(numbers) == 0:
		return unobservable("found no request that it matches")
	}
	listed := numbers[:min(len(numbers), mostDenials)]
	var texts []string
	for _, n := range listed {
		texts = append(texts, aclsource.Text(s.acls[n-1]))
	}
	g := &Gap{Kind: Overridden, denials: len(numbers), denying: strings.Join(texts, "\n")}
	g.Reason = "always overridden by one of the DENY ACLs " + strings.ReplaceAll(strings.Trim(fmt.Sprint(listed), "[]"), " ", ", ") + g.unlisted()
	if len(numbers) == 1 {
		g.Reason = fmt.Sprintf("always overridden by ACL %d: %s", numbers[0], short(s.acls[numbers[0]-1]))
	}
	return g
}
