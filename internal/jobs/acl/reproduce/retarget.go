package reproduce

import (
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// Retarget returns a copy of the lab in which every broker runs the given product: brokerlab's broker, or a release of
// Apache Kafka. It returns an error if it would have to replace brokerlab brokers that share an engine or are proxies,
// or to turn a Kafka cluster into brokerlab brokers.
func Retarget(lab *topology.Lab, product stage.Product) (*topology.Lab, error) {
	changed := *lab
	changed.Nodes = slices.Clone(lab.Nodes)
	for i := range changed.Nodes {
		n := &changed.Nodes[i]
		alreadyBrokerlab := n.Kind == topology.Broker && !product.IsKafka()
		if !n.Serves() || alreadyBrokerlab {
			continue
		}
		hasRemoteEngine := n.Fronts()
		if hasRemoteEngine || n.Cluster != "" && !product.IsKafka() {
			return nil, fmt.Errorf(
				"node %s is part of a cluster and cannot be replaced by %s: change the lab file instead", n.Name,
				product.Title(),
			)
		}
		config := map[string]topology.Text{}
		for key, value := range n.Config {
			config[key] = topology.Text(value)
		}
		if n.Release != "" {
			config["metadata.version"] = topology.Text(n.Release)
		}
		replaced := product.Node(config, nil)
		n.Kind = replaced.Kind
		n.Version = product.Kafka
		n.Release = replaced.Release
		n.Home = product.Home
		n.Config = map[string]string{}
		for key, value := range replaced.Config {
			n.Config[key] = string(value)
		}
	}
	return &changed, nil
}
