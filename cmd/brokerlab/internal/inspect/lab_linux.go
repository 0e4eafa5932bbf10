package inspect

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// connect opens the lab and points target at one of its clusters.
func (o *labOptions) connect(ctx context.Context, stderr io.Writer, to *cli.BootstrapOptions) (_ *target.LabConnection, err error) {
	if err = netlab.Privileges(); err != nil {
		return nil, fmt.Errorf("--lab: %w", err)
	}
	opened, err := target.OpenLab(o.name)
	if err != nil {
		return nil, err
	}
	plan := opened.Topology()
	brokers, err := o.selectCluster(plan)
	if err != nil {
		return nil, err
	}
	protocol := ""
	if to.Config != "" {
		config, failed := admin.LoadClientConfig(to.Config)
		if failed != nil {
			return nil, failed
		}
		protocol = config.Protocol
	}
	access, err := target.ChooseAccess(plan, brokers, protocol)
	if err != nil {
		return nil, err
	}
	if to.Servers, err = target.RunningServers(ctx, opened, access.Routes); err != nil {
		return nil, err
	}
	credentials := "with " + to.Config
	if to.Config == "" {
		to.Config = opened.Properties(access.Listener, access.User)
		credentials = "as " + access.Principal + " (--command-config gives other credentials)"
	}
	d := &target.LabDialer{Lab: opened, Routes: access.Routes}
	to.More = d.Options
	o.subnets = target.SubnetsOf(plan)
	if brokers[0].Kind == topology.Kafka {
		o.kafkaPIDs = func(ctx context.Context) ([]int, error) { return target.RunningPIDs(ctx, opened, brokers) }
	} else {
		o.noteKafka(stderr, plan)
	}
	advertised := map[string]string{}
	for _, r := range access.Routes {
		advertised[r.Node] = r.Advertised
	}
	return &target.LabConnection{
		Name: plan.Name, Listener: access.Listener, InterBroker: access.Drawbacks&target.TakesSlot == 0,
		Credentials: credentials, Advertised: advertised, Close: opened.Close,
	}, nil
}

// kindToQuery is Kafka for a command that works on it, if --node names a Kafka node or the lab has no brokerlab broker.
func (o *labOptions) kindToQuery(plan *topology.Lab) string {
	named := slices.ContainsFunc(plan.Nodes, func(n topology.Node) bool { return n.Kind == topology.Kafka && slices.Contains(o.nodes.names, n.Name) })
	if o.queriesKafka && (named || !slices.ContainsFunc(plan.Nodes, func(n topology.Node) bool { return n.Kind == topology.Broker })) {
		return topology.Kafka
	}
	return topology.Broker
}

// selectCluster returns the brokers of the cluster that --node names, or of the only one. It adds the IDs of the named
// nodes to --node.
func (o *labOptions) selectCluster(plan *topology.Lab) ([]*topology.Node, error) {
	var all []*topology.Node
	var names []string
	kind := o.kindToQuery(plan)
	for i := range plan.Nodes {
		if n := &plan.Nodes[i]; n.Kind == kind {
			all, names = append(all, n), append(names, n.Name)
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("lab %[1]s has no brokerlab broker, which this command needs: "+
			"for Apache Kafka, see brokerlab connections list --lab %[1]s and brokerlab kernel show --lab %[1]s", plan.Name)
	}
	what := map[string]string{topology.Broker: "brokerlab broker", topology.Kafka: "Kafka node"}[kind]
	var selected []*topology.Node
	for _, name := range o.nodes.names {
		i := slices.Index(names, name)
		if i < 0 {
			return nil, cli.Usage(fmt.Sprintf("--node: lab %s has no %s %q (it has %s)", plan.Name, what, name, strings.Join(names, ", ")))
		}
		selected = append(selected, all[i])
		if err := o.nodes.Value.Set(target.ConfiguredID(all[i])); err != nil {
			return nil, fmt.Errorf("node.id of %s: %w", name, err)
		}
	}
	if selected == nil {
		selected = all
	}
	if i := slices.IndexFunc(selected, func(n *topology.Node) bool { return n.ClusterName() != selected[0].ClusterName() }); i >= 0 {
		return nil, cli.Usage(fmt.Sprintf("%s and %s are in different clusters of lab %s: select the brokers of one with --node NAME",
			selected[0].Name, selected[i].Name, plan.Name))
	}
	return plan.With(selected[0], kind), nil
}

// noteKafka names the nodes of Apache Kafka that clients use directly, which the output leaves out.
func (o *labOptions) noteKafka(stderr io.Writer, plan *topology.Lab) {
	for i := range plan.Nodes {
		if n := &plan.Nodes[i]; n.Kind == topology.Kafka && !plan.Behind(n) && len(o.nodes.names) == 0 && !o.kafkaHandled {
			next := "see brokerlab connections list --lab " + plan.Name
			if o.queriesKafka {
				next = "select it with --node " + n.Name
			}
			fmt.Fprintf(stderr, "brokerlab: %s runs Apache Kafka and is not shown (%s)\n", n.Name, next)
		}
	}
}
