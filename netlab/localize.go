package netlab

import (
	"github.com/brokerlab/brokerlab/netlab/internal/localize"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Localize returns a copy of the lab in which no node depends on the machine that its config-file comes from. The
// lab's own directories, hosts, stores and quorum replace the file's, and what cannot run here is left out. Each node's
// ConfigSource.Local lists those keys. Values that are not from a config-file stay, except for controller listeners.
// A node gets its file's heap and limit on file descriptors, as its FileLimits say.
//
// The result depends on each node's kind and Kafka release, so set those first. A second call changes nothing.
func Localize(lab *topology.Lab) *topology.Lab { return localize.Lab(lab, findKafkaHome) }
