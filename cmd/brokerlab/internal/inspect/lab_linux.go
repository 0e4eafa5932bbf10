package inspect

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// labDialTimeout bounds a connect and its TLS handshake. kgo applies its own timeout only to its default dialer.
const labDialTimeout = 10 * time.Second

// connect opens the lab and points target at one of its clusters.
func (o *labOptions) connect(ctx context.Context, stderr io.Writer, to *cli.BootstrapOptions) (_ *labConnection, err error) {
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
	access, err := chooseAccess(plan, brokers, protocol)
	if err != nil {
		return nil, err
	}
	if to.Servers, err = runningServers(ctx, opened, access.routes); err != nil {
		return nil, err
	}
	credentials := "with " + to.Config
	if to.Config == "" {
		to.Config = opened.Properties(access.listener, access.user)
		credentials = "as " + access.principal + " (--command-config gives other credentials)"
	}
	d := &labDialer{lab: opened, routes: access.routes}
	to.More = d.options
	o.subnets = subnetsOf(plan)
	if brokers[0].Kind == topology.Kafka {
		o.kafkaPIDs = func(ctx context.Context) ([]int, error) { return runningPIDs(ctx, opened, brokers) }
	} else {
		o.noteKafka(stderr, plan)
	}
	advertised := map[string]string{}
	for _, r := range access.routes {
		advertised[r.node] = r.advertised
	}
	return &labConnection{
		name: plan.Name, listener: access.listener, interBroker: access.drawbacks&takesSlot == 0,
		credentials: credentials, advertised: advertised, close: opened.Close,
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
		if err := o.nodes.Value.Set(configuredID(all[i])); err != nil {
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

// runningServers returns the advertised addresses of the brokers that run, as a list of bootstrap servers.
func runningServers(ctx context.Context, opened *netlab.Lab, routes []labRoute) (string, error) {
	status, err := target.Inspect(ctx, opened)
	if err != nil {
		return "", err
	}
	var servers, down []string
	for _, r := range routes {
		i := slices.IndexFunc(status.Nodes, func(n netlab.NodeStatus) bool { return n.Name == r.node })
		if status.State == netlab.LabUp && i >= 0 && status.Nodes[i].State != netlab.StateRunning {
			down = append(down, r.node+": "+status.Nodes[i].State)
		} else {
			servers = append(servers, r.advertised)
		}
	}
	if len(servers) == 0 {
		return "", fmt.Errorf("no broker of that cluster of lab %s is running (%s)", opened.Name(), strings.Join(down, ", "))
	}
	return strings.Join(servers, ","), nil
}

func runningPIDs(ctx context.Context, opened *netlab.Lab, nodes []*topology.Node) ([]int, error) {
	status, err := target.Inspect(ctx, opened)
	if err != nil {
		return nil, err
	}
	var pids []int
	for i := range status.Nodes {
		if s := &status.Nodes[i]; s.State == netlab.StateRunning && slices.ContainsFunc(nodes, func(n *topology.Node) bool { return n.Name == s.Name }) {
			pids = append(pids, s.PID)
		}
	}
	return pids, nil
}

// labDialer connects to each broker from inside that broker's network namespace. So a cut does not stop it, and it uses up no
// client's per-IP limit. Safe for concurrent use.
type labDialer struct {
	lab    *netlab.Lab
	routes []labRoute
}

func (d *labDialer) options(config *admin.ClientConfig) []kgo.Opt {
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		return d.dial(ctx, address, config.Security.TLS)
	}
	return []kgo.Opt{kgo.DialTLSConfig(nil), kgo.Dialer(dial)} // kgo takes only one of the two
}

func (d *labDialer) dial(ctx context.Context, address string, config *tls.Config) (conn net.Conn, err error) {
	i := slices.IndexFunc(d.routes, func(r labRoute) bool { return strings.EqualFold(r.advertised, address) })
	if i < 0 {
		return nil, fmt.Errorf("no broker in the file of lab %s advertises %s", d.lab.Name(), address)
	}
	node, err := d.lab.Node(d.routes[i].node)
	if err != nil {
		return nil, err
	}
	ns, err := node.Netns()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, labDialTimeout)
	defer cancel()
	err = ns.Do(func() (err error) { // with one literal address the socket is created on the calling thread
		conn, err = new(net.Dialer).DialContext(ctx, "tcp", d.routes[i].bound.String())
		return err
	})
	if err != nil || config == nil {
		return conn, err
	}
	config = config.Clone()
	config.ServerName = cmp.Or(config.ServerName, node.Name) // the lab's certificates have no other advertised name
	secure := tls.Client(conn, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("TLS handshake with %s: %w", node.Name, err), conn.Close())
	}
	return secure, nil
}

// configuredID is a broker's ID as its config has it.
func configuredID(n *topology.Node) string {
	return cmp.Or(n.Config["node.id"], n.Config["broker.id"], "1")
}
