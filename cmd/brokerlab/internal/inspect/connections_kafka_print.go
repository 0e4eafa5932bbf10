package inspect

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/observe/view"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// runKafka is connections list for Kafka processes, with the brokerlab brokers of a mixed lab.
func (o *connectionsOptions) runKafka(c *cobra.Command, env cli.Env) error {
	order, err := arrange(&o.orderOptions, kafkaColumns())
	if err != nil {
		return err
	}
	f := o.filter(c)
	f.Kernel, f.PageSize = o.wide || o.format == cli.FormatJSON, widePage
	var described []admin.Connection
	var links configLinks
	rows, err := o.source(env).read(c.Context(), f, func(ctx context.Context, cl *admin.Client) (err error) {
		if described, err = cl.DescribeConnections(ctx, f); f.Kernel {
			links = linkConfigs(ctx, cl, f, err)
		}
		return err
	})
	if len(rows) > 0 && !rows[0].HasCounters() && slices.ContainsFunc(o.sort, sortsByCounter) {
		return cli.Usage("--sort: " + kafkalist.WhyNoCounters)
	}
	for i := range described {
		rows = append(rows, kafkaRow{Row: kafkalist.Row{Connection: described[i]}})
	}
	slices.SortStableFunc(rows, func(a, b kafkaRow) int { return cmp.Compare(a.NodeID, b.NodeID) })
	total := len(rows)
	rows = order(rows)
	return cli.Printed(env, err, func() error { return o.printKafka(env, rows, links, total, err) })
}

func sortsByCounter(key string) bool {
	name, _ := splitSortKey(key)
	return slices.Contains([]string{"idle", "in", "out", "rtt"}, name)
}

func kafkaColumns() []column[kafkaRow] {
	var all []column[kafkaRow]
	for _, c := range wideColumns() {
		all = append(all, column[kafkaRow]{c.name, func(a, b *kafkaRow) int { return c.compare(&a.Connection, &b.Connection) }})
	}
	return append(all,
		byAddress("local-address", func(r *kafkaRow) string { return r.LocalAddress }),
		by("local-port", func(r *kafkaRow) int32 { return r.LocalPort }),
		by("tcp-state", func(r *kafkaRow) string {
			if r.Kernel == nil {
				return ""
			}
			return r.Kernel.State
		}),
	)
}

func (o *connectionsOptions) printKafka(env cli.Env, rows []kafkaRow, links configLinks, total int, asked error) error {
	switch {
	case o.format == cli.FormatJSON:
		return cli.PrintJSON(env.Stdout, o.kafka.document(rows, links, total, asked))
	case len(rows) == 0 && asked != nil:
		return nil //nolint:nilerr // the errors say all that there is
	case o.wide:
		w := bufio.NewWriter(env.Stdout)
		for i := range rows {
			if r := &rows[i]; r.of == nil {
				writeBlock(w, &r.Connection, links.text(&r.Connection))
			} else {
				writeKafkaBlock(w, r)
			}
		}
		if err := w.Flush(); err != nil {
			return err
		}
		return noteCut(env, len(rows), total, "connections")
	}
	table, fields := o.kafka.table(rows)
	if err := textfmt.PrintTable(env.Stdout, table); err != nil {
		return err
	}
	o.kafka.noteSources(table[0], fields)
	return noteCut(env, len(rows), total, "connections")
}

// table returns the default list, and for each of its columns the JSON field that it shows.
func (k *kafkaSource) table(rows []kafkaRow) (table [][]string, fields []string) {
	if !k.agent {
		table = [][]string{{"CLIENT-ADDRESS", "PORT", "LOCAL-ADDRESS", "LOCAL-PORT", "TCP-STATE", "IDLE", "IN", "OUT", "RTT"}}
		for i := range rows {
			r := &rows[i]
			idle, in, out, rtt := r.counters()
			table = append(table, []string{
				r.ClientAddress, strconv.Itoa(int(r.ClientPort)), r.LocalAddress, strconv.Itoa(int(r.LocalPort)), r.Kernel.State, idle, in, out, rtt,
			})
		}
		return table, []string{"clientAddress", "clientPort", "localAddress", "localPort", "kernel", "idleMs", "bytesIn", "bytesOut", "bytesOut"}
	}
	listed := make([]admin.ClientConnection, len(rows))
	for i := range rows {
		if listed[i] = listedOf(&rows[i].Connection); rows[i].State == kafkalist.StateNoChannel {
			listed[i].ConnectionID = kafkalist.StateNoChannel
		}
	}
	fields = []string{
		"nodeId", "connectionId", "principal", "clientAddress", "clientPort", "listenerName", "securityProtocol", "softwareName", "connectedSince",
	}
	table = listTable(listed, k.mixed || len(k.processes) > 1)
	return table, fields[len(fields)-len(table[0]):]
}

// counters formats what the kernel has measured.
func (r *kafkaRow) counters() (idle, in, out, rtt string) {
	if !r.HasCounters() {
		return textfmt.Unknown, textfmt.Unknown, textfmt.Unknown, textfmt.Unknown
	}
	d := time.Duration(r.IdleMillis) * time.Millisecond
	if d > time.Second {
		d = d.Truncate(time.Second)
	}
	return d.String(), textfmt.Bytes(r.Kernel.BytesIn), textfmt.Bytes(r.Kernel.BytesOut), view.RoundTrip(r.Kernel.RTTMicros)
}

// noteSources names the source of each column on standard error.
func (k *kafkaSource) noteSources(columns, fields []string) {
	sources := k.sources()
	for _, from := range [][2]string{{fromKernel, "from the kernel"}, {fromAgent, "from the agent"}, {unavailable, "unavailable"}} {
		var names []string
		for i, field := range fields {
			if sources[field] == from[0] {
				names = append(names, columns[i])
			}
		}
		if k.mixed {
			from[1] += " for Kafka"
		}
		if len(names) > 0 {
			fmt.Fprintf(k.stderr, "brokerlab: %s: %s\n", from[1], strings.Join(names, ", "))
		}
	}
	if len(k.listed) == 1 && !k.listed[0].Counters {
		fmt.Fprintln(k.stderr, "brokerlab: "+kafkalist.WhyNoCounters)
	}
	if !k.agent && k.listed[0].process.Kafka {
		fmt.Fprintln(k.stderr, "brokerlab: --attach adds the principal, listener, protocol and software")
	}
}

// writeKafkaBlock is [writeBlock] for a connection of Kafka.
func writeKafkaBlock(w *bufio.Writer, r *kafkaRow) {
	line := blockLines(w)
	node := textfmt.Unknown
	if r.NodeID != kafkalist.UnknownNode {
		node = strconv.Itoa(int(r.NodeID))
	}
	line("node "+node, textfmt.Shown(r.ConnectionID), textfmt.Shown(r.Principal))
	if r.of.Agent {
		line("  agent", textfmt.Shown(r.State), textfmt.Shown(r.ListenerName)+" ("+textfmt.Shown(r.SecurityProtocol)+")",
			"software "+view.Software(r.SoftwareName, r.SoftwareVersion), "principal-source "+textfmt.Shown(r.PrincipalSource))
		writeSecurity(line, &r.Connection)
	}
	idle, in, out, rtt := r.counters()
	line("  kernel", r.Kernel.State, "from "+r.ClientAddress+" port "+strconv.Itoa(int(r.ClientPort)),
		"to "+r.LocalAddress+" port "+strconv.Itoa(int(r.LocalPort)))
	line("", "since "+textfmt.Time(r.ConnectedSince), "idle "+idle, "carries "+textfmt.Shown(r.Kernel.Protocol), "rtt "+rtt, "in "+in, "out "+out)
}
