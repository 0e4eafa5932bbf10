package inspect

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/history"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/internal/observe/view"
)

// defaultWatchRows is the number of groups that connections watch shows without --limit. It is chosen to fit a
// terminal.
const defaultWatchRows = 20

func newConnectionsWatch(env cli.Env) *cobra.Command {
	var o connectionsOptions
	w := &cli.Watcher{Env: env}
	c := &cobra.Command{
		Use:   "watch (--bootstrap-server host:port | --lab LAB | --pid PID)",
		Short: "Watch connection counts and the rates of opens and closes",
		Long: `Count client connections repeatedly, until interrupted or --count times, with the opens and closes per second since the
previous sample. The filters are those of connections list.

` + listenersHelp + ` Of the filters, only --node and --listener apply to that table. Below it are the
largest groups. Other output gets one line of key=value pairs per sample, or one JSON document with --format json.

Connections that open and close between two samples are counted too, from the brokers' history of closed connections. If
that history is incomplete or missing, the numbers are lower bounds (≥).

A broker is named on standard error when it stops responding and when it responds again. A broker that hangs delays each
sample by a few seconds.

` + kafkaHelp + ` So Kafka's opens
and closes are lower bounds. Without --attach the default of --group-by is subnet.

` + labHelp + `

Needs DESCRIBE on the cluster. Exit status: 1 if a broker did not respond to the last sample or a filter is invalid,
otherwise 0.`,
		Example: `  brokerlab connections watch --bootstrap-server localhost:9092 --count 3
  brokerlab connections watch --bootstrap-server localhost:9092 --group-by subnet --count 2
  brokerlab connections watch --bootstrap-server localhost:9092 --format json --count 1`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := w.Validate(); err != nil {
				return err
			}
			return o.runWatch(c, env, w)
		},
	}
	o.addFlags(c)
	o.addArrangement(c, history.ByListener, defaultWatchRows)
	o.addProcess(c)
	w.AddFlags(c)
	return c
}

// runWatch runs connections watch. For each sample it fetches the open connections and the connections that closed
// since the previous sample. It then redraws the terminal, or prints one line if the output is JSON or not a terminal.
func (o *connectionsOptions) runWatch(c *cobra.Command, env cli.Env, w *cli.Watcher) error {
	if len(o.PIDs) > 0 && !o.Attach && !c.Flags().Changed("group-by") {
		o.query.GroupBy = history.BySubnet
	}
	if err := o.validate(); err != nil {
		return err
	}
	if o.query.GroupBy == "" {
		return cli.Usage("--group-by needs a key: use principal, subnet, address, client-id, software or listener")
	}
	arranger, err := o.query.Arranger(view.ListKeys, o.Subnets)
	if err != nil {
		return err
	}
	source := o.source(env)
	screen := &connectionsScreen{w: w}
	if len(o.Processes) == 0 || source.Mixed() { // brokers are queried, so open one client and reuse it for all samples
		if screen.cluster, err = o.Open(env, w); err != nil {
			return err
		}
		defer screen.cluster.Kgo.Close()
		source.Call = screen.cluster.CallAdmin
	}
	// keep watching through an outage, except with --pid: a process that has exited cannot recover
	if len(o.PIDs) == 0 {
		w.Outlast(o.format, cli.FailedSample)
	}
	var tally history.Tally
	var open []*observe.Row
	var closed []*protocol.DescribeClosedConnectionsResponse
	onScreen := o.format != cli.FormatJSON && cli.IsTerminal(env.Stdout)
	query := func(ctx context.Context) (_ bool, err error) {
		closedFilter := o.query.ClosedFilter()
		closedFilter.After = tally.LastSequences()
		open, closed, err = source.OpenAndClosed(ctx, o.query.DescribeFilter, closedFilter, o.query.GroupsBy(history.ByClientID))
		if onScreen && !target.IsTotalFailure(err) {
			screen.readLimits(ctx, source, o.query.DescribeFilter, err)
		}
		return len(open)+len(closed)+len(source.Listed) > 0, err
	}
	return w.Run(c.Context(), query, func(queryErr error) error {
		listedNodeIDs := mapSlice(source.Listed, func(l *target.Listing) int32 { return l.NodeID })
		change := tally.Update(time.Now(), open, closed, listedNodeIDs...)
		rows, err := arranger.Arrange(view.Matches{Open: open}) // the groups count only open connections
		if err != nil {
			return err
		}
		if onScreen {
			return screen.draw(o, &change, rows.Groups, rows.Total)
		}
		return o.printChange(env, &change, rows.Groups, rows.Total, queryErr)
	})
}

// rate formats opens or closes per second.
func rate(ch *history.Change, n observe.Count) string {
	switch perSecond := ch.PerSecond(n); {
	case perSecond == nil:
		return textfmt.Unknown
	case n.Lower:
		return fmt.Sprintf("≥%.1f", *perSecond)
	default:
		return fmt.Sprintf("%.1f", *perSecond)
	}
}

// JSONChange is one line in the output of connections watch --format json.
type JSONChange struct {
	Time        time.Time `json:"time"`
	Connections int       `json:"connections"`
	// the number of connections opened since the previous line; null on the first line
	Opened          *int64   `json:"opened"`
	Closed          *int64   `json:"closed"`
	OpenedPerSecond *float64 `json:"openedPerSecond"`
	ClosedPerSecond *float64 `json:"closedPerSecond"`
	// applies to Opened and Closed: "exact", "lower bound" or "unavailable"
	Exactness string           `json:"exactness"`
	GroupBy   string           `json:"groupBy"`
	Groups    []jsonGroupCount `json:"groups"`
	// the number of groups before --limit, if it left some out
	Total  *int            `json:"total,omitempty"`
	Errors []cli.JSONError `json:"errors"`
}

type jsonGroupCount struct {
	jsonGroupName

	Connections int `json:"connections"`
}

// printChange writes one sample of connections watch, as a line of JSON or of key=value pairs. Only the JSON includes
// groups and queryErr. total is the number of groups before --limit.
func (o *connectionsOptions) printChange(env cli.Env, change *history.Change, groups []*history.Group, total int, queryErr error) error {
	now := time.Now().UTC()
	if o.format == cli.FormatJSON {
		return cli.PrintJSONLine(env.Stdout, JSONChange{
			Time: now, Connections: change.Open, Opened: change.Opened.JSON(), Closed: change.Closed.JSON(), OpenedPerSecond: change.PerSecond(change.Opened),
			ClosedPerSecond: change.PerSecond(change.Closed), Exactness: change.Opened.Exactness(), GroupBy: o.query.GroupBy,
			Groups: mapSlice(groups, func(g *history.Group) jsonGroupCount { return jsonGroupCount{o.groupName(g.Name), g.Connections} }),
			Total:  totalIfTruncated(len(groups), total), Errors: cli.JSONErrors(queryErr),
		})
	}
	_, err := fmt.Fprintf(env.Stdout, "time=%s connections=%d opened=%s closed=%s opened_per_s=%s closed_per_s=%s exactness=%q\n",
		now.Format(time.RFC3339), change.Open, change.Opened, change.Closed, rate(change, change.Opened), rate(change, change.Closed), change.Opened.Exactness())
	return err
}
