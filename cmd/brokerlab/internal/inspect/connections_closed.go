package inspect

import (
	"bufio"
	"context"
	"fmt"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/history"
	"github.com/brokerlab/brokerlab/internal/observe/view"
)

// readClosed returns the brokers' histories of the closed connections that match.
func (o *connectionsOptions) readClosed(ctx context.Context, env cli.Env) (responses []*protocol.DescribeClosedConnectionsResponse, _ error) {
	err := o.WithCluster(ctx, env, func(ctx context.Context, cl *admin.Client) (err error) {
		responses, err = observe.DescribeClosed(ctx, cl, o.query.ClosedFilter())
		return err
	})
	return responses, err
}

func (o *connectionsOptions) runClosed(ctx context.Context, env cli.Env) error {
	arranger, err := o.query.Arranger(view.ListKeys, o.Subnets)
	if err != nil {
		return err
	}
	responses, failed := o.readClosed(ctx, env)
	rows, err := arranger.Arrange(view.Matches{Closed: history.Of(responses...)})
	if err != nil {
		return err
	}
	return cli.PrintResponses(env, failed, func() error { return o.printClosed(env, rows.Connections, rows.Total, responses, failed) })
}

// JSONClosed is the output of connections list --closed --format json.
type JSONClosed struct {
	Connections []jsonClosedConnection `json:"connections"`
	// the number of connections before --limit, if it left some out
	Total   *int               `json:"total,omitempty"`
	Brokers []jsonCloseHistory `json:"brokers"`
	Errors  []cli.JSONError    `json:"errors"`
}

type jsonClosedConnection struct {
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

// jsonCloseHistory describes a broker's history of closed connections, which has a limited capacity.
type jsonCloseHistory struct {
	NodeID    int32 `json:"nodeId"`
	Closed    int64 `json:"closed"` // the number of connections closed since the broker started
	Remembers int32 `json:"remembers"`
	// the time since which the history has every closed connection; null if no entry has been dropped
	CompleteSince *string `json:"completeSince"`
}

// historyToJSON returns the state of a broker's history of closed connections, for JSON output.
func historyToJSON(resp *protocol.DescribeClosedConnectionsResponse) jsonCloseHistory {
	return jsonCloseHistory{resp.NodeID, resp.Sequence, resp.Capacity, textfmt.Timestamp(resp.CompleteSince)}
}

func (o *connectionsOptions) printClosed(
	env cli.Env, rows []*observe.Row, total int, responses []*protocol.DescribeClosedConnectionsResponse, err error,
) error {
	if o.format == cli.FormatJSON {
		return cli.PrintJSON(env.Stdout, JSONClosed{
			Connections: mapSlice(rows, closedConnectionToJSON), Total: totalIfTruncated(len(rows), total), Brokers: mapSlice(responses, historyToJSON), Errors: cli.JSONErrors(err),
		})
	}
	err = o.writeClosed(env, rows)
	noteIncompleteHistories(env, responses, "the list is")
	noteTruncated(env, len(rows), total, "connections")
	return err
}

// writeClosed writes closed connections as a table, or with --wide as a block of details each.
func (o *connectionsOptions) writeClosed(env cli.Env, rows []*observe.Row) error {
	if o.wide {
		w := bufio.NewWriter(env.Stdout)
		for i := range rows {
			writeClosedConnection(w, rows[i])
		}
		return w.Flush() // Flush returns the first write error
	}
	layout := textfmt.Layout{
		CutEnd: []string{"PRINCIPAL", "LISTENER"}, Least: 12, Movable: [][]string{{"IN", "OUT"}, {"LISTENER"}, {"LASTED"}, {"PRINCIPAL"}},
		Below: func(i int) string { return view.FailureLines(rows[i].End.Failure) },
	}
	return layout.Print(env.Stdout, view.Connections().Pick(view.ClosedTable).Table(rows))
}

// writeClosedConnection writes the details of one closed connection. Write errors are left for w.Flush to return.
func writeClosedConnection(w *bufio.Writer, r *observe.Row) {
	id := textfmt.Printable(r.ConnectionID)
	if r.Refused() {
		id = view.Client(r) + " (refused)"
	}
	fmt.Fprintf(w, "node %-4d %s  %s\n", r.NodeID, id, textfmt.Printable(r.Principal))
	fmt.Fprintf(w, "  closed  %s  %s  after %s  in %s  out %s\n", textfmt.Time(r.End.At), textfmt.Printable(r.End.Reason), textfmt.Age(r.Lifetime()),
		textfmt.Bytes(uint64(max(r.BytesIn, 0))), textfmt.Bytes(uint64(max(r.BytesOut, 0))))
	fmt.Fprint(w, view.FailureLines(r.End.Failure))
	fmt.Fprintf(w, "  broker  %s (%s)  software %s  client-id %s  since %s\n", textfmt.Printable(r.ListenerName), textfmt.Printable(r.SecurityProtocol),
		view.Software(r.SoftwareName, r.SoftwareVersion), textfmt.Printable(r.Client()), textfmt.Time(r.ConnectedSince))
}

func closedConnectionToJSON(r *observe.Row) jsonClosedConnection {
	return jsonClosedConnection{
		JSONConnection: connectionToJSON(r), ClientID: r.ClientID, Sequence: r.End.Sequence, ClosedAt: textfmt.Timestamp(r.End.At),
		LifetimeMs: r.Lifetime().Milliseconds(), Reason: r.End.Reason, BytesIn: r.BytesIn, BytesOut: r.BytesOut, Failure: failureToJSON(r.End.Failure),
	}
}

type jsonFailure struct {
	Cause             string  `json:"cause"`
	Detail            *string `json:"detail"`
	UnverifiedSubject *string `json:"unverifiedSubject"`
	UnverifiedUser    *string `json:"unverifiedUser"`
}

// failureToJSON converts the cause of a failed connection for JSON output, including the unverified identity that the
// client claimed. It returns nil if f is nil.
func failureToJSON(f *protocol.ConnectionFailure) *jsonFailure {
	if f == nil {
		return nil
	}
	doc := &jsonFailure{Cause: f.Cause, Detail: orNull(f.Detail)}
	switch f.ClaimedType {
	case protocol.ClaimedSubject:
		doc.UnverifiedSubject = &f.ClaimedName
	case protocol.ClaimedUser:
		doc.UnverifiedUser = &f.ClaimedName
	}
	return doc
}

// noteIncompleteHistories prints a note on standard error for each broker that has dropped entries from its history of
// closed connections. The note ends with subject, followed by "complete since" and a time.
func noteIncompleteHistories(env cli.Env, responses []*protocol.DescribeClosedConnectionsResponse, subject string) {
	for _, resp := range responses {
		if resp.CompleteSince != 0 {
			cli.Noting(env.Stderr)(fmt.Sprintf("broker %d keeps only the last %d of %d closed connections; %s complete since %s",
				resp.NodeID, resp.Capacity, resp.Sequence, subject, textfmt.Time(resp.CompleteSince)))
		}
	}
}
