package reproduce

import (
	"net/netip"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/cidr"
)

// addressRun is the consecutive addresses from first to last. Both are of one family.
type addressRun struct{ first, last netip.Addr }

func runOf(p netip.Prefix) addressRun { return addressRun{p.Addr(), cidr.Last(p)} }

// wholeFamily returns the range of all addresses of a's family.
func wholeFamily(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, 0).Masked() }

// families returns the ranges of all IPv4 and of all IPv6 addresses.
func families() []netip.Prefix {
	return []netip.Prefix{wholeFamily(netip.IPv4Unspecified()), wholeFamily(netip.IPv6Unspecified())}
}

// matchedRanges returns the ranges of the clients that an ACL's host matches.
func matchedRanges(host string) []netip.Prefix {
	if host == acl.AnyHost {
		return families()
	}
	if p, noMatchReason := hostRange(host); noMatchReason == "" {
		return []netip.Prefix{p}
	}
	return nil
}

// direction is the order in which a search visits addresses.
type direction int

const (
	downward direction = -1
	upward   direction = 1
)

// compare is negative if a search reaches a before b.
func (d direction) compare(a, b netip.Addr) int { return int(d) * a.Compare(b) }

// entry returns the address of a run that a search reaches first.
func (d direction) entry(r addressRun) netip.Addr {
	if d == upward {
		return r.first
	}
	return r.last
}

// past returns the address that a search reaches after a run, or the zero address if the family ends there.
func (d direction) past(r addressRun) netip.Addr {
	if d == upward {
		return r.last.Next()
	}
	return r.first.Prev()
}

// addressSet is a set of addresses, as sorted runs that neither overlap nor touch.
type addressSet []addressRun

func newAddressSet(ranges []netip.Prefix) addressSet {
	var set addressSet
	for _, p := range slices.SortedFunc(slices.Values(ranges), compareRanges) {
		run, end := runOf(p), len(set)-1
		switch {
		case end >= 0 && run.last.Compare(set[end].last) <= 0: // nested in an earlier range
		case end >= 0 && run.first == set[end].last.Next():
			set[end].last = run.last
		default:
			set = append(set, run)
		}
	}
	return set
}

// search returns the index of the run that contains a. If there is none, the index is that of the next higher run.
func (set addressSet) search(a netip.Addr) (i int, contains bool) {
	i, _ = slices.BinarySearchFunc(set, a, func(r addressRun, a netip.Addr) int { return r.last.Compare(a) })
	return i, i < len(set) && set[i].first.Compare(a) <= 0
}

// nextInside returns the nearest address of the set, starting with a itself. It may be of the other family. It returns
// the zero address if there is none.
func (set addressSet) nextInside(a netip.Addr, d direction) netip.Addr {
	i, contains := set.search(a)
	if contains {
		return a
	}
	if d == downward {
		i--
	}
	if i < 0 || i == len(set) {
		return netip.Addr{}
	}
	return d.entry(set[i])
}

// nextOutside returns the nearest address of a's family that is not in the set, starting with a itself. It returns the
// zero address if there is none.
func (set addressSet) nextOutside(a netip.Addr, d direction) netip.Addr {
	if i, contains := set.search(a); contains {
		return d.past(set[i])
	}
	return a
}
