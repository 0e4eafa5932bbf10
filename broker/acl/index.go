package acl

import (
	"iter"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// Index stores ACLs so that a decision among a million of them takes less than a microsecond. It is safe for concurrent
// use. A decision waits for at most the change of one ACL, never for a whole bulk load.
//
// ACLs are indexed by resource type, pattern, principal and host, in that order. Each host maps to bit masks of the
// allowed and denied operations, so one address lookup evaluates all ACLs of a pattern and a principal.
type Index struct {
	// writeMu serializes changes. A goroutine that holds writeMu may also read the whole index. Scans lock writeMu
	// instead of mu, so that they do not block decisions.
	writeMu sync.Mutex
	// mu guards the data that decisions read. Writers also hold writeMu, and lock mu for at most one ACL at a time.
	mu      sync.RWMutex
	count   atomic.Int64
	changes atomic.Uint64

	principals map[string]*principalACLs
	types      [User + 1]patternTable
}

// patternTable holds the resource patterns of one resource type, by name.
type patternTable struct {
	literal  map[string]*patternACLs
	prefixed radixNode
}

// patternACLs holds the ACLs of one resource pattern, grouped by principal.
type patternACLs struct {
	Pattern
	byPrincipal map[*principalACLs]*aclGroup
}

// principalACLs holds the ACLs of one principal, grouped by resource pattern. It shares the groups with [patternACLs].
type principalACLs struct {
	name      string
	byPattern map[*patternACLs]*aclGroup
}

// NewIndex returns an empty index.
func NewIndex() *Index { return &Index{principals: map[string]*principalACLs{}} }

// Changes returns the number of completed additions and removals of ACLs. Callers compare two values to find out
// whether decisions may have changed in between.
func (x *Index) Changes() uint64 { return x.changes.Load() }

// Len returns the number of ACLs.
func (x *Index) Len() int { return int(x.count.Load()) }

// Add adds ACLs, and skips those that the index has already. The ACLs must pass [Validate], except for their hosts: an
// invalid host is accepted and matches no client.
func (x *Index) Add(bindings ...Binding) {
	x.writeMu.Lock()
	defer x.writeMu.Unlock()
	for _, b := range bindings {
		x.add(b)
	}
}

// add adds one ACL. The caller holds writeMu.
func (x *Index) add(b Binding) {
	group := x.findGroup(b)
	if group.has(b) {
		return
	}
	host := parseHost(b.Host) // parse before locking mu, which blocks decisions
	x.mu.Lock()
	defer x.mu.Unlock()
	if group == nil {
		group = x.createGroup(b)
	}
	group.add(b, host)
	x.count.Add(1)
	x.changes.Add(1)
}

// Remove removes ACLs, and skips those that the index does not have.
func (x *Index) Remove(bindings ...Binding) {
	x.writeMu.Lock()
	defer x.writeMu.Unlock()
	for _, b := range bindings {
		x.remove(b)
	}
}

// remove removes one ACL. The caller holds writeMu.
func (x *Index) remove(b Binding) {
	group := x.findGroup(b)
	if !group.has(b) {
		return
	}
	host := parseHost(b.Host)
	x.mu.Lock()
	staleRanges := group.remove(b, host)
	if group.isEmpty() {
		x.removeGroup(b)
	}
	x.mu.Unlock()
	x.count.Add(-1)
	for _, s := range staleRanges {
		x.refreshSubranges(s)
	}
	x.changes.Add(1)
}

// refreshSubranges updates the masks that subranges inherit, after a removal. There may be very many subranges, so it
// releases mu between chunks to let decisions run. The caller holds writeMu.
func (x *Index) refreshSubranges(stale staleRange) {
	for chunk := range slices.Chunk(stale.computeUpdates(), updatesPerLock) {
		x.mu.Lock()
		for _, u := range chunk {
			stale.layer.Insert(u.prefix, u.node)
		}
		x.mu.Unlock()
	}
}

// findGroup returns the group for b's pattern and principal, whether or not it contains b. It returns nil if there is
// no such group.
func (x *Index) findGroup(b Binding) *aclGroup {
	if b.Type < 0 || int(b.Type) >= len(x.types) {
		return nil
	}
	p := x.types[b.Type].get(b.Pattern)
	if p == nil {
		return nil
	}
	return p.byPrincipal[x.principals[b.Principal]]
}

// get returns the ACLs of exactly the pattern p, or nil if there are none.
func (t *patternTable) get(p Pattern) *patternACLs {
	if p.Kind == Prefixed {
		return t.prefixed.get(p.Name)
	}
	return t.literal[p.Name]
}

// createGroup adds an empty group for b's pattern and principal, and adds the pattern and the principal if they are
// new. The caller holds writeMu and mu.
func (x *Index) createGroup(b Binding) *aclGroup {
	table := &x.types[b.Type]
	pattern := table.get(b.Pattern)
	if pattern == nil {
		pattern = &patternACLs{Pattern: b.Pattern, byPrincipal: map[*principalACLs]*aclGroup{}}
		if b.Kind == Prefixed {
			table.prefixed.put(b.Name, pattern)
		} else {
			if table.literal == nil {
				table.literal = map[string]*patternACLs{}
			}
			table.literal[b.Name] = pattern
		}
	}
	principal := x.principals[b.Principal]
	if principal == nil {
		principal = &principalACLs{name: b.Principal, byPattern: map[*patternACLs]*aclGroup{}}
		x.principals[b.Principal] = principal
	}
	group := &aclGroup{}
	pattern.byPrincipal[principal] = group
	principal.byPattern[pattern] = group
	return group
}

// removeGroup removes the group for b's pattern and principal. It also removes the pattern and the principal if they
// have no other group. The caller holds writeMu and mu.
func (x *Index) removeGroup(b Binding) {
	table := &x.types[b.Type]
	pattern := table.get(b.Pattern)
	principal := x.principals[b.Principal]
	delete(pattern.byPrincipal, principal)
	delete(principal.byPattern, pattern)
	if len(principal.byPattern) == 0 {
		delete(x.principals, principal.name)
	}
	if len(pattern.byPrincipal) > 0 {
		return
	}
	if b.Kind == Prefixed {
		table.prefixed.remove(b.Name)
	} else {
		delete(table.literal, b.Name)
	}
}

// Has reports whether the index contains an ACL that equals b byte for byte.
func (x *Index) Has(b Binding) bool {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.findGroup(b).has(b)
}

// All returns an iterator over the ACLs that the index has at the time of the call, in no particular order.
func (x *Index) All() iter.Seq[Binding] {
	return slices.Values(x.Select(AnyFilter()))
}

// Select returns the ACLs that a filter selects, in no particular order.
func (x *Index) Select(f Filter) []Binding {
	x.writeMu.Lock() // keeps changes out during the scan; unlike mu, it cannot stall decisions
	defer x.writeMu.Unlock()
	var found []Binding
	for pattern := range x.candidatePatterns(f) {
		if !f.matchesPattern(pattern.Pattern) {
			continue
		}
		for principal, group := range pattern.byPrincipal {
			if f.Principal != nil && *f.Principal != principal.name {
				continue
			}
			for key := range group.keys.all() {
				if b := key.binding(pattern, principal); f.Matches(b) {
					found = append(found, b)
				}
			}
		}
	}
	return found
}

// candidatePatterns returns an iterator over the patterns that a filter may select. The caller must still check each
// against the filter.
func (x *Index) candidatePatterns(f Filter) iter.Seq[*patternACLs] {
	return func(yield func(*patternACLs) bool) {
		for t := range x.types {
			if f.Type != AnyResource && f.Type != ResourceType(t) {
				continue
			}
			table := &x.types[t]
			if f.Kind == Literal && f.Name != nil {
				if p := table.literal[*f.Name]; p != nil && !yield(p) {
					return
				}
			} else if !table.visitAll(yield) {
				return
			}
		}
	}
}

// visitAll calls yield for every pattern. It stops and returns false if yield returns false.
func (t *patternTable) visitAll(yield func(*patternACLs) bool) bool {
	for _, p := range t.literal {
		if !yield(p) {
			return false
		}
	}
	return t.prefixed.visitAll(yield)
}

// decision is the result of evaluating the ACLs for a query, without super users and allow.everyone.if.no.acl.found.
type decision struct {
	covered bool // true if any principal has an ACL on the resource
	allowed bool
}

// decide evaluates the ACLs for a query. A matching DENY overrides every ALLOW.
func (x *Index) decide(q Query) decision {
	var result decision
	if q.Type < 0 || int(q.Type) >= len(x.types) {
		return result
	}
	allowingOps, denyingOps := allowingOperations(q.Operation), denyingOperations(q.Operation)
	x.mu.RLock()
	defer x.mu.RUnlock()
	clientACLs, wildcardACLs := x.lookupPrincipal(q.Principal)
	x.types[q.Type].visitCovering(q.Name, func(p *patternACLs) bool {
		result.covered = true
		clientMasks := p.byPrincipal[clientACLs].masksFor(q.Client)
		wildcardMasks := p.byPrincipal[wildcardACLs].masksFor(q.Client)
		masks := clientMasks.union(wildcardMasks)
		if masks.deny&denyingOps != 0 {
			result.allowed = false
			return false
		}
		result.allowed = result.allowed || masks.allow&allowingOps != 0
		return true
	})
	return result
}

// lookupPrincipal returns the ACLs that apply to a principal: those that name it, and those of the wildcard User:*.
// Either result may be nil. For a user who is really named "*", Kafka's authorizer fails with an error, and this method
// returns nil for both.
func (x *Index) lookupPrincipal(name string) (clientACLs, wildcardACLs *principalACLs) {
	wildcardACLs = x.principals[Everybody]
	if name == Everybody {
		return nil, nil
	}
	return x.principals[name], wildcardACLs
}

// visitCovering calls yield for each pattern that covers a resource name, until yield returns false.
func (t *patternTable) visitCovering(name string, yield func(*patternACLs) bool) {
	if p := t.literal[name]; p != nil && !yield(p) {
		return
	}
	// the wildcard does not cover other names that start with "*"; see [Pattern.Covers]
	if !strings.HasPrefix(name, AnyName) {
		if p := t.literal[AnyName]; p != nil && !yield(p) {
			return
		}
	}
	t.prefixed.visitPrefixes(name, yield)
}

// allowsAnyResource reports whether the ACLs let a principal perform op on at least one resource of the given type.
// Only ACLs whose operation is op or ALL count. If such an ACL on the wildcard name "*" matches the client, the
// wildcard alone decides. Otherwise the method searches for an allowed pattern that is not itself denied and whose name
// does not start with a denied prefix.
func (x *Index) allowsAnyResource(principal string, client netip.Addr, op Operation, resourceType ResourceType) bool {
	x.mu.RLock()
	defer x.mu.RUnlock()
	ops := newOperationMask(op, All)
	clientACLs, wildcardACLs := x.lookupPrincipal(principal)
	table := &x.types[resourceType]
	masksFor := func(pattern *patternACLs) permissionMasks {
		if pattern == nil {
			return permissionMasks{}
		}
		clientMasks := pattern.byPrincipal[clientACLs].masksFor(client)
		wildcardMasks := pattern.byPrincipal[wildcardACLs].masksFor(client)
		return clientMasks.union(wildcardMasks)
	}
	if masks := masksFor(table.literal[AnyName]); masks.deny&ops != 0 || masks.allow&ops != 0 {
		return masks.deny&ops == 0
	}
	for _, acls := range []*principalACLs{clientACLs, wildcardACLs} {
		if acls == nil {
			continue
		}
		for pattern, group := range acls.byPattern {
			if group.masksFor(client).allow&ops == 0 || pattern.Type != resourceType {
				continue
			}
			if pattern.Kind == Literal && masksFor(pattern).deny&ops != 0 {
				continue
			}
			notDenied := true
			table.prefixed.visitPrefixes(pattern.Name, func(prefix *patternACLs) bool {
				notDenied = masksFor(prefix).deny&ops == 0
				return notDenied
			})
			if notDenied {
				return true
			}
		}
	}
	return false
}
