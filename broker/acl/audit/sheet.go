package audit

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// Sheet lays out decisions about one principal, with a row for each resource and a column for each network. On any of its
// resources, the same ACLs match all addresses of a network.
type Sheet struct {
	Principal string
	Resources []Resource
	Networks  []Network // every client address is in exactly one; the wider ones come first, and the rest last
}

// Network is the addresses of an ACL's host, without those of the narrower networks of its [Sheet].
type Network struct {
	Prefix netip.Prefix // zero for the rest: the addresses that no other network of the sheet has
	Client netip.Addr   // one of its addresses
	Exact  bool         // the host is not a range, and matches Client only
}

// NetworkOf returns the index of the network that has a client's address.
func (s *Sheet) NetworkOf(client netip.Addr) int {
	client = client.Unmap()
	for i, n := range slices.Backward(s.Networks) {
		if n.Exact && n.Client == client || !n.Exact && n.Prefix.Contains(client.WithZone("")) {
			return i
		}
	}
	return len(s.Networks) - 1
}

// sheetHosts is how many hosts a sheet may have before the next resource with other hosts starts a new one.
const sheetHosts = 4

// Sheets lays out the matrix of a policy. [MatrixOptions.Before44] has no effect.
//
// To look up a principal and a resource, take the principal's row with that name, else its row with the longest matching
// prefix. If it has none, do the same for [SomebodyElse]. The ACLs that match in that row are those that match the request.
// With [Want.Principal] there are only sheets of that principal.
func Sheets(p *Policy, o MatrixOptions) ([]Sheet, error) {
	s := summarizer{evaluator: &evaluator{MatrixOptions: o, book: newBook(p)}}
	resources := s.resources()
	s.complete = s.allPrefixesHaveNames(resources)
	rows := map[string][]Resource{}
	for i, r := range resources {
		s.progress(i, len(resources))
		for _, who := range s.rowPrincipals(p, r) {
			rows[who] = append(rows[who], r)
			s.rows++
		}
		if s.rows > mostRows {
			return nil, ErrTooMany
		}
	}
	return s.book.sheets(rows)
}

// rowPrincipals returns the principals that need a row for r, because the lookup would otherwise find one with other ACLs.
func (s *summarizer) rowPrincipals(p *Policy, r Resource) []string {
	patterns := s.distinguishing(r, s.book.covering(r.Type, r.Name))
	all := s.book.principals(patterns)
	widest := r.Others == acl.AnyName || r.Type == acl.Cluster || s.Name != ""
	everybody := slices.ContainsFunc(patterns, func(one acl.Pattern) bool { return s.book.rules[one][acl.Everybody] != nil })
	others := widest || everybody || p.AllowEveryone
	if widest {
		all = slices.AppendSeq(all, maps.Keys(p.SuperUsers))
	}
	if s.Principal != "" {
		if others || slices.Contains(all, s.Principal) {
			return []string{s.Principal}
		}
		return nil
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(who string) bool { return who == SomebodyElse && !others })
}

// SheetsOf lays out the given resources of each principal. A resource may be given more than once.
func SheetsOf(p *Policy, rows map[string][]Resource) ([]Sheet, error) { return newBook(p).sheets(rows) }

// sheets orders the principals by name, with SomebodyElse last.
func (b *book) sheets(rows map[string][]Resource) ([]Sheet, error) {
	principals := slices.Sorted(maps.Keys(rows))
	if i := slices.Index(principals, SomebodyElse); i >= 0 {
		principals = append(slices.Delete(principals, i, i+1), SomebodyElse)
	}
	var all []Sheet
	cells := 0
	for _, who := range principals {
		for _, d := range b.pack(who, slices.Compact(slices.SortedFunc(slices.Values(rows[who]), widerFirst))) {
			sheet := Sheet{Principal: who, Resources: d.resources, Networks: networks(d.hosts)}
			if cells += len(sheet.Resources) * len(sheet.Networks); cells > mostRows {
				return nil, ErrTooMany
			}
			all = append(all, sheet)
		}
	}
	return all, nil
}

// draft is a sheet that still takes resources.
type draft struct {
	resources []Resource
	hosts     map[host]bool
}

// pack puts each resource on the first sheet that has its hosts or room for them. One sheet with all hosts of a principal
// would grow with the product of its hosts and its resources.
func (b *book) pack(who string, resources []Resource) []*draft {
	var all []*draft
	for _, r := range resources {
		hosts := map[host]bool{}
		for _, h := range b.hosts(b.covering(r.Type, r.Name), who) {
			if h.kind == exact || h.kind == ranged {
				h.prefix = h.prefix.Masked()
				hosts[h] = true
			}
		}
		i := slices.IndexFunc(all, func(d *draft) bool { return d.takes(hosts) })
		if i < 0 {
			i, all = len(all), append(all, &draft{hosts: map[host]bool{}})
		}
		maps.Copy(all[i].hosts, hosts)
		all[i].resources = append(all[i].resources, r)
	}
	return all
}

func (d *draft) takes(hosts map[host]bool) bool {
	if len(d.hosts) > sheetHosts {
		return maps.Equal(d.hosts, hosts)
	}
	n := len(d.hosts)
	for h := range hosts {
		if !d.hosts[h] {
			n++
		}
	}
	return n <= sheetHosts
}

// networks has one network for each host that is the narrowest match of some client, and one for the clients that none matches.
func networks(hosts map[host]bool) []Network {
	found := map[host]bool{}
	var all, rest []Network
	for _, c := range classes(slices.Collect(maps.Keys(hosts))) {
		h := narrowest(hosts, c.client)
		switch {
		case found[h]:
		case h.kind == nobody:
			rest = []Network{{Client: c.client}}
		default:
			all = append(all, Network{Prefix: h.prefix, Client: c.client, Exact: h.kind == exact})
		}
		found[h] = true
	}
	slices.SortStableFunc(all, func(a, b Network) int {
		return cmp.Or(a.Prefix.Addr().Compare(b.Prefix.Addr()), a.rank()-b.rank())
	})
	return append(all, rest...)
}

// rank orders networks that begin at the same address, the widest first.
func (n Network) rank() int {
	if n.Exact {
		return n.Prefix.Bits() + 1
	}
	return n.Prefix.Bits()
}

// narrowest returns the most specific of the hosts that match a client, or the zero host.
func narrowest(hosts map[host]bool, client netip.Addr) host {
	plain := client.WithZone("")
	if h := (host{exact, client, netip.PrefixFrom(plain, plain.BitLen())}); hosts[h] {
		return h
	}
	for bits := plain.BitLen(); bits >= 0; bits-- {
		if h := (host{kind: ranged, prefix: netip.PrefixFrom(plain, bits).Masked()}); hosts[h] {
			return h
		}
	}
	return host{}
}
