// Package endpoint lists the hosts and listeners at which the nodes of a lab are reached.
package endpoint

import (
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

// FindNode returns the node that has host as its name or address, or nil.
func FindNode(lab *topology.Lab, host string) *topology.Node {
	for i := range lab.Nodes {
		if slices.Contains(Hosts(&lab.Nodes[i]), strings.ToLower(host)) {
			return &lab.Nodes[i]
		}
	}
	return nil
}

// Hosts returns a node's name in lower case, followed by its addresses, including the spare ones.
func Hosts(n *topology.Node) []string {
	hosts := []string{strings.ToLower(n.Name)}
	for _, a := range slices.Concat(n.Addresses, n.Spare) {
		hosts = append(hosts, a.String())
	}
	return hosts
}

// Listeners returns a broker's configured listeners, followed by one for each exposed port.
func Listeners(n *topology.Node) []topology.Listener {
	listeners := slices.Clone(n.Listeners)
	for _, e := range n.Expose {
		listeners = append(listeners, topology.Listener{
			Name: ExposedName(e), Protocol: e.Protocol, Port: e.Port,
		})
	}
	return listeners
}

// ExposedName returns the name of the listener for an exposed port.
func ExposedName(e topology.Expose) string { return fmt.Sprintf("EXPOSED_%d", e.Port) }
