package serverconfig

import (
	"cmp"

	"github.com/brokerlab/brokerlab/internal/kafka/kubefile"
)

// nodePools are the node pools that belong to a Kafka resource, or may because of a placeholder.
type nodePools struct {
	pools []kubefile.Node
	err   error // why some may be missing; it may be about another cluster's pool
}

// poolsOf returns the node pools of a Kafka resource.
func poolsOf(resource kubefile.Node, parts []kubefile.Resource) (all nodePools) {
	cluster := resource.Get("metadata", "name").Text()
	for _, pool := range parts {
		if pool.Kind != kubefile.NodePool {
			continue
		}
		all.err = cmp.Or(all.err, pool.Err)
		label := pool.Checked(&all.err).Get("metadata", "labels", kubefile.ClusterLabel).Text()
		if pool.Err == nil && (label == cluster || anyPlaceholder.MatchString(label+cluster)) {
			all.pools = append(all.pools, pool.Node)
		}
	}
	return all
}

// brokerSpecs returns the specs of the pools that have brokers. Lookups in them store their first mistake in *err.
func (all nodePools) brokerSpecs(err *error) (specs []kubefile.Node) {
	for _, pool := range all.pools {
		spec := pool.Checked(err).Get("spec")
		roles := spec.Get("roles").Items()
		if onlyControllers := len(roles) == 1 && roles[0].Text() == "controller"; !onlyControllers {
			specs = append(specs, spec)
		}
	}
	return specs
}
