package netlab

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/serverconfig"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// advertised is the address that a broker advertises for a listener unless its config says otherwise.
func advertised(n *topology.Node, l topology.Listener) string {
	host := serverconfig.AdvertisedHost(l.Host, n.Name)
	if slices.ContainsFunc(n.Expose, func(e topology.Expose) bool { return exposedName(e) == l.Name }) {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, strconv.Itoa(int(l.Port)))
}

// nodeAt returns the node that has host as its name or address, or nil.
func nodeAt(lab *topology.Lab, host string) *topology.Node {
	for i := range lab.Nodes {
		if slices.Contains(ownHosts(&lab.Nodes[i]), strings.ToLower(host)) {
			return &lab.Nodes[i]
		}
	}
	return nil
}

// ownHosts is a node's name, in lower case, and its addresses, also the spare ones.
func ownHosts(n *topology.Node) []string {
	hosts := []string{strings.ToLower(n.Name)}
	for _, a := range slices.Concat(n.Addresses, n.Spare) {
		hosts = append(hosts, a.String())
	}
	return hosts
}

// bootstrap is where clients connect for a listener: at the node that the config advertises, such as a load balancer, or else at
// the broker. Any other advertised host cannot be reached from inside a lab.
func bootstrap(lab *topology.Lab, n *topology.Node, l topology.Listener) string {
	for _, e := range serverconfig.AdvertisedEndpoints(n.Config) {
		if e.Name == l.Name && nodeAt(lab, e.Host) != nil {
			return net.JoinHostPort(e.Host, strconv.Itoa(e.Port))
		}
	}
	return advertised(n, l)
}

// certificateHosts are the names and addresses at which clients may reach a node: its own, those of exposed ports, the hosts that
// it advertises, and the name and addresses of each node among those.
func certificateHosts(lab *topology.Lab, n *topology.Node) []string {
	hosts := append(ownHosts(n), "localhost", "127.0.0.1", "::1")
	for _, e := range serverconfig.AdvertisedEndpoints(n.Config) {
		more := []string{strings.ToLower(e.Host)}
		if front := nodeAt(lab, e.Host); front != nil {
			more = ownHosts(front)
		}
		for _, host := range more {
			if !serverconfig.Wildcard(host) && !slices.Contains(hosts, host) {
				hosts = append(hosts, host)
			}
		}
	}
	return hosts
}
