package acl

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// This file draws topic ACLs and a change to one of them. It decides requests itself, without the product's code.

// hostACL is an ACL on topics.
type hostACL struct {
	user, topic, operation string
	isPrefix, isDeny       bool
	hosts                  netip.Prefix // the zero prefix is the host *
	isBareAddress          bool         // a single address is written without its prefix length
}

// host returns the host as Kafka matches it: an IPv6 address has all eight groups.
func (a hostACL) host() string {
	switch {
	case !a.hosts.IsValid():
		return "*"
	case !a.hosts.IsSingleIP() || !a.isBareAddress:
		return a.hosts.String()
	case a.hosts.Addr().Is4():
		return a.hosts.Addr().String()
	}
	var groups []string
	for pair := range slices.Chunk(a.hosts.Addr().AsSlice(), 2) {
		groups = append(groups, fmt.Sprintf("%x", int(pair[0])<<8|int(pair[1])))
	}
	return strings.Join(groups, ":")
}

func (a hostACL) csv() string {
	pattern, permission := "LITERAL", "Allow"
	if a.isPrefix {
		pattern = "PREFIXED"
	}
	if a.isDeny {
		permission = "Deny"
	}
	return strings.Join([]string{"User:" + a.user, "Topic", pattern, a.topic, a.operation, permission, a.host()}, ",")
}

type topicRequest struct {
	user, topic, operation string
	from                   netip.Addr
}

// hostPolicy is the ACLs of a cluster, and its allow.everyone.if.no.acl.found.
type hostPolicy struct {
	acls          []hostACL
	allowEveryone bool
}

func (p hostPolicy) csv() string {
	lines := []string{"KafkaPrincipal,ResourceType,PatternType,ResourceName,Operation,PermissionType,Host"}
	for _, a := range p.acls {
		lines = append(lines, a.csv())
	}
	return strings.Join(lines, "\n") + "\n"
}

func (p hostPolicy) allows(r topicRequest) bool {
	hasACL, isAllowed := false, false
	for _, a := range p.acls {
		coversTopic := a.topic == "*" || a.topic == r.topic || a.isPrefix && strings.HasPrefix(r.topic, a.topic)
		coversUser := a.user == "*" || a.user == r.user
		coversHost := !a.hosts.IsValid() || a.hosts.Contains(r.from)
		coversOperation := a.operation == "ALL" || a.operation == r.operation || !a.isDeny && r.operation == "DESCRIBE"
		hasACL = hasACL || coversTopic
		if !coversTopic || !coversUser || !coversHost || !coversOperation {
			continue
		}
		if a.isDeny {
			return false
		}
		isAllowed = true
	}
	return isAllowed || p.allowEveryone && !hasACL
}

// edges returns the first and last address of each host or range, and the addresses next to them. One address of each
// family is far from them all, and stands for the host *.
func (p hostPolicy) edges() []netip.Addr {
	edges := []netip.Addr{netip.MustParseAddr("192.0.2.77"), netip.MustParseAddr("2001:db8:77::1")}
	for _, a := range p.acls {
		if a.hosts.IsValid() {
			first, last := a.hosts.Addr(), fillHostBits(a.hosts, func() bool { return true })
			edges = append(edges, first.Prev(), first, last, last.Next())
		}
	}
	return slices.DeleteFunc(edges, func(a netip.Addr) bool {
		isOutsideLabs := netip.MustParsePrefix("0.0.0.0/8").Contains(a) || netip.MustParsePrefix("240.0.0.0/4").Contains(a)
		return !a.IsGlobalUnicast() || isOutsideLabs
	})
}

// differenceAtAnEdge returns a request from one of p's edges that the other policy decides differently.
func (p hostPolicy) differenceAtAnEdge(other hostPolicy) (topicRequest, bool) {
	for _, from := range p.edges() {
		for _, user := range []string{"ann", "bob", "zoe"} {
			for _, topic := range []string{"orders", "orders.eu", "orders.us", "ordinary", "news"} {
				for _, operation := range []string{"READ", "WRITE", "DESCRIBE", "ALTER"} {
					if r := (topicRequest{user, topic, operation, from}); p.allows(r) != other.allows(r) {
						return r, true
					}
				}
			}
		}
	}
	return topicRequest{}, false
}

// fillHostBits returns the address of p whose host bits are the results of isSet.
func fillHostBits(p netip.Prefix, isSet func() bool) netip.Addr {
	bytes := p.Addr().AsSlice()
	for bit := p.Bits(); bit < p.Addr().BitLen(); bit++ {
		if isSet() {
			bytes[bit/8] |= 0x80 >> (bit % 8)
		}
	}
	a, _ := netip.AddrFromSlice(bytes)
	return a
}

// drawInside returns a range of p with the given length.
func drawInside(r *rand.Rand, p netip.Prefix, bits int) netip.Prefix {
	return netip.PrefixFrom(fillHostBits(p, func() bool { return r.IntN(2) == 0 }), bits).Masked()
}

// drawHostPolicy draws ACLs whose hosts lie in two small networks, so that they often touch and overlap.
func drawHostPolicy(r *rand.Rand) hostPolicy {
	p := hostPolicy{allowEveryone: r.IntN(5) == 0}
	networks := []string{
		// The last three border on loopback and multicast, and hold the broker's usual address.
		harness.Pick(r, "10.1.0.0/27", "10.1.0.0/27", "10.1.0.0/23", "126.255.255.224/27", "223.255.255.224/27", "198.18.0.0/28"),
		harness.Pick(r, "2001:db8:1::/123", "2001:db8:1::/62", "fd00:6c61:62::/124"),
	}
	for range 2 + r.IntN(6) {
		a := hostACL{
			user:          harness.Pick(r, "ann", "ann", "ann", "bob", "*"),
			topic:         harness.Pick(r, "orders", "orders", "orders", "orders.eu", "orders.", "ord", "*"),
			operation:     harness.Pick(r, "WRITE", "WRITE", "READ", "DESCRIBE", "ALL"),
			isDeny:        len(p.acls) > 0 && r.IntN(3) == 0,
			isBareAddress: r.IntN(5) > 0,
		}
		a.isPrefix = a.topic == "orders." || a.topic == "ord"
		network := netip.MustParsePrefix(harness.Pick(r, networks[0], networks[0], networks[1]))
		for _, a.hosts = range drawHosts(r, network) {
			if !slices.ContainsFunc(p.acls, func(other hostACL) bool { return other.csv() == a.csv() }) {
				p.acls = append(p.acls, a)
			}
		}
	}
	if r.IntN(20) == 0 { // above 100 hosts, a lab has a single subnet
		for i := range 101 {
			host := netip.PrefixFrom(netip.AddrFrom4([4]byte{172, 16, 0, byte(i)}), 32)
			p.acls = append(p.acls, hostACL{user: "bob", topic: "news", operation: "READ", hosts: host, isBareAddress: true})
		}
	}
	return p
}

// drawHosts returns *, a whole family, or up to four adjacent hosts or ranges that start in the network.
func drawHosts(r *rand.Rand, network netip.Prefix) []netip.Prefix {
	bits := network.Addr().BitLen()
	switch kind := r.IntN(20); {
	case kind < 2:
		return []netip.Prefix{{}}
	case kind < 3:
		return []netip.Prefix{netip.PrefixFrom(network.Addr(), 0).Masked()}
	case kind < 12:
		bits = network.Bits() + r.IntN(5)
	}
	hosts := []netip.Prefix{drawInside(r, network, bits)}
	for range harness.Pick(r, 0, 0, 1, 3) {
		last := fillHostBits(hosts[len(hosts)-1], func() bool { return true })
		hosts = append(hosts, netip.PrefixFrom(last.Next(), bits))
	}
	return hosts
}

// hostMutation is a change to one ACL that changes the decision on a request from an edge of the original ACLs.
type hostMutation struct {
	before, after hostPolicy
	kind          string // widen, narrow or delete
	index         int    // of the changed ACL
	changed       topicRequest
}

func (m hostMutation) String() string {
	change := m.kind + " " + m.before.acls[m.index].csv()
	if m.kind != "delete" {
		change += " to " + m.after.acls[m.index].host()
	}
	return fmt.Sprintf("%s, which changes %v (allow.everyone.if.no.acl.found=%t) in\n%s",
		change, m.changed, m.before.allowEveryone, m.before.csv())
}

// drawMutation draws until a change has an effect. The seed sets its kind, so that the kinds are equally frequent.
func drawMutation(seed uint64) hostMutation {
	r := rand.New(rand.NewPCG(seed, 0))
	for {
		m := hostMutation{before: drawHostPolicy(r), kind: []string{"widen", "narrow", "delete"}[seed%3]}
		m.after = hostPolicy{slices.Clone(m.before.acls), m.before.allowEveryone}
		m.index = r.IntN(len(m.before.acls))
		a := &m.after.acls[m.index]
		hostBits := a.hosts.Addr().BitLen() - a.hosts.Bits()
		switch {
		case m.kind == "delete" && (a.hosts.IsValid() || a.isDeny):
			m.after.acls = slices.Delete(m.after.acls, m.index, m.index+1)
		case m.kind == "widen" && a.hosts.IsValid():
			// A negative length gives the zero prefix.
			a.hosts = netip.PrefixFrom(a.hosts.Addr(), a.hosts.Bits()-harness.Pick(r, 1, 1, 2, 3, 8, 129)).Masked()
		case m.kind == "narrow" && a.hosts.IsValid():
			a.hosts = drawInside(r, a.hosts, a.hosts.Bits()+min(hostBits, harness.Pick(r, 1, 1, 2, 128)))
		case m.kind == "narrow":
			a.hosts = netip.MustParsePrefix(harness.Pick(r, "0.0.0.0/0", "::/0"))
		}
		var differs bool
		if m.changed, differs = m.before.differenceAtAnEdge(m.after); differs {
			return m
		}
	}
}
