//go:build linux

package lab

import (
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// minCollapsedSubnets is the smallest series of numbered subnets that is drawn as a single box.
const minCollapsedSubnets = 5

// graphFormat is the value of lab graph's --format.
type graphFormat string

const (
	graphMermaid graphFormat = "mermaid"
	graphDOT     graphFormat = "dot"
)

// String returns the format's name. Together with Set and Type, it implements pflag.Value.
func (f *graphFormat) String() string { return string(*f) }

// Set parses the flag's value, which must be "mermaid" or "dot".
func (f *graphFormat) Set(s string) error {
	switch graphFormat(s) {
	case graphMermaid, graphDOT:
		*f = graphFormat(s)
		return nil
	}
	return fmt.Errorf("invalid format %q: want mermaid or dot", s)
}

// Type returns the placeholder for the value in --help.
func (*graphFormat) Type() string { return "mermaid|dot" }

type labGraphOptions struct {
	format graphFormat
	wide   bool
}

func newLabGraph(env cli.Env) *cobra.Command {
	o := labGraphOptions{format: graphMermaid}
	c := &cobra.Command{
		Use:   "graph FILE|NAME",
		Short: "Draw a lab as a Mermaid or Graphviz diagram",
		Long: `Print a diagram of a lab in Mermaid, which many Markdown viewers render, or in Graphviz's dot language. With a lab file,
the lab need not be up and root is not needed.

For a picture, install Graphviz (Debian: apt install graphviz) and give the dot output to its dot command, as in the
last example. A browser opens the SVG file; -Tpng writes a PNG instead. brokerlab ui shows a running lab.`,
		Example: `  brokerlab lab init --example quickstart
  brokerlab lab graph quickstart.yaml
  brokerlab lab graph quickstart.yaml --format dot | dot -Tsvg -o quickstart.svg`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			lab, err := loadTopology(args[0])
			if err != nil {
				return err
			}
			_, err = io.WriteString(env.Stdout, newDrawing(lab, o.wide).render(o.format))
			return err
		},
	}
	c.Flags().Var(&o.format, "format", "the output format")
	c.Flags().BoolVar(&o.wide, "wide", false, "draw each subnet of a count separately")
	return c
}

// loadTopology returns the topology of a lab file, or of the running lab that arg names.
func loadTopology(arg string) (*topology.Lab, error) {
	if !target.IsFile(arg) {
		lab, err := target.OpenLab(arg)
		if err != nil {
			return nil, err
		}
		return lab.Topology(), nil
	}
	lab, err := topology.Load(arg)
	if err != nil {
		return nil, cli.NotRun(fmt.Errorf("lab file cannot be used:\n%w", err))
	}
	return lab, nil
}

// drawing is the graph of a lab: boxes for its nodes and subnets, each connected to the router.
type drawing struct {
	title          string
	subnets, nodes []box
	ports          []exposedPort
	engineEdges    []engineEdge
}

// engineEdge connects a proxy broker to its engine node. Both fields are indexes into drawing.nodes.
type engineEdge struct{ broker, engine int }

// box holds the lines of the label of a subnet or node.
type box []string

// exposedPort is a port of the host that is forwarded to a node. Its node field is an index into drawing.nodes.
type exposedPort struct {
	number uint16
	node   int
}

// newDrawing builds the graph of a lab. Unless wide is set, a long series of numbered subnets shares one box.
func newDrawing(lab *topology.Lab, wide bool) drawing {
	d := drawing{title: lab.Name}
	for i := range lab.Nodes {
		n := &lab.Nodes[i]
		label := box{n.Name + " (" + n.Kind + ")"}
		for _, a := range n.Addresses {
			label = append(label, a.String())
		}
		for _, l := range n.Listeners {
			text := l.Name + " " + net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))
			if l.Name != l.Protocol {
				text += " " + l.Protocol
			}
			label = append(label, text)
		}
		for _, e := range n.Expose {
			d.ports = append(d.ports, exposedPort{e.Port, i})
		}
		d.nodes = append(d.nodes, label)
		d.engineEdges = append(d.engineEdges, findEngineEdges(lab, i)...)
	}
	for remaining := lab.Subnets; len(remaining) > 0; {
		count := 1
		if !wide {
			count = seriesLength(remaining)
		}
		d.subnets = append(d.subnets, subnetBox(remaining[:count]))
		remaining = remaining[count:]
	}
	return d
}

// subnetBox is the label of one subnet, or of all subnets of a count.
func subnetBox(all []topology.Subnet) box {
	first, last := &all[0], &all[len(all)-1]
	b := box{first.Name}
	if len(all) > 1 {
		b = box{fmt.Sprintf("%s … %s", first.Name, last.Name), fmt.Sprintf("%d subnets", len(all))}
	}
	for k, p := range first.Prefixes {
		text := p.String()
		if len(all) > 1 {
			text += " … " + last.Prefixes[k].String()
		}
		b = append(b, text)
	}
	if first.Link != nil {
		b = append(b, first.Link.String())
	}
	return b
}

// findEngineEdges returns the edges from node i, if it is a proxy broker, to its engine: the engine node of its
// cluster, or the Apache Kafka node with the same node.id.
func findEngineEdges(lab *topology.Lab, i int) []engineEdge {
	proxy := &lab.Nodes[i]
	if proxy.Kind != topology.Broker {
		return nil
	}
	var edges []engineEdge
	for k := range lab.Nodes {
		candidate := &lab.Nodes[k]
		isKafkaWithSameID := candidate.Kind == topology.Kafka && candidate.Config["node.id"] == proxy.Config["node.id"]
		if candidate.ClusterName() == proxy.ClusterName() && (candidate.Kind == topology.Engine || isKafkaWithSameID) {
			edges = append(edges, engineEdge{i, k})
		}
	}
	return edges
}

// seriesLength returns how many of the first subnets form a series name-1, name-2 and so on with equally many prefixes.
// Such a series is drawn as one box. If the series is shorter than [minCollapsedSubnets], the result is 1.
func seriesLength(subnets []topology.Subnet) int {
	stem, ok := strings.CutSuffix(subnets[0].Name, "-1")
	n := 1
	for ok && n < len(subnets) {
		next := &subnets[n]
		if next.Name != stem+"-"+strconv.Itoa(n+1) || len(next.Prefixes) != len(subnets[0].Prefixes) {
			break
		}
		n++
	}
	if n < minCollapsedSubnets {
		return 1
	}
	return n
}

// render returns the drawing in the format f. The labels need no escaping, because names, addresses and listeners
// contain no special characters.
func (d drawing) render(f graphFormat) string {
	if f == graphDOT {
		return d.dot()
	}
	return d.mermaid()
}

func (d drawing) mermaid() string {
	var b strings.Builder
	fmt.Fprintf(&b, "---\ntitle: lab %s\n---\ngraph LR\n  router((router))\n", d.title)
	for i, n := range d.nodes {
		fmt.Fprintf(&b, "  router --- n%d[\"%s\"]\n", i+1, strings.Join(n, "<br>"))
	}
	for i, s := range d.subnets {
		fmt.Fprintf(&b, "  s%d([\"%s\"]) --- router\n", i+1, strings.Join(s, "<br>"))
	}
	for _, f := range d.engineEdges {
		fmt.Fprintf(&b, "  n%d -. engine .-> n%d\n", f.broker+1, f.engine+1)
	}
	for _, p := range d.ports {
		fmt.Fprintf(&b, "  host[/\"127.0.0.1 of this machine\"/] -- \"%d\" --> n%d\n", p.number, p.node+1)
	}
	return b.String()
}

func (d drawing) dot() string {
	var b strings.Builder
	fmt.Fprintf(&b, "graph \"%s\" {\n  label=\"lab %s\"; rankdir=LR; node [shape=box];\n  router [shape=circle];\n", d.title, d.title)
	for i, s := range d.subnets {
		fmt.Fprintf(&b, "  s%d [shape=ellipse, label=\"%s\"];\n  s%d -- router;\n", i+1, strings.Join(s, `\n`), i+1)
	}
	for i, n := range d.nodes {
		fmt.Fprintf(&b, "  n%d [label=\"%s\"];\n  router -- n%d;\n", i+1, strings.Join(n, `\n`), i+1)
	}
	for _, f := range d.engineEdges {
		fmt.Fprintf(&b, "  n%d -- n%d [label=\"engine\", style=dashed, dir=forward];\n", f.broker+1, f.engine+1)
	}
	if len(d.ports) > 0 {
		b.WriteString("  host [shape=parallelogram, label=\"127.0.0.1 of this machine\"];\n")
	}
	for _, p := range d.ports {
		fmt.Fprintf(&b, "  host -- n%d [label=\"%d\", dir=forward];\n", p.node+1, p.number)
	}
	b.WriteString("}\n")
	return b.String()
}
