package acl

import (
	"iter"
	"net/netip"
	"slices"
)

// permissionMasks holds the operations that a set of ACLs allows, and the operations that it denies.
type permissionMasks struct{ allow, deny operationMask }

func (m permissionMasks) union(other permissionMasks) permissionMasks {
	return permissionMasks{m.allow | other.allow, m.deny | other.deny}
}

// without returns m with the allow and deny bits of the other masks cleared.
func (m permissionMasks) without(other permissionMasks) permissionMasks {
	return permissionMasks{m.allow &^ other.allow, m.deny &^ other.deny}
}

// contains reports whether every bit of the other masks is also set in m.
func (m permissionMasks) contains(other permissionMasks) bool { return m.union(other) == m }
func (m permissionMasks) isEmpty() bool                       { return m == permissionMasks{} }

// masksFor returns the masks of a single ACL with permission p and operation o.
func (p Permission) masksFor(o Operation) permissionMasks {
	if p == Deny {
		return permissionMasks{deny: newOperationMask(o)}
	}
	return permissionMasks{allow: newOperationMask(o)}
}

// aclGroup holds the ACLs of one principal on one resource pattern.
type aclGroup struct {
	anyHostMasks permissionMasks // anyHostMasks holds the operations that the ACLs with the host "*" allow and deny.
	// hosts indexes the ACLs for addresses and CIDR ranges. It is nil until one is added.
	hosts *hostTable
	keys  aclKeySet
}

// masksFor returns the operations that the group allows and denies for a client address. A nil group has empty masks.
func (g *aclGroup) masksFor(client netip.Addr) permissionMasks {
	if g == nil {
		return permissionMasks{}
	}
	if g.hosts == nil {
		return g.anyHostMasks
	}
	return g.anyHostMasks.union(g.hosts.masksFor(client))
}

// has reports whether the group contains b. A nil group contains no ACL.
func (g *aclGroup) has(b Binding) bool { return g != nil && g.keys.has(newACLKey(b)) }

func (g *aclGroup) isEmpty() bool { return g.keys.len() == 0 }

// add adds an ACL that is not yet in the group. The host parameter is the parsed form of b.Host.
func (g *aclGroup) add(b Binding, host parsedHost) {
	g.keys.add(newACLKey(b))
	switch host.kind {
	case anyHost:
		g.anyHostMasks = g.anyHostMasks.union(b.Permission.masksFor(b.Operation))
	case unmatchableHost:
	case zonedHost, rangeHost:
		if g.hosts == nil {
			g.hosts = &hostTable{}
		}
		g.hosts.add(host, b.Permission.masksFor(b.Operation))
		g.hosts.addNonCanonical(newACLKey(b), host)
	}
}

// remove removes an ACL that is in the group. The host parameter is the parsed form of b.Host. Narrower CIDR ranges may
// still hold a copy of the ACL's masks (see [layeredTable]), so the caller must pass each returned range to
// [Index.refreshSubranges].
func (g *aclGroup) remove(b Binding, host parsedHost) []staleRange {
	g.keys.remove(newACLKey(b))
	switch host.kind {
	case anyHost:
		g.anyHostMasks = g.anyHostMasks.without(b.Permission.masksFor(b.Operation))
	case unmatchableHost:
	case zonedHost, rangeHost:
		g.hosts.removeNonCanonical(newACLKey(b), host)
		return g.hosts.remove(host, b.Permission.masksFor(b.Operation))
	}
	return nil
}

// matchingKeys returns the keys of the ACLs whose operation is in ops and whose host matches the client. To avoid a
// scan of the group, it builds the usual texts of the hosts that match (see [canonicalSpellings]) and looks up each
// text. ACLs that spell their range in another way come from hostTable.nonCanonical. A nil group has no ACLs.
func (g *aclGroup) matchingKeys(client netip.Addr, ops operationMask) []aclKey {
	if g == nil {
		return nil
	}
	hostTexts := []string{AnyHost, HostText(client)}
	var found []aclKey
	if g.hosts != nil {
		for _, p := range g.hosts.rangesContaining(normalizeAddr(client)) {
			hostTexts = append(hostTexts, canonicalSpellings(p)...)
			for key := range g.hosts.nonCanonical[p] {
				if ops&newOperationMask(key.operation) != 0 {
					found = append(found, key)
				}
			}
		}
	}
	slices.Sort(hostTexts)
	for _, text := range slices.Compact(hostTexts) {
		found = append(found, g.keysForHost(text, ops)...)
	}
	return found
}

// keysForHost returns the keys of the ACLs whose operation is in ops and whose host is exactly the given text.
func (g *aclGroup) keysForHost(host string, ops operationMask) []aclKey {
	var found []aclKey
	for op := All; op <= TwoPhaseCommit; op++ {
		if ops&newOperationMask(op) == 0 {
			continue
		}
		for _, permission := range []Permission{Deny, Allow} {
			key := aclKey{host, op, permission}
			if g.keys.has(key) {
				found = append(found, key)
			}
		}
	}
	return found
}

// aclKey identifies an ACL within its [aclGroup]. It holds the fields other than the pattern and the principal.
type aclKey struct {
	host       string
	operation  Operation
	permission Permission
}

func newACLKey(b Binding) aclKey { return aclKey{b.Host, b.Operation, b.Permission} }

// binding returns the full ACL for a key in the group of the given pattern and principal.
func (k aclKey) binding(p *patternACLs, principal *principalACLs) Binding {
	return Binding{
		Pattern: p.Pattern, Principal: principal.name, Host: k.host, Operation: k.operation, Permission: k.permission,
	}
}

// aclKeySet is a set of ACL keys. Most sets are small, so it uses a slice until it exceeds [maxSmallKeys], and a map
// from then on.
type aclKeySet struct {
	small []aclKey
	large map[aclKey]struct{}
}

// maxSmallKeys is the largest number of keys that an [aclKeySet] searches linearly.
const maxSmallKeys = 8

func (s *aclKeySet) len() int { return len(s.small) + len(s.large) }

func (s *aclKeySet) has(key aclKey) bool {
	if s.large != nil {
		_, ok := s.large[key]
		return ok
	}
	return slices.Contains(s.small, key)
}

// add adds a key that is not yet in the set. If the slice is full, it first moves all keys to the map.
func (s *aclKeySet) add(key aclKey) {
	if s.large == nil && len(s.small) < maxSmallKeys {
		s.small = append(s.small, key)
		return
	}
	if s.large == nil {
		s.large = map[aclKey]struct{}{}
		for _, existing := range s.small {
			s.large[existing] = struct{}{}
		}
		s.small = nil
	}
	s.large[key] = struct{}{}
}

func (s *aclKeySet) remove(key aclKey) {
	if s.large != nil {
		delete(s.large, key)
		return
	}
	if i := slices.Index(s.small, key); i >= 0 {
		s.small = slices.Delete(s.small, i, i+1)
	}
}

func (s *aclKeySet) all() iter.Seq[aclKey] {
	return func(yield func(aclKey) bool) {
		for _, key := range s.small {
			if !yield(key) {
				return
			}
		}
		for key := range s.large {
			if !yield(key) {
				return
			}
		}
	}
}
