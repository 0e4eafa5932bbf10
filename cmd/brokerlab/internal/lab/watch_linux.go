package lab

import (
	"github.com/brokerlab/brokerlab/internal/kernelsource"
	"github.com/brokerlab/brokerlab/netlab"
)

// WatchNode asks a lab's owner for the counts of a node.
func WatchNode(lab *netlab.Lab, n *netlab.Node) (*kernelsource.Client, error) {
	return watchNode(lab, n)
}
