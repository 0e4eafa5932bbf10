package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/internal/observe/view"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// closeOptions are the flags of brokerlab connections close.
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
	cli.AddBootstrap(c, &o.BootstrapOptions)
	addListFilters(c, &o.connectionsOptions)
	f := c.Flags()
	f.Lookup("client-address").Usage = "only connections from this IP `address` or CIDR range, such as 10.0.0.0/8"
	f.StringVar(&o.protocol, "protocol", "", "only connections with this security `protocol`")
	f.StringVar(&o.software, "software", "", "only clients with this software `name`")
	f.StringSliceVar(&o.ids, "id", nil, "only the connection with this `id`, as connections list shows it; repeatable")
	cli.AddNodes(c, &o.nodes)
	f.Int32Var(&o.limit, "limit", 0, "close only the `N` connections that have been idle longest; 0 for all")
	f.BoolVar(&o.all, "all", false, "allow closing without a filter, which selects every connection")
	f.BoolVar(&o.yes, "yes", false, "close the connections instead of only showing them")
	cli.AddFormat(c, &o.format)
	o.lab.add(c, &o.BootstrapOptions)
	return c
}

// doomed is a connection that is to be closed, and the broker that has it.
type doomed struct {
	*protocol.CloseConnectionsResponseConnection

	node int32
	seen string // the outcome that the broker confirmed, or ""
}

const outcomeClosed, outcomeGone, outcomeUnknown = "closed", "gone before", "unknown"

// closeResult is what has become of them.
type closeResult struct {
	rows     []doomed
	notFound []string // ids of the command line that no broker has
	pending  int64    // told to close and still open
}

func runConnectionsClose(c *cobra.Command, env cli.Env, o *closeOptions) error {
	o.wide = true // every filter is one of this command
	if err := o.validate(c); err != nil {
		return err
	}
	f := o.closeFilter(c)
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
	var result closeResult
	err = cl.Call(c.Context(), func(ctx context.Context) error { return result.find(ctx, cl, f) })
	if target.Nobody(err) {
		return err
	}
	asked := []error{err}
	if o.yes {
		asked = append(asked, result.close(c.Context(), env, cl))
	}
	err = errors.Join(target.Flatten(asked)...)
	if failed := o.printClosing(env, &result, err); failed != nil {
		return failed
	}
	if failed := cli.BrokerErrors(env, err); failed != nil {
		return failed
	}
	if len(result.notFound) > 0 || result.pending > 0 {
		return &cli.ExitError{Code: 1}
	}
	return nil
}

// closeFilter is what the command line asks for, as a question.
func (o *closeOptions) closeFilter(c *cobra.Command) admin.CloseFilter {
	f := o.filter(c)
	return admin.CloseFilter{
		Principal: f.Principal, Address: f.Address, Listener: f.Listener, Protocol: f.Protocol, Software: f.Software, Nodes: f.Nodes,
		IDs: o.ids, All: o.all, Most: o.limit, DryRun: true,
	}
}

// find asks which connections there are to close: those of f but for cl's own, the longest idle first.
func (r *closeResult) find(ctx context.Context, cl *target.Cluster, f admin.CloseFilter) error {
	most := int(f.Most)
	if most > 0 {
		f.Most = min(f.Most, math.MaxInt32-ownAtMost) + ownAtMost // for its own are left out afterwards
	}
	answers, err := cl.Admin.CloseConnections(ctx, f)
	missing := map[string]bool{}
	for _, id := range f.IDs {
		missing[id] = true
	}
	for _, a := range answers {
		for i := range a.Connections {
			row := &a.Connections[i]
			delete(missing, row.ConnectionID)
			if len(f.IDs) == 0 && cl.Own.Has(row.ClientPort) && row.SoftwareName == target.SoftwareName {
				continue
			}
			r.rows = append(r.rows, doomed{node: a.NodeID, CloseConnectionsResponseConnection: row})
		}
	}
	for _, id := range f.IDs {
		if missing[id] && err == nil { // a broker that did not respond may have it
			delete(missing, id)
			r.notFound = append(r.notFound, id)
		}
	}
	slices.SortStableFunc(r.rows, func(a, b doomed) int { return cmp.Compare(b.IdleMillis, a.IdleMillis) })
	if most > 0 && len(r.rows) > most {
		r.rows = r.rows[:most]
	}
	return err
}

// CloseAtOnce is how many connections one request names: their ids take a few hundred kilobytes then.
const CloseAtOnce = 5_000

// close closes the connections of r by their ids, those of all brokers at the same time, in the order in which they are shown.
func (r *closeResult) close(ctx context.Context, env cli.Env, cl *target.Cluster) error {
	p := cli.NewProgress(env.Stderr)
	defer p.Stop()
	byNode := map[int32][]*doomed{}
	for i := range r.rows {
		byNode[r.rows[i].node] = append(byNode[r.rows[i].node], &r.rows[i])
	}
	var (
		all  sync.WaitGroup
		mu   sync.Mutex // guards what follows
		done int
		errs []error
	)
	for node, rows := range byNode {
		all.Go(func() {
			for part := range slices.Chunk(rows, CloseAtOnce) {
				pending, err := closePart(ctx, cl, node, part)
				mu.Lock()
				r.pending += pending
				errs = append(errs, err)
				done += len(part)
				p.Set(fmt.Sprintf("closing %d of %d connections", done, len(r.rows)))
				mu.Unlock()
				if err != nil {
					return
				}
			}
		})
	}
	all.Wait()
	return errors.Join(target.Flatten(errs)...)
}

// closePart closes some connections of one broker and tells how many are told to close, and still open.
func closePart(ctx context.Context, cl *target.Cluster, node int32, part []*doomed) (pending int64, err error) {
	ids := make([]string, len(part))
	for i, d := range part {
		ids[i] = d.ConnectionID
	}
	var answers []*protocol.CloseConnectionsResponse
	err = cl.Call(ctx, func(ctx context.Context) (err error) {
		answers, err = cl.Admin.CloseConnections(ctx, admin.CloseFilter{IDs: ids, Nodes: []int32{node}})
		return err
	})
	closed := map[string]bool{}
	for _, a := range answers {
		pending += a.Pending
		for i := range a.Connections {
			closed[a.Connections[i].ConnectionID] = true
			if cl.Own.Has(a.Connections[i].ClientPort) && a.Pending > 0 {
				pending-- // it is ours, and ends with this command
			}
		}
	}
	for _, d := range part {
		switch {
		case closed[d.ConnectionID] && pending == 0: // the response does not say which are pending
			d.seen = outcomeClosed
		case !closed[d.ConnectionID] && err == nil:
			d.seen = outcomeGone
		}
	}
	return pending, err
}

// JSONClosing is the document of connections close with --format json.
type JSONClosing struct {
	Closed      bool            `json:"closed"` // whether --yes was given
	Connections []jsonDoomed    `json:"connections"`
	NotFound    []string        `json:"notFound"` // ids that no broker has
	StillOpen   int64           `json:"stillOpen"`
	Errors      []cli.JSONError `json:"errors"`
}

type jsonDoomed struct {
	JSONConnection

	ClientID   *string `json:"clientId"`
	IdleMillis int64   `json:"idleMs"`
	Outcome    string  `json:"outcome"` // "closed", "gone before", "unknown" or "would be closed"
}

func (d *doomed) outcome(yes bool) string {
	if !yes {
		return "would be closed"
	}
	return cmp.Or(d.seen, outcomeUnknown)
}

func (o *closeOptions) printClosing(env cli.Env, r *closeResult, err error) error {
	if o.format == cli.FormatJSON {
		doc := JSONClosing{
			Closed: o.yes, Connections: make([]jsonDoomed, len(r.rows)), NotFound: append([]string{}, r.notFound...), StillOpen: r.pending,
			Errors: cli.JSONErrors(err),
		}
		for i := range r.rows {
			d := &r.rows[i]
			listed := admin.ClientConnection{
				NodeID: d.node,
				ListClientConnectionsResponseConnection: protocol.ListClientConnectionsResponseConnection{
					ConnectionID: d.ConnectionID, Principal: d.Principal, PrincipalType: d.PrincipalType, ClientAddress: d.ClientAddress,
					ClientPort: d.ClientPort, ListenerName: d.ListenerName, SecurityProtocol: d.SecurityProtocol,
					SoftwareName: d.SoftwareName, SoftwareVersion: d.SoftwareVersion, ConnectedSince: d.ConnectedSince,
				},
			}
			doc.Connections[i] = jsonDoomed{JSONConnection: jsonOf(&listed), ClientID: d.ClientID, IdleMillis: d.IdleMillis, Outcome: d.outcome(o.yes)}
		}
		return cli.PrintJSON(env.Stdout, doc)
	}
	rows := [][]string{{"NODE", "CLIENT", "PRINCIPAL", "LISTENER", "SOFTWARE", "IDLE", "OUTCOME"}}
	outcomes := map[string]int{}
	for i := range r.rows {
		d := &r.rows[i]
		outcomes[d.outcome(o.yes)]++
		client := &ended{DescribeClosedConnectionsResponseConnection: &protocol.DescribeClosedConnectionsResponseConnection{ClientAddress: d.ClientAddress, ClientPort: d.ClientPort}}
		rows = append(rows, []string{
			strconv.Itoa(int(d.node)), clientOf(client), textfmt.Shown(d.Principal), textfmt.Shown(d.ListenerName), view.Software(d.SoftwareName, d.SoftwareVersion),
			textfmt.Age(time.Duration(d.IdleMillis) * time.Millisecond), d.outcome(o.yes),
		})
	}
	l := textfmt.Layout{CutEnd: []string{"PRINCIPAL", "LISTENER", "SOFTWARE"}, Movable: [][]string{{"LISTENER", "SOFTWARE"}}}
	if err := l.Print(env.Stdout, rows); err != nil {
		return err
	}
	return o.noteClosing(env, r, outcomes)
}

// noteClosing says on standard error what the table comes to.
func (o *closeOptions) noteClosing(env cli.Env, r *closeResult, outcomes map[string]int) error {
	notes := []string{textfmt.Plural(len(r.rows), "connection") + " would be closed: --yes closes them"}
	if o.yes {
		notes[0] = textfmt.Plural(outcomes[outcomeClosed], "connection") + " closed"
	}
	if len(r.rows) == 0 {
		notes[0] = "no connection matches"
	}
	if n := outcomes[outcomeUnknown]; n > 0 {
		notes = append(notes, "the outcome of "+textfmt.Plural(n, "connection")+" is unknown: connections list shows which are still open")
	}
	for _, id := range r.notFound {
		notes = append(notes, "no broker has an open connection "+textfmt.Shown(id))
	}
	if r.pending > 0 {
		notes = append(notes, textfmt.Plural(int(r.pending), "connection")+" still open after the request to close")
	}
	for _, note := range notes {
		if _, err := fmt.Fprintf(env.Stderr, "brokerlab: %s\n", note); err != nil {
			return err
		}
	}
	return nil
}

// ownAtMost is how many connections one client has to a broker: one that found the cluster, and one that asks.
const ownAtMost = 3

var _ kgo.HookBrokerConnect = (*target.OwnConnections)(nil)
