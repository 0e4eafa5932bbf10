package aclsource

import "github.com/brokerlab/brokerlab/netlab"

// brokerProperties returns the properties of a lab file's broker, with the lab's defaults.
func (c candidate) brokerProperties() (map[string]string, error) {
	return netlab.BrokerProperties(c.lab, c.node), nil
}
