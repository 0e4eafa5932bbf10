package inspect

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// watchRows is how many groups fit a terminal beside the shell's own lines, unless --limit says otherwise.
const watchRows = 20

func newConnectionsWatch(env cli.Env) *cobra.Command {
	var o connectionsOptions
	w := &cli.Watching{Env: env}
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
	cli.AddBootstrap(c, &o.BootstrapOptions)
	addListFilters(c, &o)
	addOwnFilters(c, &o, "")
	addGrouping(c, &o, groupListener)
	addOrder(c, &o.orderOptions, watchRows)
	w.AddFlags(c)
	cli.AddFormat(c, &o.format)
	o.addTargets(c, env)
	return c
}

// tally follows the connections of brokers from one look to the next.
type tally struct {
	brokers map[int32]*seen
	at      time.Time // of the last look
}

// seen is what the last look at a broker showed.
type seen struct {
	open        map[string]bool // by connection id
	vanished    map[string]bool // gone from the list, and not yet told of as closed
	incarnation int64
	sequence    int64
	remembers   bool // the broker told of closed connections
}

// change is what happened between two looks.
type change struct {
	open, opened, closed int
	known                bool // there was a look before
	lower                bool // opened and closed may have been more
	elapsed              time.Duration
}

// after is what the brokers are asked for: only what closed since the last look.
func (t *tally) after() map[int32]int64 {
	all := map[int32]int64{}
	for node, s := range t.brokers {
		all[node] = s.sequence
	}
	return all
}

// look takes the lists of those brokers that answered, and what they told of closed connections. listed are nodes that
// answered although they may have neither.
func (t *tally) look(now time.Time, open []member, closed []*protocol.DescribeClosedConnectionsResponse, listed ...int32) change {
	ch := change{open: len(open), known: !t.at.IsZero(), elapsed: now.Sub(t.at)}
	t.at = now
	current := map[int32]map[string]bool{}
	for _, node := range listed {
		current[node] = map[string]bool{}
	}
	for i := range open {
		ids := current[open[i].NodeID]
		if ids == nil {
			ids = map[string]bool{}
			current[open[i].NodeID] = ids
		}
		ids[open[i].ConnectionID] = true
	}
	told := map[int32]*protocol.DescribeClosedConnectionsResponse{}
	for _, a := range closed {
		told[a.NodeID] = a
		if current[a.NodeID] == nil {
			current[a.NodeID] = map[string]bool{}
		}
	}
	for node, ids := range current {
		before := t.brokers[node]
		if before != nil {
			opened, ended, lower := before.until(ids, told[node])
			ch.opened, ch.closed, ch.lower = ch.opened+opened, ch.closed+ended, ch.lower || lower
		} else if ch.known {
			ch.lower = true // a broker that was not there before
		}
		t.brokers[node] = before.next(ids, told[node])
	}
	return ch
}

// until counts what happened to a broker's connections until ids are open and answer tells of those that closed.
func (s *seen) until(ids map[string]bool, answer *protocol.DescribeClosedConnectionsResponse) (opened, ended int, lower bool) {
	gone := map[string]bool{}
	if answer != nil {
		for i := range answer.Connections {
			if id := answer.Connections[i].ConnectionID; id != "" && !s.vanished[id] {
				gone[id] = true
			}
		}
		lower = answer.Incarnation != s.incarnation || answer.Sequence-s.sequence > int64(answer.Capacity)
	}
	for id := range s.open {
		if !ids[id] {
			gone[id] = true
		}
	}
	for id := range ids {
		if !s.open[id] {
			opened++
		}
	}
	for id := range gone {
		if !s.open[id] && !ids[id] {
			opened++
		}
	}
	return opened, len(gone), lower || answer == nil
}

// next is what is kept for the next look. s may be nil.
func (s *seen) next(ids map[string]bool, answer *protocol.DescribeClosedConnectionsResponse) *seen {
	n := &seen{open: ids, vanished: map[string]bool{}}
	if s != nil {
		for id := range s.open {
			if !ids[id] {
				n.vanished[id] = true
			}
		}
	}
	if answer == nil {
		return n
	}
	n.remembers, n.incarnation, n.sequence = true, answer.Incarnation, answer.Sequence
	for i := range answer.Connections { // told of: neither open any more nor to be told of again
		delete(n.open, answer.Connections[i].ConnectionID)
		delete(n.vanished, answer.Connections[i].ConnectionID)
	}
	return n
}

// rate prints a number of a second.
func (ch *change) rate(n int) string {
	if !ch.known {
		return textfmt.Unknown
	}
	text := strconv.FormatFloat(ch.perSecond(n), 'f', 1, 64)
	if ch.lower {
		return "≥" + text
	}
	return text
}

func (ch *change) perSecond(n int) float64 {
	const tenth = 10
	return math.Round(float64(n)/max(ch.elapsed.Seconds(), time.Millisecond.Seconds())*tenth) / tenth
}

func (o *connectionsOptions) runWatch(c *cobra.Command, env cli.Env, w *cli.Watching) error {
	if err := o.validate(c); err != nil {
		return err
	}
	name, err := o.grouping()
	if err != nil {
		return cli.Usage(err.Error())
	}
	order, err := arrange(&o.orderOptions, groupColumns())
	if err != nil {
		return err
	}
	src, screen := o.source(env), &connectionsScreen{w: w}
	if src.brokers != nil { // one client for all samples
		cl, err := o.Open(env, w)
		if err != nil {
			return err
		}
		defer cl.Kgo.Close()
		screen.cluster = cl
		src.brokers = func(ctx context.Context, ask askBrokers) error {
			return cl.Call(ctx, func(ctx context.Context) error { return ask(ctx, cl.Admin) })
		}
	}
	if src.brokers != nil || o.kafka.lab { // the process of --pid does not come back
		w.Outlast(o.format, cli.FailedSample)
	}
	f, t := o.filter(c), &tally{brokers: map[int32]*seen{}}
	since := closedFilter(f)
	var open []member
	var closed []*protocol.DescribeClosedConnectionsResponse
	onScreen := o.format != cli.FormatJSON && cli.IsTerminal(env.Stdout)
	ask := func(ctx context.Context) (_ bool, err error) {
		since.After = t.after()
		open, closed, err = src.openAndClosed(ctx, f, since)
		if onScreen && !target.Nobody(err) {
			screen.readLimits(ctx, src, f, err)
		}
		return len(open)+len(closed)+len(src.kafkaNodes()) > 0, err
	}
	return w.Run(c.Context(), ask, func(asked error) error {
		ch := t.look(time.Now(), open, closed, src.kafkaNodes()...)
		all := groups(name, open, historyOf(nil))
		total := len(all)
		if onScreen {
			return screen.draw(o, &ch, order(all), total)
		}
		return o.printChange(env, &ch, order(all), total, asked)
	})
}

// JSONChange is one line of watch with --format json.
type JSONChange struct {
	Time            time.Time        `json:"time"`
	Connections     int              `json:"connections"`
	Opened          *int             `json:"opened"` // since the line before; null on the first
	Closed          *int             `json:"closed"`
	OpenedPerSecond *float64         `json:"openedPerSecond"`
	ClosedPerSecond *float64         `json:"closedPerSecond"`
	Exactness       string           `json:"exactness"` // of what opened and closed: exact, lower bound or unavailable
	GroupBy         string           `json:"groupBy"`
	Groups          []jsonGroupCount `json:"groups"`
	Total           *int             `json:"total,omitempty"` // groups before --limit
	Errors          []cli.JSONError  `json:"errors"`
}

type jsonGroupCount struct {
	Group       *string `json:"group"`
	Connections int     `json:"connections"`
}

func (o *connectionsOptions) printChange(env cli.Env, ch *change, all []group, total int, asked error) error {
	at := time.Now().UTC()
	if o.format == cli.FormatJSON {
		doc := JSONChange{
			Time: at, Connections: ch.open, Exactness: tallied{ch.known, ch.lower}.exactness(), GroupBy: o.groupBy,
			Groups: make([]jsonGroupCount, len(all)), Total: cutTotal(len(all), total), Errors: cli.JSONErrors(asked),
		}
		if ch.known {
			doc.Opened, doc.Closed = &ch.opened, &ch.closed
			doc.OpenedPerSecond, doc.ClosedPerSecond = new(ch.perSecond(ch.opened)), new(ch.perSecond(ch.closed))
		}
		for i := range all {
			doc.Groups[i] = jsonGroupCount{orNull(all[i].name), all[i].connections}
		}
		return cli.PrintJSONLine(env.Stdout, doc)
	}
	count := tallied{ch.known, ch.lower}
	_, err := fmt.Fprintf(env.Stdout, "time=%s connections=%d opened=%s closed=%s opened_per_s=%s closed_per_s=%s exactness=%q\n",
		at.Format(time.RFC3339), ch.open, count.number(ch.opened), count.number(ch.closed), ch.rate(ch.opened), ch.rate(ch.closed), count.exactness())
	return err
}
