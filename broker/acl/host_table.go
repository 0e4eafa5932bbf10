package acl

import (
	"net/netip"
	"slices"

	"github.com/gaissmai/bart"
)

// hostKind selects how the index stores and looks up an ACL's host.
type hostKind uint8

const (
	unmatchableHost hostKind = iota // matches no client address
	anyHost                         // "*"
	zonedHost                       // an exact IPv6 address that is link-local or has a zone; the zone must match too
	rangeHost                       // a CIDR range, or any other exact address
)

// parsedHost is the parsed form of an ACL's host.
type parsedHost struct {
	kind   hostKind
	addr   netip.Addr   // set for a zonedHost
	prefix netip.Prefix // set for a rangeHost
}

// parseHost parses an ACL's host. A host that can match no client has the kind unmatchableHost.
func parseHost(text string) parsedHost {
	if text == AnyHost {
		return parsedHost{kind: anyHost}
	}
	if IsCIDR(text) {
		p, err := ParseCIDR(text)
		if err != nil {
			return parsedHost{}
		}
		return parsedHost{kind: rangeHost, prefix: p}
	}
	a, ok := parseExactHost(text)
	switch {
	case !ok:
		return parsedHost{}
	case a.Is6() && (a.Zone() != "" || a.IsLinkLocalUnicast()):
		return parsedHost{kind: zonedHost, addr: a}
	}
	return parsedHost{kind: rangeHost, prefix: netip.PrefixFrom(a, a.BitLen())}
}

// hostTable maps client addresses to the masks of the ACLs of one [aclGroup]. It keeps up to [maxFewRanges] ranges in
// the slice few, which it searches linearly. Beyond that, it moves all of them to the layered table many. An exact
// address is stored as a range of one address, unless it is a zonedHost.
type hostTable struct {
	few   []rangeMasks
	many  *layeredTable
	zoned map[netip.Addr]permissionMasks
	// duplicates counts the additional ACLs that differ from an earlier one only in how the range is spelled, such as
	// 10.0.0.5/8 after 10.0.0.0/8. The masks stay until the last of these ACLs is removed.
	duplicates map[rangeMasks]int
	// nonCanonical holds, by range, the ACLs whose host is not one of the [canonicalSpellings], such as 10.0.0.5/8 or
	// 10.0.0.0/08.
	nonCanonical map[netip.Prefix]map[aclKey]struct{}
}

// canonicalSpellings returns the usual host texts for a range: its CIDR notation and, for a single address, its
// [HostText].
func canonicalSpellings(p netip.Prefix) []string {
	if p.IsSingleIP() {
		return []string{p.String(), HostText(p.Addr())}
	}
	return []string{p.String()}
}

// addNonCanonical records an ACL in nonCanonical if its host is a range that is not spelled canonically.
func (t *hostTable) addNonCanonical(key aclKey, h parsedHost) {
	if h.kind != rangeHost || slices.Contains(canonicalSpellings(h.prefix), key.host) {
		return
	}
	if t.nonCanonical == nil {
		t.nonCanonical = map[netip.Prefix]map[aclKey]struct{}{}
	}
	if t.nonCanonical[h.prefix] == nil {
		t.nonCanonical[h.prefix] = map[aclKey]struct{}{}
	}
	t.nonCanonical[h.prefix][key] = struct{}{}
}

// removeNonCanonical undoes addNonCanonical.
func (t *hostTable) removeNonCanonical(key aclKey, h parsedHost) {
	if h.kind != rangeHost {
		return
	}
	delete(t.nonCanonical[h.prefix], key)
	if len(t.nonCanonical[h.prefix]) == 0 {
		delete(t.nonCanonical, h.prefix)
	}
}

// rangesContaining returns the ranges in the table that contain an address.
func (t *hostTable) rangesContaining(a netip.Addr) []netip.Prefix {
	var found []netip.Prefix
	for _, entry := range t.few {
		if entry.prefix.Contains(a) {
			found = append(found, entry.prefix)
		}
	}
	if t.many == nil || !a.IsValid() {
		return found
	}
	for _, layer := range t.many.layers {
		for p := range layer.Supernets(netip.PrefixFrom(a, a.BitLen())) {
			if !slices.Contains(found, p) {
				found = append(found, p)
			}
		}
	}
	return found
}

// rangeMasks pairs a range with the masks of ACLs for exactly that range.
type rangeMasks struct {
	prefix netip.Prefix
	masks  permissionMasks
}

// maxFewRanges is the largest number of ranges that a [hostTable] searches linearly.
const maxFewRanges = 8

// masksFor returns the union of the masks of all hosts that match a client.
func (t *hostTable) masksFor(client netip.Addr) permissionMasks {
	var m permissionMasks
	if t.zoned != nil {
		m = t.zoned[client.Unmap()]
	}
	a := normalizeAddr(client)
	for _, entry := range t.few {
		if entry.prefix.Contains(a) {
			m = m.union(entry.masks)
		}
	}
	if t.many != nil {
		m = m.union(t.many.masksFor(a))
	}
	return m
}

// add adds the masks of one ACL to its host.
func (t *hostTable) add(h parsedHost, m permissionMasks) {
	if h.kind == zonedHost {
		if t.zoned == nil {
			t.zoned = map[netip.Addr]permissionMasks{}
		}
		t.zoned[h.addr] = t.zoned[h.addr].union(m)
		return
	}
	if t.ownMasks(h.prefix).contains(m) {
		if t.duplicates == nil {
			t.duplicates = map[rangeMasks]int{}
		}
		t.duplicates[rangeMasks{h.prefix, m}]++
		return
	}
	if t.many != nil {
		t.many.add(h.prefix, m)
		return
	}
	if i := t.indexInFew(h.prefix); i >= 0 {
		t.few[i].masks = t.few[i].masks.union(m)
		return
	}
	if len(t.few) < maxFewRanges {
		t.few = append(t.few, rangeMasks{h.prefix, m})
		return
	}
	t.many = &layeredTable{}
	for _, entry := range t.few {
		t.many.add(entry.prefix, entry.masks)
	}
	t.few = nil
	t.many.add(h.prefix, m)
}

func (t *hostTable) indexInFew(p netip.Prefix) int {
	return slices.IndexFunc(t.few, func(entry rangeMasks) bool { return entry.prefix == p })
}

// ownMasks returns the masks of the ACLs for exactly the range p, without those of wider ranges.
func (t *hostTable) ownMasks(p netip.Prefix) permissionMasks {
	if t.many != nil {
		return t.many.ownMasks(p)
	}
	if i := t.indexInFew(p); i >= 0 {
		return t.few[i].masks
	}
	return permissionMasks{}
}

// remove removes the masks of one ACL from its host. It returns the ranges whose subranges may still have these masks.
func (t *hostTable) remove(h parsedHost, m permissionMasks) []staleRange {
	if h.kind == zonedHost {
		if t.zoned[h.addr] = t.zoned[h.addr].without(m); t.zoned[h.addr].isEmpty() {
			delete(t.zoned, h.addr)
		}
		return nil
	}
	key := rangeMasks{h.prefix, m}
	if t.duplicates[key] > 0 {
		t.duplicates[key]--
		if t.duplicates[key] == 0 {
			delete(t.duplicates, key)
		}
		return nil
	}
	if t.many != nil {
		return t.many.remove(h.prefix, m)
	}
	i := t.indexInFew(h.prefix)
	if t.few[i].masks = t.few[i].masks.without(m); t.few[i].masks.isEmpty() {
		t.few = slices.Delete(t.few, i, i+1)
	}
	return nil
}

// layeredTable finds the masks of all ranges that contain an address, with one longest-prefix lookup per layer. Within
// a layer, each range also stores the masks of the wider ranges that contain it, so the longest match has the masks of
// all matches. Adding a range therefore updates its subranges. To bound that work, a range with more than
// [maxSubranges] subranges in a layer goes to the next layer.
type layeredTable struct {
	layers []*bart.Table[rangeNode]
}

// rangeNode holds the masks of one range in one layer of a [layeredTable].
type rangeNode struct {
	own       permissionMasks // of the ACLs for exactly this range
	effective permissionMasks // own, plus the masks of all wider ranges in the layer that contain this one
}

const (
	// maxSubranges is the maximum number of subranges that a range may have in a layer when masks are added to it
	// there.
	maxSubranges = 64
	// updatesPerLock is the maximum number of subranges that a removal updates each time it blocks decisions.
	updatesPerLock = 256
)

func (t *layeredTable) masksFor(a netip.Addr) permissionMasks {
	var m permissionMasks
	for _, layer := range t.layers {
		if n, ok := layer.Lookup(a); ok {
			m = m.union(n.effective)
		}
	}
	return m
}

func (t *layeredTable) ownMasks(p netip.Prefix) permissionMasks {
	var m permissionMasks
	for _, layer := range t.layers {
		n, _ := layer.Get(p)
		m = m.union(n.own)
	}
	return m
}

// add adds masks to the range p in the first layer where it has few enough subranges, or else in a new layer.
func (t *layeredTable) add(p netip.Prefix, m permissionMasks) {
	for _, layer := range t.layers {
		if addToLayer(layer, p, m) {
			return
		}
	}
	layer := &bart.Table[rangeNode]{}
	t.layers = append(t.layers, layer)
	addToLayer(layer, p, m)
}

// addToLayer adds masks to the range p and to its subranges in a layer. If p has more than [maxSubranges] subranges
// there, it changes nothing and returns false.
func addToLayer(layer *bart.Table[rangeNode], p netip.Prefix, m permissionMasks) bool {
	var subranges [maxSubranges]netip.Prefix
	n := 0
	for subrange := range layer.Subnets(p) {
		if subrange == p {
			continue
		}
		if n == len(subranges) {
			return false
		}
		subranges[n] = subrange
		n++
	}
	parent, _ := layer.LookupPrefix(p)
	layer.Modify(p, func(node rangeNode, _ bool) (rangeNode, bool) {
		return rangeNode{own: node.own.union(m), effective: node.effective.union(parent.effective).union(m)}, false
	})
	for _, subrange := range subranges[:n] {
		layer.Modify(subrange, func(node rangeNode, _ bool) (rangeNode, bool) {
			return rangeNode{node.own, node.effective.union(m)}, false
		})
	}
	return true
}

// staleRange is a range that has lost masks, while its subranges in the layer may still have them.
type staleRange struct {
	layer  *bart.Table[rangeNode]
	prefix netip.Prefix
	// effective holds the masks that the subranges should now inherit.
	effective permissionMasks
}

// remove removes masks from the range p in every layer. It does not update the subranges that inherited them, but
// returns one staleRange for each layer that changed.
func (t *layeredTable) remove(p netip.Prefix, m permissionMasks) []staleRange {
	var staleRanges []staleRange
	for _, layer := range t.layers {
		n, ok := layer.Get(p)
		removed := permissionMasks{n.own.allow & m.allow, n.own.deny & m.deny}
		if !ok || removed.isEmpty() {
			continue
		}
		n.own = n.own.without(removed)
		layer.Delete(p)
		parent, _ := layer.LookupPrefix(p)
		n.effective = n.own.union(parent.effective)
		if !n.own.isEmpty() {
			layer.Insert(p, n)
		}
		staleRanges = append(staleRanges, staleRange{layer, p, n.effective})
	}
	return staleRanges
}

// rangeUpdate holds the new masks of one range.
type rangeUpdate struct {
	prefix netip.Prefix
	node   rangeNode
}

// updates computes the new masks of the subranges that must change, each before its own subranges. It only reads the
// layer.
func (s staleRange) updates() []rangeUpdate {
	var updates []rangeUpdate
	ancestors := []rangeUpdate{{s.prefix, rangeNode{effective: s.effective}}}
	// Subnets yields each range after the ranges that contain it, so a stack can track the ancestors.
	for subrange, n := range s.layer.Subnets(s.prefix) {
		if subrange == s.prefix {
			continue
		}
		for !ancestors[len(ancestors)-1].prefix.Contains(subrange.Addr()) {
			ancestors = ancestors[:len(ancestors)-1]
		}
		next := rangeUpdate{
			subrange, rangeNode{own: n.own, effective: n.own.union(ancestors[len(ancestors)-1].node.effective)},
		}
		ancestors = append(ancestors, next)
		if next.node != n {
			updates = append(updates, next)
		}
	}
	return updates
}
