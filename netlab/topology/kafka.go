package topology

import (
	"cmp"
	"path/filepath"
	"regexp"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
)

// kafkaOnlyKeys returns the keys that only a node of kind kafka accepts, and whether n sets each of them.
func kafkaOnlyKeys(n FileNode) map[string]bool {
	return map[string]bool{"version": n.Version != "", "home": n.Home != "", "release": n.Release != ""}
}

// resolveKafkaNode resolves a node of kind kafka.
func (r *resolver) resolveKafkaNode(path string, fileNode FileNode, node *Node) {
	r.refuseKeys(path, Kafka, map[string]bool{"cmd": len(fileNode.Cmd) > 0, "ports": len(fileNode.Ports) > 0})
	r.resolveServerKeys(path, fileNode, node)
	var err error
	if node.Version, err = kafkahome.ParseVersion(cmp.Or(fileNode.Version, kafkahome.Default)); err != nil {
		r.errorAt(path+".version", "%v", err)
	}
	if fileNode.Home != "" {
		r.resolveKafkaHome(path, fileNode, node)
	}
	node.Release = fileNode.Release
	if fileNode.Release != "" && !regexp.MustCompile(`^\d{1,4}\.\d{1,4}(-IV\d{1,4})?$`).MatchString(fileNode.Release) {
		r.errorAt(path+".release", "invalid metadata.version %.100q (examples: 4.3, 4.4-IV1)", fileNode.Release)
	}
}

// resolveLogs resolves a node's "logs" key, and checks that the node can write each log.
func (r *resolver) resolveLogs(path string, fileNode FileNode, node *Node) {
	node.Logs = fileNode.Logs
	for _, log := range fileNode.Logs {
		switch {
		case log != "authorizer" && log != "request":
			r.errorAt(path, "unknown log %.100q%s", log, suggest(log, []string{"authorizer", "request"}))
		case log == "request" && node.Kind != Kafka:
			r.errorAt(path, "a brokerlab broker writes no request log: use a node with kind: kafka")
		case log == "authorizer" && node.Config["authorizer.class.name"] == "":
			r.errorAt(path, "only an authorizer logs decisions. For one that allows everything until there are ACLs, add to config:\n"+
				"    authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer\n    allow.everyone.if.no.acl.found: true")
		}
	}
}

// resolveKafkaHome sets the node's Home and Version from the directory that the "home" key names.
func (r *resolver) resolveKafkaHome(path string, fileNode FileNode, node *Node) {
	if fileNode.Version != "" {
		r.errorAt(path+".home", "home and version are both set: keep one of them")
	}
	dir := fileNode.Home
	if !filepath.IsAbs(dir) {
		dir = filepath.Join(r.dir, dir)
	}
	h, err := kafkahome.At(dir)
	if err != nil {
		r.errorAt(path+".home", "%v", err)
		return
	}
	node.Home, node.Version = h.Folder, h.Version
}

// checkMetadataVersions checks that the Kafka nodes of each cluster will be formatted with the same metadata.version.
// They need the same value for the "release" key or, if that is not set, the same Kafka version.
func (r *resolver) checkMetadataVersions(nodes []Node) {
	firstByCluster := map[string]*Node{}
	for i := range nodes {
		n := &nodes[i]
		if n.Cluster == "" || n.Kind != Kafka {
			continue
		}
		first := firstByCluster[n.Cluster]
		if first == nil {
			firstByCluster[n.Cluster] = n
			continue
		}
		path := "nodes." + n.Name
		switch {
		case first.Release != n.Release:
			r.errorAt(
				path+".release",
				"release is %q, but %s in the same cluster has %q: all nodes of a cluster need the same release",
				n.Release, first.Name, first.Release,
			)
		case first.Release == "" && first.Version != n.Version:
			r.errorAt(path+".version",
				"version is %s, but %s in the same cluster has %s: set release to a metadata.version that all nodes support", n.Version, first.Name, first.Version)
		}
	}
}
