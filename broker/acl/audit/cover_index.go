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

// hostTable holds the indexes of the ACLs of one pattern and principal, by host.
type hostTable struct {
	wildcard []int
	ranges   map[netip.Prefix][]int
	// scoped holds the exact hosts with a scoped address. They are not in ranges, because a /128 range matches every
	// zone and so is wider.
	scoped map[netip.Addr][]int
	// usedLengths marks the prefix lengths that occur in ranges, for IPv4 and for IPv6.
	usedLengths [2][129]bool
}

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
		case h.kind == exactHost && isScoped(h.addr):
			table.scoped[h.addr] = append(table.scoped[h.addr], i)
		case h.kind != unmatchableHost:
			table.ranges[h.prefix] = append(table.ranges[h.prefix], i)
			table.usedLengths[familyIndex(h.prefix.Addr())][h.prefix.Bits()] = true
		}
	}
	return x
}

func familyIndex(a netip.Addr) int {
	if a.Is4() {
		return 0
	}
	return 1
}

// coveringACLs returns an iterator over the indexes of the ACLs that cover b, including b itself, whatever their
// operation and permission. h is b's parsed host.
func (x *coverIndex) coveringACLs(b acl.Binding, h parsedHost) iter.Seq[int] {
	return func(yield func(int) bool) {
		for _, p := range x.enclosingPatterns(b.Pattern) {
			for _, principal := range []string{b.Principal, acl.Everybody} {
				if table := x.hostTables[hostTableKey{p, principal}]; table != nil && !table.visitCovering(h, yield) {
					return
				}
				if b.Principal == acl.Everybody {
					break
				}
			}
		}
	}
}

// enclosingPatterns returns the patterns that cover every name that p covers.
func (x *coverIndex) enclosingPatterns(p acl.Pattern) []acl.Pattern {
	candidates := x.patternIndex.coveringPatterns(p.Type, p.Name)
	kept := candidates[:0]
	for _, other := range candidates {
		switch {
		// other covers only some of the names under the prefix
		case p.Kind == acl.Prefixed && other.Kind == acl.Literal &&
			(other.Name != acl.AnyName || p.Name == acl.AnyName):
		case p.Kind == acl.Literal && p.Name == acl.AnyName && other != p: // no other pattern covers all names
		default:
			kept = append(kept, other)
		}
	}
	return kept
}

// visitCovering calls yield for each ACL whose host is at least as wide as h. It stops and returns false if yield
// returns false.
func (t *hostTable) visitCovering(h parsedHost, yield func(int) bool) bool {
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
	if h.kind == anyHost {
		return true
	}
	if h.kind == exactHost && isScoped(h.addr) && !yieldAll(t.scoped[h.addr]) {
		return false
	}
	for bits, used := range t.usedLengths[familyIndex(h.prefix.Addr())][:h.prefix.Bits()+1] {
		if !used {
			continue
		}
		if p, err := h.prefix.Addr().Prefix(bits); err == nil && !yieldAll(t.ranges[p]) {
			return false
		}
	}
	return true
}
