package target

import (
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// SubnetsAt are the address ranges of the lab that servers are of: the lab in which this process runs, or the one
// that forwards a port of this machine to its broker. Nil: servers are of no lab, or of one that this user may not see.
func SubnetsAt(servers string) []Subnet {
	names, err := netlab.List(netlab.Options{})
	if err != nil {
		return nil
	}
	addrs, err := ParseBootstrap(servers)
	if err != nil {
		return nil
	}
	cgroups, _ := os.ReadFile("/proc/self/cgroup") // without it this process is in no lab
	for _, name := range names {
		lab, err := netlab.Open(name, netlab.Options{})
		if err != nil {
			continue
		}
		plan := lab.Topology()
		_ = lab.Close()
		if RunsIn(string(cgroups), name) || Exposes(plan, addrs) {
			return SubnetsOf(plan)
		}
	}
	return nil
}

// SubnetsOf names the addresses of a lab: its nodes, its client subnets, and the ranges that every lab uses itself. The first
// match counts.
func SubnetsOf(plan *topology.Lab) []Subnet {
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
		Subnet{"(exposed ports)", []netip.Prefix{cidr("169.254.0.1/32"), cidr("fd00:6c61:62:ffff::1/128")}}, // the router forwards them
		Subnet{"(lab links)", []netip.Prefix{cidr("169.254.0.0/16"), cidr("fe80::/10")}},
		Subnet{"(loopback)", []netip.Prefix{cidr("127.0.0.0/8"), cidr("::1/128")}})
}

// RunsIn tells whether a process whose /proc/self/cgroup says cgroups is one of the lab's.
func RunsIn(cgroups, lab string) bool {
	for line := range strings.Lines(cgroups) {
		if path, ok := strings.CutPrefix(line, "0::"); ok {
			return strings.Contains(path, "/brokerlab/"+lab+"/")
		}
	}
	return false
}

// Exposes tells whether one of the servers is a port of this machine that the lab forwards to a broker.
func Exposes(lab *topology.Lab, servers []string) bool {
	for _, server := range servers {
		host, port, err := net.SplitHostPort(server)
		if err != nil {
			continue
		}
		if a, err := netip.ParseAddr(host); host != "localhost" && (err != nil || !a.IsLoopback()) {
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

// SubnetsOfLab returns the subnets that a lab has now, or nil if it is down.
func SubnetsOfLab(name string) []Subnet {
	opened, err := netlab.Open(name, netlab.Options{})
	if err != nil {
		return nil
	}
	defer opened.Close() //nolint:errcheck // only read
	return SubnetsOf(opened.Topology())
}
