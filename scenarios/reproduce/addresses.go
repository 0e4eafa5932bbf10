package reproduce

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/principal/cidr"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// class is a set of addresses that no rule tells apart, and one of them.
type class struct {
	example netip.Addr
	within  netip.Prefix // the narrowest range that the class is in; the whole family for those in no range
}

// plot is one client network of the lab.
type plot struct {
	name   string
	prefix netip.Prefix
}

// land is the lab's addresses: an example of each class, networks that have them, and addresses for a node.
type land struct {
	classes []class // in the order of their examples
	plots   []plot
	nodes   []netip.Addr
	notes   []string

	example map[netip.Prefix]netip.Addr // of each range: an address that is in no narrower one
	shared  bool                        // all plots are one subnet
}

// maxOwnSubnets is the number of ranges up to which each gets a subnet, and so a namespace, of its own.
const maxOwnSubnets = 100

// survey divides both families' addresses by the ranges of the hosts.
func survey(hosts []string) *land {
	var ranges []netip.Prefix
	for _, host := range hosts {
		if p, _ := rangeOf(host); p.IsValid() {
			ranges = append(ranges, p)
		}
	}
	l := &land{example: map[netip.Prefix]netip.Addr{}, shared: len(ranges) > maxOwnSubnets}
	for _, p := range ranges {
		if p.Bits() > 0 {
			ranges = append(ranges, neighbour(p))
		}
	}
	for _, whole := range []string{"0.0.0.0/0", "::/0"} {
		root := &span{prefix: netip.MustParsePrefix(whole)}
		root.nest(ranges)
		l.divide(root)
	}
	for _, c := range l.classes {
		l.example[c.within] = c.example
	}
	if a, ok := l.example[netip.MustParsePrefix("0.0.0.0/0")]; ok {
		l.example[netip.Prefix{}] = a
	}
	return l
}

// neighbour returns a single address in the other half of the next wider range. Every range that is wider than p has it.
func neighbour(p netip.Prefix) netip.Prefix {
	bytes := p.Addr().AsSlice()
	bytes[(p.Bits()-1)/8] ^= 1 << (7 - (p.Bits()-1)%8)
	a, _ := netip.AddrFromSlice(bytes)
	if !p.IsSingleIP() {
		a = a.Next()
	}
	return netip.PrefixFrom(a, a.BitLen())
}

// within returns the classes inside a range; the zero prefix, like the host *, has all.
func (l *land) within(p netip.Prefix) []class {
	if !p.IsValid() {
		return l.classes
	}
	start, _ := slices.BinarySearchFunc(l.classes, p.Addr(), byExample)
	rest := l.classes[start:]
	return rest[:len(rest)-len(after(rest, cidr.Last(p)))]
}

func byExample(c class, a netip.Addr) int { return c.example.Compare(a) }

// after returns those of the sorted classes whose example is above an address.
func after(classes []class, a netip.Addr) []class {
	i, found := slices.BinarySearchFunc(classes, a, byExample)
	if found {
		i++
	}
	return classes[i:]
}

// inside returns a client address in a range, or the zero address.
func (l *land) inside(p netip.Prefix) netip.Addr {
	if a, ok := l.example[p]; ok {
		return a
	}
	if classes := l.within(p); len(classes) > 0 {
		return classes[0].example
	}
	return netip.Addr{}
}

// outside returns a client address that is not in a range, its neighbour if possible; or the zero address.
func (l *land) outside(p netip.Prefix) netip.Addr {
	if p.Bits() > 0 {
		if a, ok := l.example[neighbour(p)]; ok {
			return a
		}
	}
	for bits := p.Bits() - 1; bits >= 0; bits-- {
		if a, ok := l.example[netip.PrefixFrom(p.Addr(), bits).Masked()]; ok {
			return a
		}
	}
	for _, c := range []class{l.classes[0], l.classes[len(l.classes)-1]} {
		if !p.Contains(c.example) {
			return c.example
		}
	}
	return netip.Addr{}
}

// subnets returns the lab's client networks.
func (l *land) subnets() []topology.Subnet {
	var all []topology.Subnet
	for _, p := range l.plots {
		if len(all) == 0 || !l.shared {
			all = append(all, topology.Subnet{Name: p.name})
		}
		last := &all[len(all)-1]
		last.Prefixes = append(last.Prefixes, p.prefix)
	}
	return all
}

// rangeOf is the addresses that a host is about, or none; note tells of a host that matches nobody.
func rangeOf(host string) (p netip.Prefix, note string) {
	switch {
	case host == "*":
		return p, ""
	case acl.IsCIDR(host):
		hosts, err := acl.ParseCIDR(host)
		if err != nil {
			return p, fmt.Sprintf("host %q matches no client: %v", host, err)
		}
		return hosts.Masked(), ""
	}
	a, err := netip.ParseAddr(host)
	if err != nil {
		return p, fmt.Sprintf("host %q matches no client: it is not an IP address, and Kafka does not resolve names", host)
	}
	a = a.Unmap()
	if acl.HostText(a) != host {
		note = fmt.Sprintf("host %q matches no client: Kafka prints that address as %s", host, acl.HostText(a))
	}
	return netip.PrefixFrom(a.WithZone(""), a.BitLen()), note
}

// span is a range with the ranges inside it, in order.
type span struct {
	prefix netip.Prefix
	inside []*span
}

// nest puts the ranges that lie in s below it.
func (s *span) nest(ranges []netip.Prefix) {
	var mine []netip.Prefix
	for _, p := range ranges {
		if p.Bits() > 0 && p.Addr().BitLen() == s.prefix.Addr().BitLen() {
			mine = append(mine, p.Masked())
		}
	}
	slices.SortFunc(mine, func(a, b netip.Prefix) int {
		return cmp.Or(a.Addr().Compare(b.Addr()), cmp.Compare(a.Bits(), b.Bits()))
	})
	open := []*span{s}
	for _, p := range slices.Compact(mine) {
		for !open[len(open)-1].prefix.Contains(p.Addr()) {
			open = open[:len(open)-1]
		}
		one, top := &span{prefix: p}, open[len(open)-1]
		top.inside = append(top.inside, one)
		open = append(open, one)
	}
}

// reserved are ranges that no client of a lab can have an address of.
func reserved(v6 bool) []netip.Prefix {
	if v6 {
		return []netip.Prefix{netip.MustParsePrefix("::/96"), netip.MustParsePrefix("::ffff:0:0/96"), netip.MustParsePrefix("fe80::/10"), netip.MustParsePrefix("ff00::/8")}
	}
	return []netip.Prefix{
		netip.MustParsePrefix("0.0.0.0/8"), netip.MustParsePrefix("127.0.0.0/8"),
		netip.MustParsePrefix("169.254.0.0/16"), netip.MustParsePrefix("224.0.0.0/3"),
	}
}

// familiar are addresses that nobody has, to stand for elsewhere, and to be a node's.
func familiar(v6 bool) (elsewhere, node []string) {
	if v6 {
		return []string{"2001:db8:ffff::1", "fd00:ffff::1", "2001:2::1"}, []string{"fd00:6c61:62::1", "2001:db8:fffe::1", "2001:2:0:1::1", "fdff::1"}
	}
	return []string{"203.0.113.1", "198.51.100.1", "192.0.2.1"}, []string{"198.18.0.1", "198.19.255.1", "192.0.2.254", "100.127.255.1", "10.255.255.254"}
}

// divide finds networks and examples for all classes of a family.
func (l *land) divide(root *span) {
	v6 := root.prefix.Addr().Is6()
	if !l.shared {
		l.settle(root, merge(root))
	}
	l.examples(root)
	elsewhere, node := familiar(v6)
	if a, ok := pick(root, elsewhere, append(l.prefixes(), reserved(v6)...)); ok {
		l.classes = append(l.classes, class{a, root.prefix})
		if !l.shared {
			l.settleElsewhere(root, a)
		}
	}
	slices.SortFunc(l.classes, func(a, b class) int { return byExample(a, b.example) })
	taken := append(l.prefixes(), reserved(v6)...)
	for _, c := range l.classes {
		taken = append(taken, netip.PrefixFrom(c.example, c.example.BitLen()))
	}
	if a, ok := pick(&span{prefix: root.prefix}, node, taken); ok {
		l.nodes = append(l.nodes, a)
	} else {
		l.notes = append(l.notes, fmt.Sprintf("the ranges leave no %s address for a broker", family(v6)))
	}
	if l.shared {
		l.cover(root.prefix, append(l.prefixes(), reserved(v6)...))
	}
}

// settleElsewhere makes a network around an address that is in no range.
func (l *land) settleElsewhere(root *span, a netip.Addr) {
	taken := slices.Concat(l.prefixes(), reserved(a.Is6()), prefixesOf(root.inside))
	p := netip.PrefixFrom(a, a.BitLen())
	for bits := a.BitLen(); bits >= blockBits(a.Is6()); bits-- {
		wider := netip.PrefixFrom(a, bits).Masked()
		if overlapsAny(wider, taken) {
			break
		}
		p = wider
	}
	l.plots = append(l.plots, plot{map[bool]string{false: "elsewhere", true: "elsewhere6"}[a.Is6()], p})
}

// cover makes plots of the widest prefixes in p that have examples and overlap nothing to avoid.
func (l *land) cover(p netip.Prefix, avoid []netip.Prefix) {
	switch {
	case len(l.within(p)) == 0:
	case !overlapsAny(p, avoid):
		l.plots = append(l.plots, plot{"clients", p})
	case !p.IsSingleIP():
		l.cover(netip.PrefixFrom(p.Addr(), p.Bits()+1), avoid)
		l.cover(netip.PrefixFrom(cidr.Last(p), p.Bits()+1).Masked(), avoid)
	}
}

func family(v6 bool) string {
	if v6 {
		return "IPv6"
	}
	return "IPv4"
}

// blockBits is the length of a network that is made for single addresses.
func blockBits(v6 bool) int {
	if v6 {
		return 64
	}
	return 24
}

// merge gives each single address outside of all ranges the network around it, if nothing else is in there.
func merge(root *span) map[netip.Prefix]bool {
	v6 := root.prefix.Addr().Is6()
	blocks := map[netip.Prefix]bool{}
	for _, s := range root.inside {
		if !s.prefix.IsSingleIP() {
			continue
		}
		block := netip.PrefixFrom(s.prefix.Addr(), blockBits(v6)).Masked()
		free := !overlapsAny(block, reserved(v6))
		for _, other := range root.inside {
			free = free && (other.prefix.IsSingleIP() || !other.prefix.Overlaps(block))
		}
		if free {
			blocks[block] = true
		}
	}
	return blocks
}

// settle makes networks of the ranges below s: each range that can be one, and else those inside it.
func (l *land) settle(s *span, blocks map[netip.Prefix]bool) {
	v6 := s.prefix.Addr().Is6()
	for _, block := range slices.SortedFunc(maps.Keys(blocks), func(a, b netip.Prefix) int { return a.Addr().Compare(b.Addr()) }) {
		l.plots = append(l.plots, plot{nameOf(block, len(l.plots)), block})
	}
	for _, one := range s.inside {
		switch {
		case blocks[netip.PrefixFrom(one.prefix.Addr(), blockBits(v6)).Masked()] && one.prefix.IsSingleIP():
		case !overlapsAny(one.prefix, reserved(v6)):
			l.plots = append(l.plots, plot{nameOf(one.prefix, len(l.plots)), one.prefix})
		default:
			l.settle(one, nil)
		}
	}
}

// examples finds an example for every range below s, and a network where none has it.
func (l *land) examples(s *span) {
	for _, one := range s.inside {
		if a, ok := one.free(reserved(s.prefix.Addr().Is6())); ok {
			l.classes = append(l.classes, class{a, one.prefix})
			if !l.shared && !slices.ContainsFunc(l.plots, func(p plot) bool { return p.prefix.Contains(a) }) {
				single := netip.PrefixFrom(a, a.BitLen())
				l.plots = append(l.plots, plot{nameOf(single, len(l.plots)), single})
			}
		}
		l.examples(one)
	}
}

// free finds an address of s that is in no range inside it and in none of the others. The first one is left alone if that can be.
func (s *span) free(others []netip.Prefix) (netip.Addr, bool) {
	avoid := append(prefixesOf(s.inside), others...)
	slices.SortFunc(avoid, func(a, b netip.Prefix) int { return a.Addr().Compare(b.Addr()) })
	a := s.prefix.Addr()
	for _, p := range avoid {
		if p.Contains(a) {
			a = cidr.Last(p).Next()
		}
	}
	if next := a.Next(); a == s.prefix.Addr() && s.prefix.Bits() < a.BitLen()-1 &&
		!slices.ContainsFunc(avoid, func(p netip.Prefix) bool { return p.Contains(next) }) {
		return next, true
	}
	return a, s.prefix.Contains(a)
}

// pick takes the first of the known addresses that is in no range inside s and in none of the others, or else any.
func pick(s *span, known []string, others []netip.Prefix) (netip.Addr, bool) {
	avoid := append(prefixesOf(s.inside), others...)
	for _, text := range known {
		a := netip.MustParseAddr(text)
		if !slices.ContainsFunc(avoid, func(p netip.Prefix) bool { return p.Contains(a) }) {
			return a, true
		}
	}
	return s.free(others)
}

func (l *land) prefixes() []netip.Prefix {
	var all []netip.Prefix
	for _, p := range l.plots {
		all = append(all, p.prefix)
	}
	for _, a := range l.nodes {
		all = append(all, netip.PrefixFrom(a, a.BitLen()))
	}
	return all
}

func prefixesOf(spans []*span) []netip.Prefix {
	all := make([]netip.Prefix, len(spans))
	for i, s := range spans {
		all[i] = s.prefix
	}
	return all
}

func overlapsAny(p netip.Prefix, all []netip.Prefix) bool {
	return slices.ContainsFunc(all, p.Overlaps)
}

// nameOf makes a subnet's name of its prefix, or of its number where that would be too long.
func nameOf(p netip.Prefix, number int) string {
	const longest = 40
	text := p.String()
	if p.IsSingleIP() {
		text = p.Addr().String()
	}
	name := "net-" + strings.Trim(strings.NewReplacer(".", "-", ":", "-", "/", "-").Replace(text), "-")
	if len(name) > longest {
		return fmt.Sprintf("net-%d", number+1)
	}
	return name
}
