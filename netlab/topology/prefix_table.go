package topology

import (
	"net/netip"
	"slices"

	"github.com/brokerlab/brokerlab/internal/base/cidr"
)

// prefixClaim is a CIDR range, with a description of the node, subnet or purpose that uses it.
type prefixClaim struct {
	prefix netip.Prefix
	owner  string
}

// prefixTable holds the CIDR ranges that are in use. They are disjoint and sorted by address.
type prefixTable struct{ claims []prefixClaim }

// search returns the index of the first claim that starts at or after a.
func (t *prefixTable) search(a netip.Addr) int {
	i, _ := slices.BinarySearchFunc(t.claims, a, func(c prefixClaim, a netip.Addr) int {
		return c.prefix.Addr().Compare(a)
	})
	return i
}

// findOverlap returns a claim that overlaps p, if there is one. Claims are disjoint, so only the two around p's
// insertion point need to be checked.
func (t *prefixTable) findOverlap(p netip.Prefix) (prefixClaim, bool) {
	i := t.search(p.Addr())
	for _, k := range []int{i - 1, i} {
		if k >= 0 && k < len(t.claims) && t.claims[k].prefix.Overlaps(p) {
			return t.claims[k], true
		}
	}
	return prefixClaim{}, false
}

// add claims p for owner. p must not overlap an existing claim.
func (t *prefixTable) add(p netip.Prefix, owner string) {
	t.claims = slices.Insert(t.claims, t.search(p.Addr()), prefixClaim{p, owner})
}

// findFree returns the first unclaimed prefix of length bits in pool that begins at or after start. It does not claim
// it.
func (t *prefixTable) findFree(pool netip.Prefix, start netip.Addr, bits int) (netip.Prefix, bool) {
	for start.IsValid() && pool.Contains(start) {
		p := netip.PrefixFrom(start, bits).Masked()
		if p.Addr() != start { // The address is in the middle of a block, so continue with the next block.
			start = cidr.Last(p).Next()
			continue
		}
		existing, taken := t.findOverlap(p)
		if !taken {
			return p, true
		}
		start = cidr.Last(p).Next()
		// The claim extends beyond p, so skip all of it.
		if end := cidr.Last(existing.prefix); end.Compare(cidr.Last(p)) > 0 {
			start = end.Next()
		}
	}
	return netip.Prefix{}, false
}
