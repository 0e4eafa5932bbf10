package reproduce

import (
	"net/netip"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// boundaryFinder finds the requests whose decision changes if the host of one ACL is widened or narrowed, or if the ACL
// is deleted.
//
// An ACL matters at an address if adding or removing it there changes a decision. A wider range includes the nearest
// such address on one side, and a narrower range loses the lowest or the highest one inside. So four requests for each
// ACL show every such change.
//
// The ACLs that differ only in their host have one scope: the ACL with an empty host. A search skips adjacent hosts of
// a scope in one step, so a block of per-host ACLs costs no more than a range.
type boundaryFinder struct {
	*requestFinder

	aclsByScope map[acl.Binding][]acl.Binding
	hosts       map[acl.Binding]addressSet // for each scope, the addresses that its ACLs match
	allowScopes allowIndex
	reserved    addressSet
}

func scopeOf(b acl.Binding) acl.Binding {
	b.Host = ""
	return b
}

// findBoundaryRequests passes the requests for all ACLs to add. Some may be repeated.
func findBoundaryRequests(requests *requestFinder, add func(request)) {
	f := &boundaryFinder{
		requestFinder: requests,
		aclsByScope:   map[acl.Binding][]acl.Binding{},
		hosts:         map[acl.Binding]addressSet{},
		reserved:      newAddressSet(append(reservedRanges(false), reservedRanges(true)...)),
	}
	var scopes []acl.Binding
	for _, b := range f.acls {
		scope := scopeOf(b)
		if f.aclsByScope[scope] == nil {
			scopes = append(scopes, scope)
		}
		f.aclsByScope[scope] = append(f.aclsByScope[scope], b)
	}
	for scope, acls := range f.aclsByScope {
		var ranges []netip.Prefix
		for _, b := range acls {
			ranges = append(ranges, matchedRanges(b.Host)...)
		}
		f.hosts[scope] = newAddressSet(ranges)
	}
	f.allowScopes = newAllowIndex(scopes)
	for _, scope := range scopes {
		if trials := f.trials(scope); len(trials) > 0 {
			boundarySearch{boundaryFinder: f, scope: scope, trials: trials, add: add}.run()
		}
	}
}

// trial is a request, without an address, that the ACLs of a scope match.
type trial struct {
	request

	allowedFrom addressSet // for a DENY, the hosts of an ALLOW scope that matches the request too
}

// trials returns the requests on which a scope's ACLs may matter. A DENY matters only where an ALLOW matches too.
func (f *boundaryFinder) trials(scope acl.Binding) []trial {
	ops := matchedOperations(scope, observableOperations(scope.Type))
	if scope.Permission == acl.Allow {
		return f.sampleTrials(scope, ops, nil)
	}
	var trials []trial
	for _, allow := range f.allowScopes.overlapping(scope) {
		samples := f.sampleTrials(sharedScope(scope, allow), matchedOperations(allow, ops), f.hosts[allow])
		trials = append(trials, slices.DeleteFunc(samples, func(t trial) bool { return !allow.Covers(t.Name) })...)
	}
	return trials
}

// sampleTrials returns a trial for each operation, with a sender and a name that the scope matches and that as few
// other ACLs as possible match.
func (f *boundaryFinder) sampleTrials(scope acl.Binding, ops []acl.Operation, allowedFrom addressSet) []trial {
	senders, gap := f.senders(scope.Principal)
	if gap != nil || len(ops) == 0 || f.isSuperUser(senders[0].principal) {
		return nil
	}
	var trials []trial
	for _, name := range f.patterns.sampleNames(scope.Pattern) {
		for _, op := range ops {
			if q := (acl.Query{Operation: op, Type: scope.Type, Name: name}); hasProbe(q) {
				trials = append(trials, trial{request{Query: q}.sentBy(senders[0]), allowedFrom})
			}
		}
	}
	return trials
}

// boundarySearch searches for the addresses at which the ACLs of one scope matter.
type boundarySearch struct {
	*boundaryFinder

	scope  acl.Binding
	trials []trial
	add    func(request)

	without     acl.Binding // if set, the search ignores this ACL, and so finds the addresses that it alone decides
	acceptsDeny bool        // the search also ends at an address that a DENY matches
}

func (s boundarySearch) run() {
	var ranges []netip.Prefix
	for _, b := range s.aclsByScope[s.scope] {
		inside := s
		inside.without = b
		if b.Host == acl.AnyHost {
			inside.addAnywhere()
			continue
		}
		for _, p := range matchedRanges(b.Host) {
			ranges = append(ranges, p)
			inside.addNearest(p.Addr(), p, upward)
			if !p.IsSingleIP() {
				inside.addNearest(runOf(p).last, p, downward)
			}
		}
	}
	if len(ranges) == 0 {
		return
	}
	foundBelow, foundAbove := s.addBeside(ranges, downward), s.addBeside(ranges, upward)
	if !foundBelow && !foundAbove {
		s.addAnywhere() // the host * would still add the other family
	}
	if s.scope.Permission == acl.Allow {
		// The searches above pass over a DENY, because a wider ALLOW changes nothing there. Yet that is the nearest
		// address with the other decision.
		s.acceptsDeny, s.trials = true, s.trials[:1]
		s.addBeside(ranges, downward)
		s.addBeside(ranges, upward)
	}
}

// addBeside adds the nearest request on one side of each range, and reports whether it found any.
func (s boundarySearch) addBeside(ranges []netip.Prefix, d direction) (foundAny bool) {
	var starts []netip.Addr
	for _, p := range ranges {
		if a := d.past(runOf(p)); a.IsValid() {
			starts = append(starts, a)
		}
	}
	slices.SortFunc(starts, d.compare)
	var reached netip.Addr
	for _, start := range starts {
		if reached.IsValid() && d.compare(start, reached) <= 0 {
			continue // the previous search came by here, so this one would end where that did
		}
		var found bool
		reached, found = s.addNearest(start, wholeFamily(start), d)
		foundAny = foundAny || found
	}
	return foundAny
}

// addAnywhere adds one request from any address of each family that the broker serves. It prefers the addresses that
// the plan has outside all ranges.
func (s boundarySearch) addAnywhere() {
	for _, family := range s.addresses.served {
		for _, d := range []direction{upward, downward} {
			if _, found := s.addNearest(s.addresses.addressInside(family), family, d); found {
				break
			}
		}
	}
}

// addNearest adds the request from the nearest address at which the scope matters, starting with start and staying
// within a range. It skips the addresses that a lab's clients cannot have. It returns the last address that it tried.
func (s boundarySearch) addNearest(start netip.Addr, within netip.Prefix, d direction) (reached netip.Addr, found bool) {
	for a := start; within.Contains(a); {
		reached = a
		if usable := s.reserved.nextOutside(a, d); usable != a {
			a = usable
			continue
		}
		var nearest netip.Addr
		for i := range s.trials {
			t := s.trials[i]
			t.Client = a
			next := s.nextCandidate(t, d)
			if next == a {
				s.add(t.request)
				return a, true
			}
			if next.IsValid() && (!nearest.IsValid() || d.compare(next, nearest) < 0) {
				nearest = next
			}
		}
		a = nearest
	}
	return reached, false
}

// nextCandidate returns the trial's own address if the scope matters there. Otherwise it returns the next address at
// which the scope may matter, or the zero address to give up.
func (s boundarySearch) nextCandidate(t trial, d direction) netip.Addr {
	isDeny := s.scope.Permission == acl.Deny
	if isDeny {
		if allowed := t.allowedFrom.nextInside(t.Client, d); allowed != t.Client {
			return allowed
		}
	}
	farthest := t.Client
	for _, other := range s.authorizer.Index.Matching(t.Query) {
		if s.acceptsDeny && other.Permission == acl.Deny {
			return t.Client
		}
		decidesAnyway := other != s.without && (other.Permission == acl.Deny || !isDeny)
		if !decidesAnyway {
			continue
		}
		next := s.pastHosts(other, t.Client, d)
		if !next.IsValid() {
			return next
		}
		if d.compare(next, farthest) > 0 {
			farthest = next
		}
	}
	if farthest == t.Client && s.sufficientPermission(t.Query) != "" {
		return netip.Addr{} // the request succeeds whatever this scope's ACLs say
	}
	return farthest
}

// pastHosts returns the address after the host of an ACL that matches a, and after the adjacent hosts of its scope.
func (s boundarySearch) pastHosts(b acl.Binding, a netip.Addr, d direction) netip.Addr {
	hosts := s.hosts[scopeOf(b)]
	if scopeOf(b) == scopeOf(s.without) { // those hosts include the ignored one
		hosts = newAddressSet(matchedRanges(b.Host))
	}
	return hosts.nextOutside(a, d)
}
