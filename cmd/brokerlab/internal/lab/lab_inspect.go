//go:build linux

package lab

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// maxSubnetsShown is the number of subnets that lab inspect lists without --wide. The others are only counted.
const maxSubnetsShown = 20

type labInspectOptions struct {
	all    bool
	wide   bool
	format cli.Format
}

func newLabInspect(env cli.Env) *cobra.Command {
	var o labInspectOptions
	c := &cobra.Command{
		Use:   "inspect FILE|NAME",
		Short: "Show a lab's nodes, listeners and subnets",
		Long: `Show a lab's nodes and their state, its listeners, subnets and links, and where its files are. The output ends with
commands that produce and consume, to paste into a root shell. Clients of an exposed port all have the router's address.`,
		Example: runningLab + "  sudo brokerlab lab inspect one-broker\n  sudo brokerlab lab inspect --all --format json",
		Args:    oneLabOrAll(&o.all),
		RunE:    func(c *cobra.Command, args []string) error { return labInspect(c.Context(), env, args, o) },
	}
	c.Flags().BoolVar(&o.all, "all", false, "show all labs on this machine")
	c.Flags().BoolVar(&o.wide, "wide", false, "show all subnets, all properties files, and commands for every listener")
	cli.AddFormat(c, &o.format)
	return c
}

func labInspect(ctx context.Context, env cli.Env, args []string, o labInspectOptions) error {
	if err := netlab.Privileges(); err != nil {
		return err
	}
	if !o.all {
		lab, err := target.OpenLab(args[0])
		if err != nil {
			return err
		}
		st, err := target.Inspect(ctx, lab)
		if err != nil {
			return err
		}
		if o.format == cli.FormatJSON {
			return cli.PrintJSON(env.Stdout, st)
		}
		return printStatus(env.Stdout, st, o.wide)
	}
	all, err := inspectAll(ctx)
	if err != nil {
		return err
	}
	if o.format == cli.FormatJSON {
		return cli.PrintJSON(env.Stdout, all)
	}
	return printLabs(env.Stdout, all)
}

func printStatus(w io.Writer, st *netlab.Status, wide bool) error {
	var b strings.Builder
	fmt.Fprintf(&b, "Lab %s: %s", st.Name, st.State)
	if st.OwnerPID != 0 {
		fmt.Fprintf(&b, " since %s, owner %d", st.Since.Format(time.DateTime), st.OwnerPID)
	}
	fmt.Fprintf(&b, "\nFiles are below %s\n", st.Folder)
	if st.State == netlab.LabOwnerless {
		b.WriteString("The owner process has ended: exposed ports, links and kernel counts do not work. Run lab up or lab down.\n")
	}
	if st.Error != "" {
		fmt.Fprintf(&b, "Error: %s\n", st.Error)
	}
	if st.Kernel != "" {
		fmt.Fprintf(&b, "Connections are counted by: %s\n", cmp.Or(accountingDescriptions()[st.Kernel], st.Kernel))
	}
	for _, s := range st.Skipped {
		fmt.Fprintf(&b, "Without %s %s: %s\n", s.Name, s.What, s.Why)
	}
	for _, c := range st.Cuts {
		fmt.Fprintf(&b, "Partitioned: %s and %s (undo with brokerlab lab heal)\n", c.A, c.B)
	}
	printNodes(&b, st)
	printClusters(&b, st)
	printListeners(&b, st, wide)
	printSubnets(&b, st, wide)
	printClientExamples(&b, st, wide)
	_, err := io.WriteString(w, b.String())
	return err
}

func printNodes(b *strings.Builder, st *netlab.Status) {
	rows := [][]string{{"NODE", "KIND", "STATE", "PID", "ADDRESSES", "LOG"}}
	for i := range st.Nodes {
		n := &st.Nodes[i]
		state, pid := n.State, "-"
		if n.Reason != "" {
			state += " (" + n.Reason + ")"
		}
		if n.PID != 0 {
			pid = strconv.Itoa(n.PID)
		}
		rows = append(rows, []string{n.Name, strings.TrimSpace(n.Kind + " " + n.Version), state, pid, textfmt.Join(n.Addresses), strings.TrimPrefix(n.Log, st.Folder+"/")})
	}
	writeSection(b, rows)
}

// printClusters prints, for each cluster with an engine, the proxy brokers and the engine nodes behind them.
func printClusters(b *strings.Builder, st *netlab.Status) {
	nodeNamesOfKinds := func(cluster string, kinds ...string) (names []string) {
		for i := range st.Nodes {
			if n := &st.Nodes[i]; n.Cluster == cluster && slices.Contains(kinds, n.Kind) {
				names = append(names, n.Name)
			}
		}
		return names
	}
	var printed []string
	for i := range st.Nodes {
		cluster := st.Nodes[i].Cluster
		proxies := nodeNamesOfKinds(cluster, topology.Broker)
		engineNodes := nodeNamesOfKinds(cluster, topology.Engine, topology.Kafka)
		if len(proxies) == 0 || len(engineNodes) == 0 || slices.Contains(printed, cluster) {
			continue
		}
		printed = append(printed, cluster)
		fmt.Fprintf(b, "\nCluster %s: %s, in front of %s\n", cluster, strings.Join(proxies, ", "), strings.Join(engineNodes, ", "))
	}
}

func printListeners(b *strings.Builder, st *netlab.Status, wide bool) {
	rows := [][]string{{"LISTENER", "NODE", "PROTOCOL", "ADVERTISED", "CLIENT PROPERTIES, BELOW properties/"}}
	exposed := false
	for i := range st.Nodes {
		n := &st.Nodes[i]
		exposed = exposed || len(n.Exposed) > 0
		for _, l := range n.Listeners {
			row := []string{l.Name, n.Name, l.Protocol, l.Advertised}
			for _, files := range clientFiles(l, st.Folder, wide) {
				rows = append(rows, append(row, files))
				row = make([]string, len(row))
			}
		}
		for _, p := range n.Exposed {
			if len(n.Listeners) == 0 {
				rows = append(rows, []string{"-", n.Name, "-", fmt.Sprintf("127.0.0.1:%d", p), "-"})
			}
		}
	}
	writeSection(b, rows)
	if exposed {
		fmt.Fprintf(b, "Clients of exposed ports (127.0.0.1) have the router's address: %s.\n", st.Router[0])
	}
}

// clientFiles returns the client properties files of a listener, relative to the lab's properties directory. Unless the
// wide parameter is set, several files are shortened to the first and the number of the others, such as
// "alice.properties +2".
func clientFiles(l netlab.ListenerStatus, labDir string, wide bool) []string {
	files := slices.Clone(l.Properties)
	for i, f := range files {
		files[i] = strings.TrimPrefix(f, labDir+"/properties/")
	}
	if len(files) > 1 && !wide {
		return []string{fmt.Sprintf("%s +%d", files[0], len(files)-1)}
	}
	return files
}

func printSubnets(b *strings.Builder, st *netlab.Status, wide bool) {
	rows := [][]string{{"SUBNET", "PREFIXES"}}
	shown := st.Subnets
	if len(shown) > maxSubnetsShown && !wide {
		shown = shown[:maxSubnetsShown]
	}
	links := map[string]string{}
	for i := range st.Links {
		links[st.Links[i].Subnet] = st.Links[i].String()
	}
	if len(links) > 0 {
		rows[0] = append(rows[0], "LINK")
	}
	for i := range shown {
		row := []string{shown[i].Name, textfmt.Join(shown[i].Prefixes), cmp.Or(links[shown[i].Name], "-")}
		rows = append(rows, row[:len(rows[0])])
	}
	writeSection(b, rows)
	if more := len(st.Subnets) - len(shown); more > 0 {
		fmt.Fprintf(b, "and %d more (--wide shows them)\n", more)
	}
}

// writeSection writes an empty line and a table. It writes nothing if the table has only a heading.
func writeSection(b *strings.Builder, rows [][]string) {
	if len(rows) > 1 {
		b.WriteString("\n")
		textfmt.Columns(b, rows, 0)
	}
}
