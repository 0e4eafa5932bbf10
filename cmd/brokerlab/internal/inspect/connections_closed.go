package inspect

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/view"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// ended is a connection that has ended and the broker that had it.
type ended struct {
	node int32
	now  int64 // of that broker, when it answered
	*protocol.DescribeClosedConnectionsResponseConnection
}

func endedOf(a *protocol.DescribeClosedConnectionsResponse, i int) ended {
	return ended{a.NodeID, a.Time, &a.Connections[i]}
}

// listed is the connection as a list had shown it.
func (e *ended) listed() admin.ClientConnection {
	return admin.ClientConnection{
		NodeID: e.node,
		ListClientConnectionsResponseConnection: protocol.ListClientConnectionsResponseConnection{
			ConnectionID: e.ConnectionID, Principal: e.Principal, PrincipalType: e.PrincipalType, ClientAddress: e.ClientAddress,
			ClientPort: e.ClientPort, ListenerName: e.ListenerName, SecurityProtocol: e.SecurityProtocol,
			SoftwareName: e.SoftwareName, SoftwareVersion: e.SoftwareVersion, ConnectedSince: e.ConnectedSince,
		},
	}
}

func (e *ended) lifetime() time.Duration {
	return time.Duration(e.ClosedAt-e.ConnectedSince) * time.Millisecond
}

// ago is how long the connection has been closed.
func (e *ended) ago() time.Duration { return time.Duration(e.now-e.ClosedAt) * time.Millisecond }

func closedColumns() []column[ended] {
	return append(
		listColumns((*ended).listed),
		by("closed-at", func(e *ended) int64 { return e.ClosedAt }),
		by("lasted", (*ended).lifetime),
		by("reason", func(e *ended) string { return e.Reason }),
		by("in", func(e *ended) int64 { return e.BytesIn }),
		by("out", func(e *ended) int64 { return e.BytesOut }),
	)
}

// closedFilter is a filter of open connections, for closed ones.
func closedFilter(f admin.DescribeFilter) admin.ClosedFilter {
	return admin.ClosedFilter{
		Principal: f.Principal, Address: f.Address, Listener: f.Listener, Protocol: f.Protocol, Software: f.Software, Nodes: f.Nodes,
	}
}

func (o *connectionsOptions) runClosed(c *cobra.Command, env cli.Env) error {
	f := closedFilter(o.filter(c))
	f.Reason = given(c, "reason", o.reason)
	if o.groupBy != "" {
		return o.runClosedGroups(c, env, f)
	}
	order, err := arrange(&o.orderOptions, closedColumns())
	if err != nil {
		return err
	}
	return o.WithCluster(c.Context(), env, func(ctx context.Context, cl *admin.Client) error {
		answers, err := cl.DescribeClosedConnections(ctx, f)
		rows := historyOf(answers).rows
		slices.SortStableFunc(rows, func(a, b ended) int { // the latest first
			return cmp.Or(cmp.Compare(b.ClosedAt, a.ClosedAt), cmp.Compare(a.node, b.node), cmp.Compare(b.Sequence, a.Sequence))
		})
		total := len(rows)
		rows = order(rows)
		return cli.Printed(env, err, func() error { return o.printClosed(env, rows, total, answers, err) })
	})
}

// JSONClosed is the document of --closed with --format json.
type JSONClosed struct {
	Connections []jsonEnded      `json:"connections"`
	Total       *int             `json:"total,omitempty"` // connections before --limit
	Brokers     []jsonRemembered `json:"brokers"`
	Errors      []cli.JSONError  `json:"errors"`
}

type jsonEnded struct {
	JSONConnection

	ClientID   *string      `json:"clientId"`
	Sequence   int64        `json:"sequence"`
	ClosedAt   *string      `json:"closedAt"`
	LifetimeMs int64        `json:"lifetimeMs"`
	Reason     string       `json:"reason"`
	BytesIn    int64        `json:"bytesIn"`
	BytesOut   int64        `json:"bytesOut"`
	Failure    *jsonFailure `json:"failure"`
}

// jsonRemembered is how much of the past a broker remembers.
type jsonRemembered struct {
	NodeID        int32   `json:"nodeId"`
	Closed        int64   `json:"closed"` // since it started
	Remembers     int32   `json:"remembers"`
	CompleteSince *string `json:"completeSince"` // null: it has forgotten nothing
}

func jsonOfHistories(answers []*protocol.DescribeClosedConnectionsResponse) []jsonRemembered {
	all := make([]jsonRemembered, len(answers))
	for i, a := range answers {
		all[i] = jsonRemembered{a.NodeID, a.Sequence, a.Capacity, textfmt.Timestamp(a.CompleteSince)}
	}
	return all
}

func (o *connectionsOptions) printClosed(
	env cli.Env, rows []ended, total int, answers []*protocol.DescribeClosedConnectionsResponse, err error,
) error {
	if o.format == cli.FormatJSON {
		doc := JSONClosed{
			Connections: make([]jsonEnded, len(rows)), Total: cutTotal(len(rows), total),
			Brokers: jsonOfHistories(answers), Errors: cli.JSONErrors(err),
		}
		for i := range rows {
			r := &rows[i]
			listed := r.listed()
			doc.Connections[i] = jsonEnded{
				JSONConnection: jsonOf(&listed), ClientID: r.ClientID, Sequence: r.Sequence, ClosedAt: textfmt.Timestamp(r.ClosedAt),
				LifetimeMs: r.lifetime().Milliseconds(), Reason: r.Reason, BytesIn: r.BytesIn, BytesOut: r.BytesOut,
				Failure: jsonOfFailure(failureOf(r.Reason, r.Failure)),
			}
		}
		return cli.PrintJSON(env.Stdout, doc)
	}
	if err := o.writeClosed(env, rows); err != nil {
		return err
	}
	if err := noteDropped(env, answers, "the list is"); err != nil {
		return err
	}
	return noteCut(env, len(rows), total, "connections")
}

func (o *connectionsOptions) writeClosed(env cli.Env, rows []ended) error {
	if o.wide {
		w := bufio.NewWriter(env.Stdout)
		for i := range rows {
			writeEnded(w, &rows[i])
		}
		return w.Flush() // remembers the first error
	}
	table := [][]string{{"AGO", "LASTED", "REASON", "PRINCIPAL", "CLIENT", "LISTENER", "IN", "OUT"}}
	for i := range rows {
		r := &rows[i]
		table = append(table, []string{
			textfmt.Age(r.ago()), textfmt.Age(r.lifetime()), textfmt.Shown(r.Reason), textfmt.Shown(r.Principal), clientOf(r), textfmt.Shown(r.ListenerName),
			textfmt.Bytes(uint64(max(r.BytesIn, 0))), textfmt.Bytes(uint64(max(r.BytesOut, 0))),
		})
	}
	l := textfmt.Layout{
		CutEnd: []string{"PRINCIPAL", "LISTENER"}, Least: 12, Movable: [][]string{{"IN", "OUT"}, {"LISTENER"}, {"LASTED"}, {"PRINCIPAL"}},
		Below: func(i int) string { return view.FailureLines(failureOf(rows[i].Reason, rows[i].Failure)) },
	}
	return l.Print(env.Stdout, table)
}

// writeEnded writes all that is remembered of one connection. The writer keeps the first error for Flush.
func writeEnded(w *bufio.Writer, r *ended) {
	id, client := textfmt.Shown(r.ConnectionID), textfmt.Unknown
	if r.refused() {
		id = clientOf(r) + " (refused)"
	}
	if r.ClientID != nil {
		client = textfmt.Shown(*r.ClientID)
	}
	fmt.Fprintf(w, "node %-4d %s  %s\n", r.node, id, textfmt.Shown(r.Principal))
	fmt.Fprintf(w, "  closed  %s  %s  after %s  in %s  out %s\n", textfmt.Time(r.ClosedAt), textfmt.Shown(r.Reason), textfmt.Age(r.lifetime()),
		textfmt.Bytes(uint64(max(r.BytesIn, 0))), textfmt.Bytes(uint64(max(r.BytesOut, 0))))
	fmt.Fprint(w, view.FailureLines(failureOf(r.Reason, r.Failure)))
	fmt.Fprintf(w, "  broker  %s (%s)  software %s  client-id %s  since %s\n", textfmt.Shown(r.ListenerName), textfmt.Shown(r.SecurityProtocol),
		view.Software(r.SoftwareName, r.SoftwareVersion), client, textfmt.Time(r.ConnectedSince))
}

// clientOf is the client's end in the short form of an address.
func clientOf(r *ended) string {
	a, err := netip.ParseAddr(r.ClientAddress)
	if err != nil || r.ClientPort < 0 || r.ClientPort > 65535 {
		return textfmt.Shown(r.ClientAddress) + ":" + strconv.Itoa(int(r.ClientPort))
	}
	return textfmt.Shown(netip.AddrPortFrom(a, uint16(r.ClientPort)).String())
}
