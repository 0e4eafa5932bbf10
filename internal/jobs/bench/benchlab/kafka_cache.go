//go:build linux

package benchlab

import (
	"context"
	"fmt"
	"slices"

	"github.com/prometheus/procfs"

	"github.com/brokerlab/brokerlab/internal/base/proc"
	"github.com/brokerlab/brokerlab/internal/base/sockdiag"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/bench/connbench"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/netlab"
)

// DropKafkaCache restarts those brokers of the routes that have started from Java's ahead-of-time cache, because their
// memory and first responses are not those of a real broker. It refuses to disconnect clients. If it has restarted a
// broker, status and routes are out of date.
func DropKafkaCache(
	ctx context.Context, lab *netlab.Lab, status *netlab.Status, routes []Route, progress func(string),
) error {
	for i := range status.Nodes {
		n := &status.Nodes[i]
		isMeasured := slices.ContainsFunc(routes, func(r Route) bool { return r.PID == n.PID })
		if !n.AOTCache || !isMeasured {
			continue
		}
		node, err := lab.Node(n.Name)
		if err != nil {
			return err
		}
		clients, err := countClients(n)
		switch {
		case err != nil:
			return err
		case clients > 0:
			return ChoiceError(fmt.Sprintf("node %s has started from Java's cache, which would distort the result, and a "+
				"restart would close %s: stop those clients, or run brokerlab lab restart %s %[1]s",
				n.Name, textfmt.Plural(clients, "connection"), status.Name))
		}
		progress("restarting " + n.Name + " without Java's cache, which would distort the result")
		if err := node.Restart(ctx); err != nil {
			return err
		}
	}
	return nil
}

// RefuseKafkaCache returns an error if a target that was named by its address is a lab's Kafka with that cache.
func RefuseKafkaCache(targets []connbench.Target) error {
	for i := range targets {
		// A process that cannot be read is not measured either.
		command, _ := proc.Read(proc.PID(targets[i].PID), "command line", procfs.Proc.CmdLine)
		if kafkahome.UsesAOTCache(command) {
			return ChoiceError(fmt.Sprintf("%s is a lab's Kafka that has started from Java's cache, which would distort "+
				"the result: run brokerlab lab restart LAB NODE first, or use --lab", targets[i].Name))
		}
	}
	return nil
}

// countClients counts the connections of a node's listeners, without those that the lab adds for its brokers.
func countClients(node *netlab.NodeStatus) (count int, _ error) {
	sockets, err := target.DumpSockets(node.Netns, sockdiag.Established)
	for i := range sockets {
		if slices.Contains(node.Ports, sockets[i].Local.Port()) {
			count++
		}
	}
	return count, err
}
