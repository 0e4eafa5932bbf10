package audit

import (
	"iter"
	"net/netip"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// coverIndex finds the ACLs that cover a given ACL: those whose pattern, principal and host are all at least as wide.
type coverIndex struct {
	patternIndex *patternIndex
	hostTables   map[hostTableKey]*hostTable
}

type hostTableKey struct {
	pattern   acl.Pattern
	principal string
}

// hostTable holds the ACLs of one pattern and principal, by host. An ACL is represented by its index in the list that
// the [coverIndex] was built from.
type hostTable struct {
	wildcard []int
	ranges   map[netip.Prefix][]int
	// scoped holds the ACLs whose host is an exact scoped address (see [isScoped]). They are kept apart from the ranges
	// map, because such a host matches one zone only, while the /128 range of the same address matches every zone.
	scoped map[netip.Addr][]int
	// usedLengths marks the prefix lengths that occur in the ranges map. It is indexed by [familyIndex], then by
	// length.
	usedLengths [2][129]bool
}

// newCoverIndex indexes ACLs, given the parsed host of each. It leaves out the ACLs whose host matches no client.
func newCoverIndex(acls []acl.Binding, hosts []parsedHost) *coverIndex {
	x := &coverIndex{patternIndex: newPatternIndex(&Policy{Rules: acls}), hostTables: map[hostTableKey]*hostTable{}}
	for i, b := range acls {
		key := hostTableKey{b.Pattern, b.Principal}
		table := x.hostTables[key]
		if table == nil {
			table = &hostTable{ranges: map[netip.Prefix][]int{}, scoped: map[netip.Addr][]int{}}
			x.hostTables[key] = table
		}
		switch h := hosts[i]; {
		case h.kind == anyHost:
			table.wildcard = append(table.wildcard, i)
		case h.isScoped():
			table.scoped[h.addr] = append(table.scoped[h.addr], i)
		case h.kind != unmatchableHost:
			table.ranges[h.prefix] = append(table.ranges[h.prefix], i)
			table.usedLengths[familyIndex(h.prefix.Addr())][h.prefix.Bits()] = true
		}
	}
	return x
}

// familyIndex returns 0 for an IPv4 address and 1 for an IPv6 address.
func familyIndex(a netip.Addr) int {
	if a.Is4() {
		return 0
	}
	return 1
}

// coveringACLs returns an iterator over the indexes of the ACLs that cover b, including b itself, whatever their
// operation and permission. The host parameter is the parsed form of b.Host, and must not be an unmatchableHost.
func (x *coverIndex) coveringACLs(b acl.Binding, host parsedHost) iter.Seq[int] {
	return func(yield func(int) bool) {
		for _, p := range x.enclosingPatterns(b.Pattern) {
			for _, principal := range []string{b.Principal, acl.Everybody} {
				table := x.hostTables[hostTableKey{p, principal}]
				if table != nil && !table.visitCovering(host, yield) {
					return
				}
				if b.Principal == acl.Everybody {
					break // both principals of the loop are the same
				}
			}
		}
	}
}

// enclosingPatterns returns the patterns of the index that cover every name that p covers. The wildcard "*" counts as
// covering every prefix that does not start with an asterisk.
func (x *coverIndex) enclosingPatterns(p acl.Pattern) []acl.Pattern {
	candidates := x.patternIndex.coveringPatterns(p.Type, p.Name)
	kept := candidates[:0]
	for _, candidate := range candidates {
		switch {
		// A literal name covers at most one of the names under a prefix. Only the wildcard covers them all, unless the
		// prefix is "*" itself.
		case p.Kind == acl.Prefixed && candidate.Kind == acl.Literal &&
			(candidate.Name != acl.AnyName || p.Name == acl.AnyName):
		// p is the wildcard, and no other pattern covers all names
		case p.Kind == acl.Literal && p.Name == acl.AnyName && candidate != p:
		default:
			kept = append(kept, candidate)
		}
	}
	return kept
}

// visitCovering calls yield with the index of each ACL whose host is at least as wide as the given host. It stops and
// returns false if yield returns false.
func (t *hostTable) visitCovering(host parsedHost, yield func(int) bool) bool {
	yieldAll := func(acls []int) bool {
		for _, i := range acls {
			if !yield(i) {
				return false
			}
		}
		return true
	}
	if !yieldAll(t.wildcard) {
		return false
	}
	if host.kind == anyHost {
		return true
	}
	if host.isScoped() && !yieldAll(t.scoped[host.addr]) {
		return false
	}
	// Look up the host's enclosing range for each prefix length that is in use.
	usedLengths := &t.usedLengths[familyIndex(host.prefix.Addr())]
	for bits, used := range usedLengths[:host.prefix.Bits()+1] {
		if !used {
			continue
		}
		if p, err := host.prefix.Addr().Prefix(bits); err == nil && !yieldAll(t.ranges[p]) {
			return false
		}
	}
	return true
}
