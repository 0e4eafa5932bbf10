package inspect

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// kafkaOfLab returns the Kafka nodes that --lab and --node select, or nil. It removes them from --node.
func (o *connectionsOptions) kafkaOfLab(env cli.Env) (*kafkaSource, error) {
	if err := netlab.Privileges(); err != nil {
		return nil, fmt.Errorf("--lab: %w", err)
	}
	opened, err := target.OpenLab(o.lab.name)
	if err != nil {
		return nil, err
	}
	nodes, mixed, err := o.selectKafkaNodes(env, opened.Topology())
	if err != nil || len(nodes) == 0 {
		_ = opened.Close() // nothing was entered
		return nil, err
	}
	k := &kafkaSource{stderr: env.Stderr, agent: true, lab: true, mixed: mixed, release: []func() error{opened.Close}}
	for _, n := range nodes {
		k.addNode(opened, n)
		o.lab.kafkaListeners = append(o.lab.kafkaListeners, netlab.KafkaListenerNames(n)...)
	}
	o.lab.subnets = target.SubnetsOf(opened.Topology())
	return k, nil
}

// selectKafkaNodes returns the Kafka nodes to list, and whether brokerlab brokers are listed too. A node behind a proxy broker has
// that broker's ID and its pooled connections, so only its name selects it.
func (o *connectionsOptions) selectKafkaNodes(env cli.Env, plan *topology.Lab) (nodes []*topology.Node, mixed bool, _ error) {
	names := &o.lab.nodes.names
	all := len(*names)+len(o.nodes) == 0
	hasBrokers := slices.ContainsFunc(plan.Nodes, func(n topology.Node) bool { return n.Kind == topology.Broker })
	if all && hasBrokers && o.closed {
		return nil, false, nil // only the brokers have a history
	}
	o.lab.kafkaHandled = true
	var kafkas []string
	for i := range plan.Nodes {
		n := &plan.Nodes[i]
		if n.Kind != topology.Kafka {
			continue
		}
		kafkas = append(kafkas, fmt.Sprintf("%s (ID %d)", n.Name, nodeID(n)))
		named := remove(names, n.Name)
		if byID := !plan.Behind(n) && (remove(&o.nodes, nodeID(n)) || all); named || byID {
			nodes = append(nodes, n)
		} else if all {
			fmt.Fprintf(env.Stderr, "brokerlab: %[1]s runs Apache Kafka behind a proxy broker, and is listed only with --node %[1]s\n", n.Name)
		}
	}
	others := len(*names)+len(o.nodes) > 0
	switch {
	case others && !hasBrokers && len(kafkas) > 0:
		return nil, false, cli.Usage(fmt.Sprintf("--node: lab %s has no such Kafka node: it has %s", plan.Name, strings.Join(kafkas, ", ")))
	case others && o.closed && len(nodes) > 0:
		return nil, false, cli.Usage("--closed: Apache Kafka keeps no history of connections: select only brokerlab brokers with --node")
	}
	return nodes, hasBrokers && (all || others), nil
}

// remove deletes every occurrence of a value, and reports whether there was one.
func remove[T comparable](all *[]T, value T) bool {
	before := len(*all)
	*all = slices.DeleteFunc(*all, func(v T) bool { return v == value })
	return len(*all) < before
}

func nodeID(n *topology.Node) int32 {
	id, err := strconv.ParseInt(n.Config["node.id"], 10, 32)
	if err != nil {
		return kafkalist.UnknownNode
	}
	return int32(id)
}

// addNode adds a node whose process is looked up when it is listed.
func (k *kafkaSource) addNode(opened *netlab.Lab, n *topology.Node) {
	options := kafkalist.Options{Attach: true}
	if node, err := opened.Node(n.Name); err == nil {
		if counts, err := target.WatchNode(opened, node); err == nil { // without the lab's owner, connect times stay unknown
			options.Accounting, k.release = counts, append(k.release, counts.Close)
		}
	}
	open := func(ctx context.Context) (*kafkalist.Lister, error) {
		status, err := target.Inspect(ctx, opened)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(status.Nodes, func(s netlab.NodeStatus) bool { return s.Name == n.Name })
		switch {
		case i < 0:
			return nil, fmt.Errorf("lab %s does not have the node any more", opened.Name())
		case status.Nodes[i].State != netlab.StateRunning:
			return nil, fmt.Errorf("the node is not running (%s)", status.Nodes[i].State)
		}
		return openLister(ctx, k.stderr, status.Nodes[i].PID, options)
	}
	k.processes = append(k.processes, &kafkaProcess{name: n.Name, id: nodeID(n), open: open})
}
