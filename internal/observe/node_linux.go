package observe

import (
	"cmp"
	"maps"
	"path/filepath"
	"strconv"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// NodeConfigs returns the configs in effect on a broker or Kafka node of a lab, given the dynamic ones. It opens no connection.
func NodeConfigs(lab *netlab.Lab, n *topology.Node, dynamic map[string]string) (map[string]string, error) {
	file, err := serverconfig.Load(filepath.Join(lab.Folder(), "nodes", n.Name, "server.properties"), nil)
	if err != nil {
		return nil, err
	}
	configs := file.Properties
	maps.Copy(configs, dynamic)
	if configs[TLSLimit] = cmp.Or(configs[TLSLimit], strconv.Itoa(protocol.NoLimit)); n.Kind != topology.Broker {
		delete(configs, TLSLimit)
	}
	return configs, nil
}
