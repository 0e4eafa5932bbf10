package inspect

import (
	"bufio"
	"context"
	"fmt"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/history"
	"github.com/brokerlab/brokerlab/internal/observe/view"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// readClosed returns the brokers' histories of the closed connections that match.
func (o *connectionsOptions) readClosed(ctx context.Context, env cli.Env) (responses []*protocol.DescribeClosedConnectionsResponse, _ error) {
	err := o.WithCluster(ctx, env, func(ctx context.Context, cl *admin.Client) (err error) {
		responses, err = observe.DescribeClosed(ctx, cl, o.q.ClosedFilter())
		return err
	})
	return responses, err
}

func (o *connectionsOptions) runClosed(ctx context.Context, env cli.Env) error {
	order, err := view.Connections().Pick(view.ClosedKeys).Order(&o.q)
	if err != nil {
		return err
	}
	responses, err := o.readClosed(ctx, env)
	rows := history.Of(responses...).Rows
	return cli.PrintResponses(env, err, func() error { return o.printClosed(env, order(rows), len(rows), responses, err) })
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

func jsonOfHistory(a *protocol.DescribeClosedConnectionsResponse) jsonRemembered {
	return jsonRemembered{a.NodeID, a.Sequence, a.Capacity, textfmt.Timestamp(a.CompleteSince)}
}

func (o *connectionsOptions) printClosed(
	env cli.Env, rows []*observe.Row, total int, answers []*protocol.DescribeClosedConnectionsResponse, err error,
) error {
	if o.format == cli.FormatJSON {
		return cli.PrintJSON(env.Stdout, JSONClosed{
			Connections: each(rows, jsonEndedOf), Total: cutTotal(len(rows), total), Brokers: each(answers, jsonOfHistory), Errors: cli.JSONErrors(err),
		})
	}
	err = o.writeClosed(env, rows)
	noteDropped(env, answers, "the list is")
	noteCut(env, len(rows), total, "connections")
	return err
}

func (o *connectionsOptions) writeClosed(env cli.Env, rows []*observe.Row) error {
	if o.wide {
		w := bufio.NewWriter(env.Stdout)
		for i := range rows {
			writeEnded(w, rows[i])
		}
		return w.Flush() // remembers the first error
	}
	l := textfmt.Layout{
		CutEnd: []string{"PRINCIPAL", "LISTENER"}, Least: 12, Movable: [][]string{{"IN", "OUT"}, {"LISTENER"}, {"LASTED"}, {"PRINCIPAL"}},
		Below: func(i int) string { return view.FailureLines(rows[i].End.Failure) },
	}
	return l.Print(env.Stdout, view.Connections().Pick(view.ClosedTable).Table(rows))
}

// writeEnded writes all that is remembered of one connection. The writer keeps the first error for Flush.
func writeEnded(w *bufio.Writer, r *observe.Row) {
	id := textfmt.Shown(r.ConnectionID)
	if r.Refused() {
		id = view.Client(r) + " (refused)"
	}
	fmt.Fprintf(w, "node %-4d %s  %s\n", r.NodeID, id, textfmt.Shown(r.Principal))
	fmt.Fprintf(w, "  closed  %s  %s  after %s  in %s  out %s\n", textfmt.Time(r.End.At), textfmt.Shown(r.End.Reason), textfmt.Age(r.Lifetime()),
		textfmt.Bytes(uint64(max(r.BytesIn, 0))), textfmt.Bytes(uint64(max(r.BytesOut, 0))))
	fmt.Fprint(w, view.FailureLines(r.End.Failure))
	fmt.Fprintf(w, "  broker  %s (%s)  software %s  client-id %s  since %s\n", textfmt.Shown(r.ListenerName), textfmt.Shown(r.SecurityProtocol),
		view.Software(r.SoftwareName, r.SoftwareVersion), textfmt.Shown(r.Client()), textfmt.Time(r.ConnectedSince))
}

func jsonEndedOf(r *observe.Row) jsonEnded {
	return jsonEnded{
		JSONConnection: jsonOf(r), ClientID: r.ClientID, Sequence: r.End.Sequence, ClosedAt: textfmt.Timestamp(r.End.At),
		LifetimeMs: r.Lifetime().Milliseconds(), Reason: r.End.Reason, BytesIn: r.BytesIn, BytesOut: r.BytesOut, Failure: jsonOfFailure(r.End.Failure),
	}
}

type jsonFailure struct {
	Cause             string  `json:"cause"`
	Detail            *string `json:"detail"`
	UnverifiedSubject *string `json:"unverifiedSubject"`
	UnverifiedUser    *string `json:"unverifiedUser"`
}

func jsonOfFailure(f *protocol.ConnectionFailure) *jsonFailure {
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

// noteDropped names the brokers whose history is incomplete. what is the subject of "complete since".
func noteDropped(env cli.Env, answers []*protocol.DescribeClosedConnectionsResponse, what string) {
	for _, a := range answers {
		if a.CompleteSince != 0 {
			cli.Noting(env.Stderr)(fmt.Sprintf("broker %d keeps only the last %d of %d closed connections; %s complete since %s",
				a.NodeID, a.Capacity, a.Sequence, what, textfmt.Time(a.CompleteSince)))
		}
	}
}
