package topology

import (
	"slices"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/internal/step/action"
)

// FileNodeChange holds the settings that change when nodes start again. The nodes keep their data.
type FileNodeChange struct {
	// For kafka: the release to run from now on, such as 4.4.0. Get it with brokerlab kafka fetch.
	Version string `json:"version,omitempty" jsonschema:"oneof_type=string;number"`
	// For broker and kafka: server.properties keys to change. An empty value removes the key.
	Config map[string]Text `json:"config,omitempty"`
	// For one broker or kafka node: its new IP addresses. Its name resolves to them from now on, and packets to the old
	// ones are dropped.
	Addresses Strings `json:"addresses,omitempty"`
}

// resolveNodeChange resolves a step's "with" key, which is at path: the Kafka version, static configs and addresses
// that "restart" or "start" gives the nodes.
func (r *stepResolver) resolveNodeChange(path string, f *FileNodeChange, step *Step) {
	switch {
	case f == nil:
		return
	case !step.Action.traits().Starts:
		r.errorAt(path, "with has no effect without restart or start")
	case f.Version == "" && len(f.Config) == 0 && len(f.Addresses) == 0:
		r.errorAt(path, "with is empty: want version, config or addresses")
	case f.Version != "":
		var err error
		if step.Version, err = kafkahome.ParseVersion(f.Version); err != nil {
			r.errorAt(path+".version", "%v", err)
		}
	}
	for _, name := range step.Names {
		if n := r.lab.NodeNamed(name); n != nil && !n.Serves() {
			r.errorAt(path, "with is for nodes of kind broker or kafka, and %s is of kind %s", name, n.Kind)
		}
		for _, key := range keysInFileOrder(r.resolver, path+".config", f.Config) {
			step.Configs = append(step.Configs, ConfigChange{
				r.position(path + ".config." + key), name, key, string(f.Config[key]),
			})
		}
	}
	if len(f.Addresses) > 0 && step.Action.traits().Starts {
		r.resolveMove(path+".addresses", f.Addresses, step)
	}
}

// refusePaused reports a step whose action needs a response from a paused node.
func (r *stepResolver) refusePaused(path string, step *Step) {
	scope := step.Action.traits().Administers
	for _, name := range r.lab.nodeNames(func(n *Node) bool { return r.paused[n.Name] && n.Kind != Exec }) {
		isTarget := scope == action.NamedBrokers && slices.Contains(step.Names, name)
		if isTarget || scope == action.AllBrokers {
			r.errorAt(path, "%s needs a response from node %s, which is paused in this step: resume it first",
				step.Action, name)
		}
	}
}
