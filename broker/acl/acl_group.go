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

func (m permissionMasks) without(other permissionMasks) permissionMasks {
	return permissionMasks{m.allow &^ other.allow, m.deny &^ other.deny}
}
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
	anyHostMasks permissionMasks // of the ACLs with the host "*"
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

func (g *aclGroup) has(b Binding) bool { return g != nil && g.keys.has(newACLKey(b)) }

func (g *aclGroup) isEmpty() bool { return g.keys.len() == 0 }

// add adds an ACL that is not yet in the group. h is its parsed host.
func (g *aclGroup) add(b Binding, h parsedHost) {
	g.keys.add(newACLKey(b))
	switch h.kind {
	case anyHost:
		g.anyHostMasks = g.anyHostMasks.union(b.Permission.masksFor(b.Operation))
	case unmatchableHost:
	case zonedHost, rangeHost:
		if g.hosts == nil {
			g.hosts = &hostTable{}
		}
		g.hosts.add(h, b.Permission.masksFor(b.Operation))
		g.hosts.addNonCanonical(newACLKey(b), h)
	}
}

// remove removes an ACL from the group. h is its parsed host. It returns the ranges whose subranges may still have the
// ACL's masks; the caller must pass them to [Index.refreshSubranges].
func (g *aclGroup) remove(b Binding, h parsedHost) []staleRange {
	g.keys.remove(newACLKey(b))
	switch h.kind {
	case anyHost:
		g.anyHostMasks = g.anyHostMasks.without(b.Permission.masksFor(b.Operation))
	case unmatchableHost:
	case zonedHost, rangeHost:
		g.hosts.removeNonCanonical(newACLKey(b), h)
		return g.hosts.remove(h, b.Permission.masksFor(b.Operation))
	}
	return nil
}

// matchingKeys returns the ACLs whose operation is in ops and whose host matches the client. It does not scan the
// group: it looks up each canonical spelling of a matching host, and takes other spellings from hostTable.nonCanonical.
// A nil group has no ACLs.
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

// keysForHost returns the ACLs whose operation is in ops and whose host is exactly the given text.
func (g *aclGroup) keysForHost(host string, ops operationMask) []aclKey {
	var found []aclKey
	for op := All; op <= TwoPhaseCommit; op++ {
		if ops&newOperationMask(op) == 0 {
			continue
		}
		for _, permission := range []Permission{Deny, Allow} {
			if key := (aclKey{host, op, permission}); g.keys.has(key) {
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

// aclKeySet is a set of ACL keys. Most sets are small, so it uses a slice until it exceeds [maxFewKeys], and a map from
// then on.
type aclKeySet struct {
	few  []aclKey
	many map[aclKey]struct{}
}

// maxFewKeys is the largest number of keys that an [aclKeySet] searches linearly.
const maxFewKeys = 8

func (s *aclKeySet) len() int { return len(s.few) + len(s.many) }

func (s *aclKeySet) has(key aclKey) bool {
	if s.many != nil {
		_, ok := s.many[key]
		return ok
	}
	return slices.Contains(s.few, key)
}

func (s *aclKeySet) add(key aclKey) {
	if s.many == nil && len(s.few) < maxFewKeys {
		s.few = append(s.few, key)
		return
	}
	if s.many == nil {
		s.many = map[aclKey]struct{}{}
		for _, existing := range s.few {
			s.many[existing] = struct{}{}
		}
		s.few = nil
	}
	s.many[key] = struct{}{}
}

func (s *aclKeySet) remove(key aclKey) {
	if s.many != nil {
		delete(s.many, key)
		return
	}
	if i := slices.Index(s.few, key); i >= 0 {
		s.few = slices.Delete(s.few, i, i+1)
	}
}

func (s *aclKeySet) all() iter.Seq[aclKey] {
	return func(yield func(aclKey) bool) {
		for _, key := range s.few {
			if !yield(key) {
				return
			}
		}
		for key := range s.many {
			if !yield(key) {
				return
			}
		}
	}
}
