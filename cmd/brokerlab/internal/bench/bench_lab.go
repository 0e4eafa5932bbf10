//go:build linux

package bench

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/connbench"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// openLab opens the lab of --lab, and adds the brokers that --node and --listener select to t. It also makes the
// clients connect from the lab's subnets.
func (o *benchTarget) openLab(ctx context.Context, env cli.Env, t *loadTarget) error {
	if len(o.pids) > 0 || o.Config != "" {
		return cli.Usage("--pid and --command-config need --bootstrap-server: with --lab or --target they come from the lab")
	}
	if err := netlab.Privileges(); err != nil {
		return err
	}
	lab, err := target.OpenLab(o.lab)
	if err != nil {
		return err
	}
	t.lab = lab
	status, err := target.Inspect(ctx, lab)
	if err != nil {
		return err
	}
	routes, err := o.choose(status)
	if err != nil {
		return err
	}
	propertiesFile := lab.Properties(routes[0].listener, o.labUser(lab))
	_, config, err := target.LoadClient(env.Stderr, routes[0].Name, propertiesFile)
	if err != nil {
		return err
	}
	t.options.Resolve = t.namespaces.resolve
	if err := o.useLabSubnets(t, lab, status, routes[0].Addr.Addr().Is6()); err != nil {
		return err
	}
	for i := range routes {
		if err := t.addServer(ctx, config, routes[i].Target, routes[i].advertised); err != nil {
			return err
		}
	}
	return nil
}

// route describes how to reach one listener of one broker.
type route struct {
	connbench.Target

	listener, advertised string
	tls                  bool
}

func isBroker(n *netlab.NodeStatus) bool {
	return n.Kind == topology.Broker || n.Kind == topology.Kafka
}

// choose returns the routes that --node and --listener select: one for a broker, and one per broker behind a proxy.
func (o *benchTarget) choose(status *netlab.Status) ([]route, error) {
	node, err := o.chooseNode(status)
	if err != nil {
		return nil, err
	}
	if node.PID == 0 {
		return nil, fmt.Errorf("node %s of lab %s is not running (%s)", node.Name, status.Name, node.State)
	}
	routes := routesTo(node, status)
	if len(routes) == 0 {
		return nil, cli.Usage(fmt.Sprintf("--node %s: no broker of lab %s has %[1]s in its advertised.listeners. Add it, or run "+
			"this command with --bootstrap-server in a subnet (brokerlab lab exec)", node.Name, status.Name))
	}
	first := 0
	if o.preferTLS {
		first = max(0, slices.IndexFunc(routes, func(r route) bool { return r.tls }))
	}
	want := cmp.Or(o.listener, routes[first].listener)
	var names []string
	var chosen []route
	for i := range routes {
		r := &routes[i]
		names = append(names, r.listener)
		switch {
		case !strings.EqualFold(r.listener, want):
		case r.PID == 0:
			return nil, fmt.Errorf("broker %s behind %s is not running", r.Proxy.Broker, node.Name)
		case slices.ContainsFunc(chosen, func(other route) bool { return other.Addr == r.Addr }):
			return nil, cli.Usage(fmt.Sprintf("--node %s: several brokers advertise %s; give each its own port", node.Name, r.Name))
		default:
			chosen = append(chosen, *r)
		}
	}
	if len(chosen) == 0 {
		slices.Sort(names)
		return nil, cli.Usage(fmt.Sprintf("invalid --listener %q: node %s has %s", o.listener, node.Name, strings.Join(slices.Compact(names), ", ")))
	}
	return chosen, nil
}

// chooseNode returns the node of --node, or else the lab's only broker.
func (o *benchTarget) chooseNode(status *netlab.Status) (*netlab.NodeStatus, error) {
	var names []string
	var found []*netlab.NodeStatus
	for i := range status.Nodes {
		n := &status.Nodes[i]
		if !isBroker(n) && n.Kind != topology.Exec {
			continue
		}
		names = append(names, n.Name)
		if n.Name == o.node || o.node == "" && isBroker(n) {
			found = append(found, n)
		}
	}
	if len(found) != 1 {
		return nil, cli.Usage(fmt.Sprintf("--node: choose a broker or exec node of lab %s (%s)", status.Name, cmp.Or(strings.Join(names, ", "), "it has none")))
	}
	return found[0], nil
}

// routesTo are a broker's own listeners or, for another node, the listeners that brokers advertise at that node.
func routesTo(node *netlab.NodeStatus, status *netlab.Status) []route {
	var all []route
	for i := range status.Nodes {
		broker := &status.Nodes[i]
		if !isBroker(broker) {
			continue
		}
		for k := range broker.Listeners {
			l := &broker.Listeners[k]
			t := connbench.Target{Name: l.Advertised, PID: broker.PID, OutputStart: &broker.LogStart}
			if broker == node {
				t.Addr = netip.AddrPortFrom(node.Addresses[0], l.Port)
				if advertisedElsewhere(l, node, status) { // the control client dials Name, and has to bypass the proxy too
					t.Name = net.JoinHostPort(node.Name, strconv.Itoa(int(l.Port)))
				}
			} else if t.Addr = advertisedAt(l, node); t.Addr.IsValid() && !isBroker(node) {
				t.Proxy = &connbench.Proxy{Name: node.Name, Addr: sourceFor(node, broker), Broker: broker.Name}
			} else {
				continue
			}
			all = append(all, route{t, l.Name, l.Advertised, fleet.Protocol(l.Protocol).TLS()})
		}
	}
	return all
}

// advertisedAt is the address of node at which l is advertised. It is invalid if l is advertised somewhere else.
func advertisedAt(l *netlab.ListenerStatus, node *netlab.NodeStatus) netip.AddrPort {
	if at, err := netip.ParseAddrPort(l.Advertised); err == nil && slices.Contains(node.Addresses, at.Addr()) {
		return at
	}
	text, named := strings.CutPrefix(l.Advertised, node.Name+":")
	if port, err := strconv.ParseUint(text, 10, 16); named && err == nil {
		return netip.AddrPortFrom(node.Addresses[0], uint16(port))
	}
	return netip.AddrPort{}
}

func advertisedElsewhere(l *netlab.ListenerStatus, node *netlab.NodeStatus, status *netlab.Status) bool {
	return slices.ContainsFunc(status.Nodes, func(n netlab.NodeStatus) bool { return n.Name != node.Name && advertisedAt(l, &n).IsValid() })
}

// sourceFor is the address from which proxy connects to the first address of broker.
func sourceFor(proxy, broker *netlab.NodeStatus) netip.Addr {
	i := slices.IndexFunc(proxy.Addresses, func(a netip.Addr) bool { return a.Is6() == broker.Addresses[0].Is6() })
	return proxy.Addresses[max(i, 0)]
}

// labUser returns the user to connect as: the value of --user, or else the lab's first user, or "" if it has none.
func (o *benchTarget) labUser(lab *netlab.Lab) string {
	users := lab.Topology().Users
	if o.user == "" && len(users) > 0 {
		return users[0].Name
	}
	return o.user
}

// useLabSubnets makes the clients connect from all of the lab's subnets, or only from the subnets of --subnet. It uses
// the IPv6 prefixes if v6 is set, and the IPv4 prefixes otherwise. If t has no dialer yet, t gets a dialer in the first
// subnet that has such a prefix.
func (o *benchTarget) useLabSubnets(t *loadTarget, lab *netlab.Lab, status *netlab.Status, v6 bool) error {
	var subnetNames []string
	for i := range status.Subnets {
		s := &status.Subnets[i]
		subnetNames = append(subnetNames, s.Name)
		if len(o.subnets) > 0 && !slices.Contains(o.subnets, s.Name) {
			continue
		}
		for _, prefix := range s.Prefixes {
			if prefix.Addr().Is6() != v6 {
				continue
			}
			t.options.Sources = append(t.options.Sources, fleet.SourceSpec{Namespace: s.Netns, Prefix: prefix})
			if t.dial != nil {
				continue
			}
			subnet, err := lab.Subnet(s.Name)
			if err != nil {
				return err
			}
			sourceAddr := subnet.In(v6).Addr(1) // a client address of the chosen family
			t.dial = connbench.Dial(subnet.Dialer(sourceAddr))
		}
	}
	if len(subnetNames) == 0 {
		return cli.Usage(fmt.Sprintf("lab %s has no subnet to connect from: add one to its file", status.Name))
	}
	if t.dial == nil {
		return cli.Usage(fmt.Sprintf("--subnet: choose a subnet of lab %s (%s) with the node's address family", status.Name, strings.Join(subnetNames, ", ")))
	}
	return o.narrowSources(t)
}

// narrowSources replaces the lab's subnets in t by those parts of them that --source names, if it is given.
func (o *benchTarget) narrowSources(t *loadTarget) error {
	wanted, err := parseSources(o.sources)
	if len(wanted) == 0 {
		return err
	}
	subnets := t.options.Sources
	var ranges []netip.Prefix
	for _, subnet := range subnets {
		ranges = append(ranges, subnet.Prefix)
	}
	for i, source := range wanted {
		k := slices.IndexFunc(ranges, func(p netip.Prefix) bool { return p.Overlaps(source.Prefix) && p.Bits() <= source.Prefix.Bits() })
		if k < 0 {
			return cli.Usage(fmt.Sprintf("invalid --source %q: the lab's clients have the addresses %s", o.sources[i], textfmt.Join(ranges)))
		}
		wanted[i].Namespace = subnets[k].Namespace
	}
	t.options.Sources = wanted
	return nil
}
