package inspect

import (
	"bufio"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/observe/view"
)

// printProcessTable prints the default list for Kafka processes, with the brokerlab brokers of a mixed lab.
func printProcessTable(env cli.Env, rows []*observe.Row, k *observe.Source) error {
	names := view.ListColumns
	fields := []string{"nodeId", "connectionId", "principal", "clientAddress", "clientPort", "listenerName", "securityProtocol", "softwareName", "connectedSince"}
	switch {
	case !k.Attach:
		names, fields = view.SocketTable, []string{"clientAddress", "clientPort", "localAddress", "localPort", "kernel", "idleMs", "bytesIn", "bytesOut", "bytesOut"}
	case k.Mixed() || len(k.Processes) > 1:
		names = view.ListKeys
	default:
		fields = fields[1:]
	}
	table := view.Connections().Pick(names).Table(rows)
	if err := textfmt.PrintTable(env.Stdout, table); err != nil {
		return err
	}
	noteSources(k, table[0], fields)
	return nil
}

// noteSources names the source of each column from the JSON field that it shows.
func noteSources(k *observe.Source, columns, fields []string) {
	sources := sourcesOf(k)
	for _, from := range [][2]string{{fromKernel, "from the kernel"}, {fromAgent, "from the agent"}, {unavailable, "unavailable"}} {
		var names []string
		for i, field := range fields {
			if sources[field] == from[0] {
				names = append(names, columns[i])
			}
		}
		if k.Mixed() {
			from[1] += " for Kafka"
		}
		if len(names) > 0 {
			k.Note(from[1] + ": " + strings.Join(names, ", "))
		}
	}
	if len(k.Listed) == 1 && !k.Listed[0].Counters {
		k.Note(kafkalist.WhyNoCounters)
	}
	if !k.Attach && k.Listed[0].Process.Kafka {
		k.Note("--attach adds the principal, listener, protocol and software")
	}
}

// writeKafkaBlock writes one connection for --wide, like [writeWideConnection], but for a row from an Apache Kafka
// process or from a saved list without counters. Such rows have fewer details.
func writeKafkaBlock(w *bufio.Writer, r *observe.Row) {
	writeLine := newBlockLineWriter(w)
	writeLine("node "+view.Node(r), textfmt.Printable(r.ConnectionID), textfmt.Printable(r.Principal))
	if r.Agent {
		source := "  broker"
		if r.Process {
			source = "  agent"
		}
		listener := textfmt.Printable(r.ListenerName) + " (" + textfmt.Printable(r.SecurityProtocol) + ")"
		writeLine(source, textfmt.Printable(r.State), listener,
			"software "+view.Software(r.SoftwareName, r.SoftwareVersion), "principal-source "+textfmt.Printable(r.PrincipalSource))
		writeSecurity(writeLine, r)
	}
	if r.Kernel == nil { // the row has no kernel data, as in a list that was saved without details
		writeLine("", "from "+view.Client(r), "since "+textfmt.Time(r.ConnectedSince))
		return
	}
	const idle, rtt, bytesIn, bytesOut = 0, 1, 2, 3 // indexes into counters
	counters := view.Connections().Pick("idle rtt in out")
	cell := func(i int) string { return counters[i].Name + " " + counters[i].Text(r) }
	writeLine("  kernel", r.Kernel.State, "from "+r.ClientAddress+" port "+strconv.Itoa(int(r.ClientPort)),
		"to "+r.LocalAddress+" port "+strconv.Itoa(int(r.LocalPort)))
	writeLine("", "since "+textfmt.Time(r.ConnectedSince), cell(idle), "carries "+textfmt.Printable(r.Kernel.Protocol),
		cell(rtt), cell(bytesIn), cell(bytesOut))
}
