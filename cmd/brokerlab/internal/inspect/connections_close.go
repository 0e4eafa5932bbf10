package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/internal/observe/view"
)

// closeOptions holds the flags of brokerlab connections close.
type closeOptions struct {
	connectionsOptions

	ids   []string
	all   bool
	yes   bool
	limit int32
}

func newConnectionsClose(env cli.Env) *cobra.Command {
	var o closeOptions
	c := &cobra.Command{
		Use:   "close (--bootstrap-server host:port | --lab LAB) (FILTER… | --all)",
		Short: "Close connections to free their slots",
		Long: `Show the connections that match the filters. With --yes, close exactly those. Their slots are free when the command
ends, so waiting connections are admitted. Most clients reconnect.

The filters are those of connections list, plus --id, and all must match. Without a filter you must give --all. --limit
selects the connections that have been idle longest. This command's own connections are left open unless --id names
them.

The outcome is closed, gone before, or unknown. It is unknown if a request failed or was not sent after a failure, or
if the broker was still closing some connections of that request.

The broker logs who closed which connections. connections list --closed shows them with the reason killed.

` + labHelp + `

Needs ALTER on the cluster, even without --yes. Exit status: 0 if the connections were shown or closed; 1 if a broker
did not respond, a filter is invalid, an --id was not found or a connection is still open; 2 without a filter or --all.`,
		Example: `  brokerlab connections close --bootstrap-server localhost:9092 --client-address 10.0.0.0/8
  brokerlab connections close --bootstrap-server localhost:9092 --principal User:alice --yes
  brokerlab connections close --bootstrap-server localhost:9092 --listener SSL --limit 10 --yes
  brokerlab connections close --bootstrap-server localhost:9092 --all --format json`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return runConnectionsClose(c, env, &o) },
	}
	o.addFlags(c)
	f := c.Flags()
	f.Lookup("software").Usage = "only clients with this software `name`"
	f.StringSliceVar(&o.ids, "id", nil, "only the connection with this `id`, as connections list shows it; repeatable")
	f.Int32Var(&o.limit, "limit", 0, "close only the `N` connections that have been idle longest; 0 for all")
	f.BoolVar(&o.all, "all", false, "allow closing without a filter, which selects every connection")
	f.BoolVar(&o.yes, "yes", false, "close the connections instead of only showing them")
	return c
}

func runConnectionsClose(c *cobra.Command, env cli.Env, o *closeOptions) error {
	if err := cmp.Or(o.validate(), view.CheckSoftware(o.query.Software)); err != nil {
		return err
	}
	q := &o.query
	f := admin.CloseFilter{
		Principal: q.Principal, Address: q.Address, Listener: q.Listener, Protocol: q.Protocol, Software: q.Software, Nodes: o.IDs,
		IDs: o.ids, All: o.all, Most: o.limit, DryRun: true,
	}
	switch {
	case o.limit < 0:
		return cli.Usage(fmt.Sprintf("--limit must be at least 0, not %d", o.limit))
	case f.Principal == nil && f.Address == nil && f.Listener == nil && f.Protocol == nil && f.Software == nil && len(f.IDs) == 0 && !o.all:
		return cli.Usage("select connections with a filter, --id or --all (see brokerlab connections close --help)")
	}
	cl, err := o.Open(env)
	if err != nil {
		return err
	}
	defer cl.Kgo.Close()
	var result observe.Closing
	err = cl.Call(c.Context(), func(ctx context.Context) error { return result.Find(ctx, cl, f) })
	if target.IsTotalFailure(err) {
		return err
	}
	queryErr := []error{err}
	if o.yes {
		p := cli.NewProgress(env.Stderr)
		queryErr = append(queryErr, result.Close(c.Context(), cl, p.Set))
		p.Stop()
	}
	err = errors.Join(target.Flatten(queryErr)...)
	if failed := o.printClosing(env, &result, err); failed != nil {
		return failed
	}
	if failed := cli.ReportBrokerErrors(env, err); failed != nil {
		return failed
	}
	if len(result.NotFound) > 0 || result.Pending > 0 {
		return cli.Failed(nil)
	}
	return nil
}

// JSONClosing is the output of connections close --format json.
type JSONClosing struct {
	// --yes was given, so the command tried to close the connections instead of only listing them
	Closed      bool               `json:"closed"`
	Connections []jsonCloseOutcome `json:"connections"`
	NotFound    []string           `json:"notFound"` // the requested connection IDs that no broker has
	StillOpen   int64              `json:"stillOpen"`
	Errors      []cli.JSONError    `json:"errors"`
}

type jsonCloseOutcome struct {
	JSONConnection

	ClientID   *string `json:"clientId"`
	IdleMillis int64   `json:"idleMs"`
	Outcome    string  `json:"outcome"` // "closed", "gone before", "unknown" or "would be closed"
}

func (o *closeOptions) printClosing(env cli.Env, r *observe.Closing, err error) error {
	if o.format == cli.FormatJSON {
		return cli.PrintJSON(env.Stdout, JSONClosing{
			Closed: o.yes, NotFound: append([]string{}, r.NotFound...), StillOpen: r.Pending, Errors: cli.JSONErrors(err),
			Connections: mapSlice(r.Rows, func(d *observe.Selected) jsonCloseOutcome {
				return jsonCloseOutcome{connectionToJSON(&d.Row), d.ClientID, d.IdleMillis, d.Outcome}
			}),
		})
	}
	rows := view.Connections().Pick(view.ClosingTable).Table(mapSlice(r.Rows, func(d *observe.Selected) *observe.Row { return &d.Row }))
	rows[0] = append(rows[0], "OUTCOME")
	outcomes := map[string]int{}
	for i, d := range r.Rows {
		outcomes[d.Outcome]++
		rows[1+i] = append(rows[1+i], d.Outcome)
	}
	l := textfmt.Layout{CutEnd: []string{"PRINCIPAL", "LISTENER", "SOFTWARE"}, Movable: [][]string{{"LISTENER", "SOFTWARE"}}}
	defer o.noteClosing(env, r, outcomes)
	return l.Print(env.Stdout, rows)
}

// noteClosing prints a summary of the outcomes on standard error.
func (o *closeOptions) noteClosing(env cli.Env, result *observe.Closing, outcomes map[string]int) {
	notes := []string{textfmt.Plural(len(result.Rows), "connection") + " would be closed: --yes closes them"}
	if o.yes {
		notes[0] = textfmt.Plural(outcomes[observe.OutcomeClosed], "connection") + " closed"
	}
	if len(result.Rows) == 0 {
		notes[0] = "no connection matches"
	}
	if n := outcomes[observe.OutcomeUnknown]; n > 0 {
		notes = append(notes, "the outcome of "+textfmt.Plural(n, "connection")+" is unknown: connections list shows which are still open")
	}
	for _, id := range result.NotFound {
		notes = append(notes, "no broker has an open connection "+textfmt.Printable(id))
	}
	if result.Pending > 0 {
		notes = append(notes, textfmt.Plural(int(result.Pending), "connection")+" still open after the request to close")
	}
	for _, note := range notes {
		cli.Noting(env.Stderr)(note)
	}
}
