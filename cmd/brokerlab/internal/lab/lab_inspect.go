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
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/internal/textfmt"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// someSubnets is how many subnets the table shows before it only counts them.
const someSubnets = 20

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
		Args:    oneOrAll(&o.all),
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
	return printAll(env.Stdout, all)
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
		fmt.Fprintf(&b, "Connections are counted by: %s\n", cmp.Or(countedBy()[st.Kernel], st.Kernel))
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
	printPastes(&b, st, wide)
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
		rows = append(rows, []string{n.Name, strings.TrimSpace(n.Kind + " " + n.Version), state, pid, textfmt.Joined(n.Addresses), strings.TrimPrefix(n.Log, st.Folder+"/")})
	}
	section(b, rows)
}

// printClusters tells which brokers are faces of what.
func printClusters(b *strings.Builder, st *netlab.Status) {
	names := func(cluster string, kinds ...string) (all []string) {
		for i := range st.Nodes {
			if n := &st.Nodes[i]; n.Cluster == cluster && slices.Contains(kinds, n.Kind) {
				all = append(all, n.Name)
			}
		}
		return all
	}
	var told []string
	for i := range st.Nodes {
		c := st.Nodes[i].Cluster
		faces, engine := names(c, topology.Broker), names(c, topology.Engine, topology.Kafka)
		if len(faces) == 0 || len(engine) == 0 || slices.Contains(told, c) {
			continue
		}
		told = append(told, c)
		fmt.Fprintf(b, "\nCluster %s: %s, in front of %s\n", c, strings.Join(faces, ", "), strings.Join(engine, ", "))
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
	section(b, rows)
	if exposed {
		fmt.Fprintf(b, "Clients of exposed ports (127.0.0.1) have the router's address: %s.\n", st.Router[0])
	}
}

// clientFiles are the properties files for a listener, below the lab's folder for them, a row each: all, or the first and how many more.
func clientFiles(l netlab.ListenerStatus, folder string, wide bool) []string {
	files := slices.Clone(l.Properties)
	for i, f := range files {
		files[i] = strings.TrimPrefix(f, folder+"/properties/")
	}
	if len(files) > 1 && !wide {
		return []string{fmt.Sprintf("%s +%d", files[0], len(files)-1)}
	}
	return files
}

func printSubnets(b *strings.Builder, st *netlab.Status, wide bool) {
	rows := [][]string{{"SUBNET", "PREFIXES"}}
	shown := st.Subnets
	if len(shown) > someSubnets && !wide {
		shown = shown[:someSubnets]
	}
	links := map[string]string{}
	for i := range st.Links {
		links[st.Links[i].Subnet] = st.Links[i].String()
	}
	if len(links) > 0 {
		rows[0] = append(rows[0], "LINK")
	}
	for i := range shown {
		row := []string{shown[i].Name, textfmt.Joined(shown[i].Prefixes), cmp.Or(links[shown[i].Name], "-")}
		rows = append(rows, row[:len(rows[0])])
	}
	section(b, rows)
	if more := len(st.Subnets) - len(shown); more > 0 {
		fmt.Fprintf(b, "and %d more (--wide shows them)\n", more)
	}
}

// section writes a table after an empty line, unless it has only a heading.
func section(b *strings.Builder, rows [][]string) {
	if len(rows) > 1 {
		b.WriteString("\n")
		textfmt.Columns(b, rows, 0)
	}
}
