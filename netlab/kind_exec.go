package netlab

import (
	"maps"
	"slices"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

// execKind runs the command that the lab file gives for the node.
type execKind struct{}

func (execKind) prepare(labDir, *labState, *topology.Node, string) error { return nil }

// command returns the lab file's command, with variables that name the directories of the lab and the node.
func (execKind) command(dir labDir, _ *labState, n *topology.Node) (program, error) {
	env := []string{"BROKERLAB_LAB_DIR=" + string(dir), "BROKERLAB_NODE_DIR=" + dir.path("nodes", n.Name)}
	return program{args: n.Cmd, env: append(env, nodeEnv(n)...), dir: n.Dir}, nil
}

// nodeEnv returns the environment variables that the lab file sets for a node, as KEY=VALUE, sorted by key.
func nodeEnv(n *topology.Node) []string {
	var env []string
	for _, key := range slices.Sorted(maps.Keys(n.Env)) {
		env = append(env, key+"="+n.Env[key])
	}
	return env
}
