package audit

import (
	"encoding/binary"
	"net/netip"
	"slices"
)

// clientGroup is a set of client addresses that the ACLs of some [aclSet] values treat alike, so that one decision
// holds for all of them. It need not be contiguous: it consists of the parts of some classes of a [hostIndex] that lie
// within one range.
type clientGroup struct {
	client    netip.Addr // the lowest address, which is the sample
	within    Range
	index     *hostIndex
	positions []int // in index.classes
}

// hostIndex holds the address classes of one [aclSet], by what the set's ACLs allow and deny to them.
type hostIndex struct {
	classes []addressClass // in ascending order, without the classes of zones
	kinds   *kindIndex
	scoped  []parsedHost // the exact hosts that need classes of zones; see [partitionAddresses]
	// merged holds the results of [clientGrouper.ranges], so that principals with the same addresses share them.
	merged map[string][]Range
}

// newHostIndex indexes the ACLs of a set.
func newHostIndex(acls []hostACL) *hostIndex {
	x := &hostIndex{merged: map[string][]Range{}}
	hosts := make([]parsedHost, len(acls))
	effectsByHost := map[parsedHost]effects{}
	prefixLengths := map[int]struct{}{}
	for i, a := range acls {
		hosts[i] = a.host
		effectsByHost[a.host] |= a.effect
		if a.host.kind == cidrHost {
			prefixLengths[a.host.prefix.Bits()] = struct{}{}
		}
		if a.host.isScoped() {
			x.scoped = append(x.scoped, a.host)
		}
	}
	x.classes = slices.DeleteFunc(partitionAddresses(hosts), func(c addressClass) bool { return c.client.Zone() != "" })
	// Exact hosts and ranges stay apart, so that the groups also hold before Kafka 4.4, where ranges match nobody.
	matching := make([]struct{ exact, ranges effects }, len(x.classes))
	for i, c := range x.classes {
		exact := parsedHost{exactHost, c.client, netip.PrefixFrom(c.client, c.client.BitLen())}
		matching[i].exact = effectsByHost[exact]
		for bits := range prefixLengths {
			enclosing := parsedHost{kind: cidrHost, prefix: netip.PrefixFrom(c.client, bits).Masked()}
			matching[i].ranges |= effectsByHost[enclosing]
		}
	}
	x.kinds = newKindIndex(matching)
	return x
}

// overlapping returns the positions of the classes that have an address of r.
func (x *hostIndex) overlapping(r Range) span {
	compareLast := func(c addressClass, a netip.Addr) int { return c.Last.Compare(a) }
	first, _ := slices.BinarySearchFunc(x.classes, r.First, compareLast)
	last, _ := slices.BinarySearchFunc(x.classes, r.Last, compareLast)
	return span{first, last + 1}
}

// clientGrouper splits the client addresses into groups for one comparison or matrix, and limits its work.
type clientGrouper struct {
	indexes map[*aclSet]*hostIndex // the key nil has the index of no ACLs
	// work counts the groups, hosts and ranges that were processed so far. maxDecisions limits it.
	work int
}

// minIndexedACLs is the size from which the [hostIndex] of a set saves more than it costs to keep.
const minIndexedACLs = 8

// split divides all client addresses into groups that the ACLs of the sets treat alike. The groups are ordered by their
// sample address, except that those with a zone come last. The hosts of the largest set are indexed once, so a long
// list of blocked addresses adds only a few groups to each call. It returns [ErrTooMany] once the work exceeds
// maxDecisions.
func (g *clientGrouper) split(sets []*aclSet) ([]clientGroup, error) {
	var largest *aclSet
	for _, set := range sets {
		if set.len() >= max(minIndexedACLs, largest.len()+1) {
			largest = set
		}
	}
	index := g.indexOf(largest)
	hosts := slices.Clone(index.scoped)
	for _, set := range sets {
		if set != largest {
			hosts = set.appendHosts(hosts)
		}
	}
	classes := partitionAddresses(hosts)
	groups := make([]clientGroup, 0, len(classes))
	for _, class := range classes {
		for _, positions := range index.kinds.split(index.overlapping(class.Range)) {
			client := higherAddr(class.client, index.classes[positions[0]].client)
			groups = append(groups, clientGroup{client, class.Range, index, positions})
		}
	}
	return groups, g.charge(max(len(groups), len(hosts)))
}

// indexOf returns the index of a set, which may be nil.
func (g *clientGrouper) indexOf(set *aclSet) *hostIndex {
	if g.indexes == nil {
		g.indexes = map[*aclSet]*hostIndex{nil: newHostIndex(nil)}
	}
	if g.indexes[set] == nil {
		g.indexes[set] = newHostIndex(set.acls)
	}
	return g.indexes[set]
}

// charge adds to the work, and returns [ErrTooMany] if the total exceeds maxDecisions.
func (g *clientGrouper) charge(work int) error {
	g.work += work
	if g.work > maxDecisions {
		return ErrTooMany
	}
	return nil
}

// ranges returns the merged addresses of one or more groups from one call of [clientGrouper.split]. Equal groups get
// the same slice, which the caller must not change.
func (g *clientGrouper) ranges(groups []clientGroup) []Range {
	index := groups[0].index
	var key []byte
	for _, group := range groups {
		key = binary.AppendUvarint(appendRangeKey(key, group.within), uint64(group.positions[0]))
	}
	if merged, known := index.merged[string(key)]; known {
		return merged
	}
	var ranges []Range
	for _, group := range groups {
		for _, position := range group.positions {
			class := index.classes[position]
			ranges = append(ranges,
				Range{higherAddr(class.First, group.within.First), lowerAddr(class.Last, group.within.Last)})
		}
	}
	g.work += len(ranges) // the next split checks the limit
	merged := slices.Clip(mergeClientRanges(ranges))
	index.merged[string(key)] = merged
	return merged
}

func higherAddr(a, b netip.Addr) netip.Addr {
	if a.Less(b) {
		return b
	}
	return a
}

func lowerAddr(a, b netip.Addr) netip.Addr {
	if a.Less(b) {
		return a
	}
	return b
}
