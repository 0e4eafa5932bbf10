package topology

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
)

// resolveNodeIDs sets the node.id of each broker and Kafka node. IDs from a config-file belong to another cluster, so
// they count only if they fit this lab. They do not if several nodes have one file, for example.
func (r *resolver) resolveNodeIDs(nodes []Node) {
	if !idsFit(nodes) {
		for i := range nodes {
			for _, key := range []string{"node.id", "broker.id"} {
				if nodes[i].IsFromFile(key) {
					delete(nodes[i].Config, key)
				}
			}
		}
	}
	r.numberNodes(nodes)
}

// idsFit reports whether the nodes would get valid IDs with their present configs. It does not change them.
func idsFit(nodes []Node) bool {
	lab := &Lab{Nodes: slices.Clone(nodes)}
	for i := range lab.Nodes {
		lab.Nodes[i].Config = maps.Clone(nodes[i].Config)
	}
	trial := &resolver{reporter: &reporter{}}
	trial.numberNodes(lab.Nodes)
	for i := range lab.Nodes {
		n := &lab.Nodes[i]
		if _, err := strconv.ParseUint(n.Config["node.id"], 10, 31); n.Serves() && err != nil {
			return false
		}
		if n.Kind == Broker && n.Cluster != "" {
			trial.checkProxyBroker("", lab, n)
		}
	}
	return len(trial.problems) == 0
}

// numberNodes gives node.id its default: broker.id, or else the node's position in its numbering. A proxy broker has
// the same ID as the engine or Kafka node behind it, so in a cluster with brokerlab brokers each kind of node is
// numbered separately. All other nodes share one numbering.
func (r *resolver) numberNodes(nodes []Node) {
	lab := &Lab{Nodes: nodes}
	numberings := map[string]map[string]string{} // each maps an ID to the name of its node
	for i := range nodes {
		n := &nodes[i]
		if !n.Serves() {
			continue
		}
		numbering := ""
		if n.Cluster != "" && len(lab.With(n, Broker)) > 0 {
			numbering = n.Kind + " " + n.Cluster
		}
		if numberings[numbering] == nil {
			numberings[numbering] = map[string]string{}
		}
		taken := numberings[numbering]
		id := cmp.Or(n.Config["node.id"], n.Config["broker.id"], strconv.Itoa(len(taken)+1))
		if otherNode, used := taken[id]; used {
			r.errorAt("nodes."+n.Name, "node.id %s is already used by %s", id, otherNode)
		}
		taken[id] = n.Name
		n.Config["node.id"] = id
	}
}
