//go:build linux

package labview

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

const (
	// manySubnets is the most subnets that are all drawn one by one.
	manySubnets = 12
	// busiestSubnets is how many subnets of a larger lab are drawn one by one for their number of connections.
	busiestSubnets = 5
	// leastGroup is the fewest subnets with the same link that share a box.
	leastGroup = 5
)

// picture is what the template draws.
type picture struct {
	Name, Problem string
	Stale         bool // nothing in it is current
	Subnets       []*box
	Nodes         []*box
	Cuts          []netlab.Cut
	Skipped       []netlab.Skipped
}

// box is a node, a subnet, or a group of subnets.
type box struct {
	Name, Kind string
	State      string // of a node
	Running    bool
	Prefixes   []netip.Prefix // of a subnet, or the addresses of a node
	Notes      []string

	Known   bool // Count and Queued were read
	AtLeast bool // a node's table is missing from them
	Count   int
	Queued  int    // of Count, those in an accept queue
	Peers   []peer // where a subnet's connections go, or where a node's come from

	Link    string // the current settings of an impaired link
	Trouble string // what the link does beyond its settings
	CutFrom []string
	Members []*box // of a group
}

// peer is the other end of some of a box's connections.
type peer struct {
	Name  string
	Count int
}

func (b *box) add(other string, queued bool) {
	b.Count++
	if queued {
		b.Queued++
	}
	i := slices.IndexFunc(b.Peers, func(p peer) bool { return p.Name == other })
	if i < 0 {
		i, b.Peers = len(b.Peers), append(b.Peers, peer{Name: other})
	}
	b.Peers[i].Count++
}

func (r *reading) picture() *picture {
	st := r.Status
	p := &picture{Name: st.Name, Cuts: st.Cuts, Skipped: st.Skipped}
	switch st.State {
	case netlab.LabUp:
	case netlab.LabOwnerless:
		p.Problem = "The lab's owner process has ended. The state of the nodes is unknown, and links and exposed ports do not work."
	default:
		p.Problem = strings.TrimSpace("The lab is not up: " + st.State + ". " + st.Error)
	}
	for i := range st.Nodes {
		p.Nodes = append(p.Nodes, r.node(i))
	}
	links := map[string]*netlab.LinkStatus{}
	for i := range st.Links {
		links[st.Links[i].Subnet] = &st.Links[i]
	}
	for i := range r.Lab.Subnets {
		p.Subnets = append(p.Subnets, subnet(&r.Lab.Subnets[i], links[r.Lab.Subnets[i].Name]))
	}
	for _, b := range slices.Concat(p.Nodes, p.Subnets) {
		b.CutFrom = cutFrom(st.Cuts, b.Name)
	}
	r.count(p)
	p.Subnets = collapse(p.Subnets)
	return p
}

func (r *reading) node(i int) *box {
	n, err := &r.Status.Nodes[i], r.Tables[i].Err
	b := &box{Name: n.Name, Kind: strings.TrimSpace(n.Kind + " " + n.Version), State: n.State, Running: n.State == netlab.StateRunning}
	for _, a := range n.Addresses {
		b.Prefixes = append(b.Prefixes, netip.PrefixFrom(a, a.BitLen()))
	}
	ownerless := r.Status.State == netlab.LabOwnerless
	switch {
	case ownerless:
		b.State = "state unknown"
	case n.Reason != "" && !b.Running:
		b.Notes = append(b.Notes, n.Reason)
	}
	if b.Known = err == nil && (b.Running || ownerless); err != nil {
		b.Notes = append(b.Notes, "its connections cannot be read: "+err.Error())
	}
	if behind := r.engines(n.Name); len(behind) > 0 {
		b.Notes = append(b.Notes, "in front of "+strings.Join(behind, ", "))
	}
	for _, port := range n.Exposed {
		b.Notes = append(b.Notes, fmt.Sprintf("exposed at 127.0.0.1:%d", port))
	}
	return b
}

// engines returns the nodes that store the records of a broker.
func (r *reading) engines(name string) (names []string) {
	if n := r.Lab.NodeNamed(name); n != nil && n.Kind == topology.Broker {
		for _, e := range r.Lab.With(n, topology.Engine, topology.Kafka) {
			names = append(names, e.Name)
		}
	}
	return names
}

// subnet returns the box of a subnet. link is nil if the owner has not reported one.
func subnet(s *topology.Subnet, link *netlab.LinkStatus) *box {
	b := &box{Name: s.Name, Prefixes: s.Prefixes}
	if len(s.Prefixes) == 1 && s.Prefixes[0].IsSingleIP() {
		b.Kind = "one address" // as behind NAT
	}
	switch {
	case link == nil && s.Link != nil:
		b.Link = "link settings unknown"
	case link == nil:
		return b
	case link.Link != topology.Link{}:
		b.Link = link.String()
	}
	if link != nil && link.Overloaded() > 0 {
		b.Trouble = fmt.Sprintf("%d packets dropped for lack of CPU time or queue space", link.Overloaded())
	}
	return b
}

func cutFrom(cuts []netlab.Cut, name string) (others []string) {
	for _, c := range cuts {
		switch name {
		case c.A:
			others = append(others, c.B)
		case c.B:
			others = append(others, c.A)
		}
	}
	return others
}

// count adds each connection to its node, and to the subnet that it comes from.
func (r *reading) count(p *picture) {
	origins, missing := r.origins(p), 0
	for i, node := range p.Nodes {
		t := &r.Tables[i]
		if t.Err != nil {
			missing++
		}
		for k := range t.Connections {
			s := &t.Connections[k]
			from := origins.lookup(s.Remote.Addr())
			node.add(cmp.Or(from.name, "other addresses"), s.Inode == 0)
			if from.subnet != nil {
				from.subnet.add(node.Name, s.Inode == 0)
			}
		}
		slices.SortFunc(node.Peers, func(a, b peer) int { return strings.Compare(a.Name, b.Name) })
		if len(node.Peers) == 1 && node.Peers[0].Name == "subnets" {
			node.Peers = nil
		}
	}
	for _, b := range p.Subnets {
		b.Known, b.AtLeast = missing < len(p.Nodes), missing > 0
		if len(p.Nodes) == 1 {
			b.Peers = nil
		}
	}
}

// collapse puts the subnets of a large lab that have the same link into one box. A subnet keeps its own box if it is cut, if its
// link is overloaded, or if it is among the busiest.
func collapse(subnets []*box) []*box {
	if len(subnets) <= manySubnets {
		return subnets
	}
	busiest := slices.SortedStableFunc(slices.Values(subnets), func(a, b *box) int { return cmp.Compare(b.Count, a.Count) })[:busiestSubnets]
	alike := map[string][]*box{}
	alone := func(b *box) bool {
		return len(b.CutFrom) > 0 || b.Trouble != "" || b.Count > 0 && slices.Contains(busiest, b)
	}
	for _, b := range subnets {
		if !alone(b) {
			alike[b.Link] = append(alike[b.Link], b)
		}
	}
	var single, groups []*box
	for _, b := range subnets {
		switch members := alike[b.Link]; {
		case alone(b) || len(members) < leastGroup:
			single = append(single, b)
		case members[0] == b:
			groups = append(groups, group(members))
		}
	}
	return append(single, groups...)
}

func group(members []*box) *box {
	first := members[0]
	g := &box{Name: fmt.Sprintf("%d subnets", len(members)), Link: first.Link, Known: first.Known, AtLeast: first.AtLeast, Members: members}
	if g.Link == "" {
		g.Name = fmt.Sprintf("%d other subnets", len(members))
	}
	for _, b := range members {
		g.Count, g.Queued = g.Count+b.Count, g.Queued+b.Queued
	}
	return g
}
