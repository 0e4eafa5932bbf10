package netlab

import (
	"fmt"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

// nodeKind configures the nodes of one kind, such as "broker" or "kafka", and describes how to run them.
type nodeKind interface {
	// prepare writes the files that the node's program reads. It is called when the lab is built, and again when a
	// restart changes the node's static configs. kernelSocket is the path of the socket on which the lab's owner
	// process serves the kernel's connection counts, or "" if there is no such socket.
	prepare(dir labDir, s *labState, n *topology.Node, kernelSocket string) error
	// command returns the program that the node runs.
	command(dir labDir, s *labState, n *topology.Node) (program, error)
}

// program describes the command that a node runs, and how to detect that it is ready.
type program struct {
	args []string
	env  []string // added to the owner's environment
	dir  string   // the working directory; "" for the node's directory
	// setupCommands, if not nil, returns commands to run in order before each start, in the node's namespace and
	// cgroup. Each must exit with status 0.
	setupCommands func() ([][]string, error)
	// readyMessage is text that the program logs once it is ready. If it is empty, the program is ready as soon as it
	// listens on all its ports.
	readyMessage string
}

// lookupKind returns the node kind with this name. To add a kind, write a file kind_NAME.go and list it here.
func lookupKind(name string) (nodeKind, error) {
	kinds := map[string]nodeKind{
		topology.Broker: brokerKind{},
		topology.Engine: engineKind{},
		topology.Kafka:  kafkaKind{},
		topology.Exec:   execKind{},
	}
	kind, ok := kinds[name]
	if !ok {
		return nil, fmt.Errorf("unknown node kind %q", name)
	}
	return kind, nil
}
