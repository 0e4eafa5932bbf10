package inspect

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/internal/webui"
	"github.com/brokerlab/brokerlab/internal/webui/labview"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// openLab adds a probe for each broker that --node selects, of any cluster of the lab.
func (s *uiSource) openLab() (t webui.Target, _ error) {
	if err := netlab.Privileges(); err != nil {
		return t, fmt.Errorf("--lab: %w", err)
	}
	opened, err := target.OpenLab(s.o.lab)
	if err != nil {
		return t, err
	}
	plan, kafka := opened.Topology(), &kafkaSource{stderr: io.Discard, release: []func() error{opened.Close}}
	s.findSubnets = func() []target.Subnet { return target.SubnetsOfLab(plan.Name) }
	s.release = append(s.release, func() error { kafka.close(); return nil })
	nodes, err := s.selectNodes(plan)
	if err != nil {
		return t, err
	}
	for _, n := range nodes {
		p := &probe{name: n.Name, id: brokerID(n), link: linkToNode(plan.Name, n)}
		if n.Kind == topology.Kafka {
			kafka.addNode(opened, n)
			p.process = kafka.processes[len(kafka.processes)-1]
		}
		s.probes = append(s.probes, p)
	}
	t.Title, t.Section = "Lab "+plan.Name, labview.NewSection(plan.Name)
	if len(nodes) > 0 {
		t.Source = s
	}
	return t, nil
}

// selectNodes leaves out Kafka behind a proxy broker unless --node names it, as connections list does.
func (s *uiSource) selectNodes(plan *topology.Lab) (nodes []*topology.Node, _ error) {
	var names []string
	unknown := slices.Clone(s.o.nodes)
	for i := range plan.Nodes {
		n := &plan.Nodes[i]
		if n.Kind != topology.Broker && n.Kind != topology.Kafka {
			continue
		}
		names = append(names, n.Name)
		id, behind := strconv.Itoa(int(brokerID(n))), n.Kind == topology.Kafka && plan.Behind(n)
		remove(&unknown, n.Name)
		if !behind {
			remove(&unknown, id)
		}
		if slices.Contains(s.o.nodes, n.Name) || !behind && s.o.selects(brokerID(n)) {
			nodes = append(nodes, n)
		} else if len(s.o.nodes) == 0 {
			s.notes = append(s.notes, fmt.Sprintf("%[1]s runs Apache Kafka behind a proxy broker, and is shown only with --node %[1]s.", n.Name))
		}
	}
	if len(unknown) > 0 {
		return nil, cli.Usage(fmt.Sprintf("--node: lab %s has no broker %q (it has %s)", plan.Name, unknown[0], strings.Join(names, ", ")))
	}
	return nodes, nil
}

func brokerID(n *topology.Node) int32 {
	id, _ := strconv.ParseInt(target.ConfiguredID(n), 10, 32) // the lab has validated it
	return int32(id)
}

// linkToNode connects as the other commands do with --lab and --node.
func linkToNode(name string, n *topology.Node) *brokerLink {
	return &brokerLink{locate: func(ctx context.Context, to *cli.BootstrapOptions) (*target.LabConnection, error) {
		flags := &cobra.Command{}
		cli.AddNodes(flags, new([]int32))
		o := labOptions{
			name: name, nodes: nodeFlag{Value: flags.Flags().Lookup("node").Value, names: []string{n.Name}}, queriesKafka: n.Kind == topology.Kafka,
		}
		connection, err := o.connect(ctx, io.Discard, to)
		if err == nil {
			to.Servers, connection.Close = connection.Advertised[n.Name], sync.OnceValue(connection.Close)
		}
		return connection, err
	}}
}
