package target

import (
	"net"
	"net/netip"
	"os"
	"strconv"

	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// findLabSubnets returns the subnets of the lab that servers belong to: the lab in which this process runs, or the lab
// that forwards one of the servers' local ports to a node. It returns nil if there is no such lab, or if this user
// cannot open it.
func findLabSubnets(servers string) []Subnet {
	names, err := netlab.List(netlab.Options{})
	if err != nil {
		return nil
	}
	addrs, err := ParseBootstrap(servers)
	if err != nil {
		return nil
	}
	for _, name := range names {
		lab, err := netlab.Open(name, netlab.Options{})
		if err != nil {
			continue
		}
		plan := lab.Topology()
		_ = lab.Close()
		if lab.HasProcess(os.Getpid()) || exposesAny(plan, addrs) {
			return subnetsOf(plan)
		}
	}
	return nil
}

// subnetsOf names the addresses of a lab: its nodes, its client subnets, and the ranges that every lab uses itself. The first
// match counts.
func subnetsOf(plan *topology.Lab) []Subnet {
	var subnets []Subnet
	for i := range plan.Nodes {
		n := &plan.Nodes[i]
		for _, a := range n.Addresses {
			subnets = append(subnets, Subnet{"(node " + n.Name + ")", []netip.Prefix{netip.PrefixFrom(a, a.BitLen())}})
		}
	}
	for _, s := range plan.Subnets {
		subnets = append(subnets, Subnet{s.Name, s.Prefixes})
	}
	cidr := netip.MustParsePrefix
	return append(subnets,
		Subnet{"(exposed ports)", []netip.Prefix{cidr("169.254.0.1/32"), cidr("fd00:6c61:62:ffff::1/128"), cidr("::a9fe:1/128")}}, // the router forwards them
		Subnet{"(lab links)", []netip.Prefix{cidr("169.254.0.0/16"), cidr("fe80::/10")}},
		Subnet{"(loopback)", []netip.Prefix{cidr("127.0.0.0/8"), cidr("::1/128")}})
}

// exposesAny reports whether one of the servers is a loopback port that the lab forwards to a node.
func exposesAny(lab *topology.Lab, servers []string) bool {
	for _, server := range servers {
		host, port, err := net.SplitHostPort(server)
		if err != nil {
			continue
		}
		addr, err := netip.ParseAddr(host)
		isLoopback := host == "localhost" || err == nil && addr.IsLoopback()
		if !isLoopback {
			continue
		}
		for i := range lab.Nodes {
			for _, e := range lab.Nodes[i].Expose {
				if strconv.Itoa(int(e.Port)) == port {
					return true
				}
			}
		}
	}
	return false
}

// CurrentSubnets is [Selection.Subnets] for a lab that may have been built again. It returns nil while the lab is down.
func (s *Selection) CurrentSubnets() []Subnet {
	if s.Lab == "" {
		return findLabSubnets(s.Servers)
	}
	opened, err := netlab.Open(s.Lab, netlab.Options{})
	if err != nil {
		return nil
	}
	defer opened.Close() //nolint:errcheck // only read
	return subnetsOf(opened.Topology())
}
