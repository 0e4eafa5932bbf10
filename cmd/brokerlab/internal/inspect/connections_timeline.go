package inspect

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/internal/observe/view"
)

// timelineOptions holds the flags of brokerlab connections timeline.
type timelineOptions struct {
	cli.BootstrapOptions

	filter admin.TimelineFilter
	format cli.Format
}

func newConnectionsTimeline(env cli.Env) *cobra.Command {
	var o timelineOptions
	c := &cobra.Command{
		Use:   "timeline [ID] (--bootstrap-server host:port | --lab LAB)",
		Short: "Show the history of a connection",
		Long: `Show the events of a connection in order: established, accepted, waits for a rate or a slot (with the limit), admitted,
registered, TLS, authenticated, first request, last active, and closed (by whom and why). A failed connection also
shows the cause, and the certificate subject or user name that the client claimed, which is unverified.

Select a connection by the ID that connections list shows, or select several by client address, port or listener. The
latest come last. The command covers open connections, the last 4,096 closed ones of each broker, and refused ones,
which have no ID.

Each line names its source. The time of "established" comes from the kernel and is accurate to a few milliseconds; the
connection was in the accept queue from then until "accepted". The broker records the other events. The bar shows the
time since the previous event, to scale.

` + labHelp + `

Needs DESCRIBE on the cluster. Exit status: 0, or 1 if a broker did not respond or no connection matches.`,
		Example: `  brokerlab connections timeline --bootstrap-server localhost:9092 --client-address 10.0.0.7
  brokerlab connections timeline --bootstrap-server localhost:9092 --listener PLAINTEXT --limit 1
  brokerlab connections timeline --bootstrap-server localhost:9092 --client-port 41234 --format json`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error { return o.run(c, env, args) },
	}
	o.Kafka = target.NoKafka
	addObserverFlags(c, &o.BootstrapOptions, &o.filter.Nodes, &o.filter.Listener, new(true))
	f := c.Flags()
	addFilter(c, &o.filter.Address, "client-address", "only connections from this IP `address` or CIDR range, such as 10.0.0.0/8")
	f.Int32Var(&o.filter.Port, "client-port", 0, "only connections from this `port` of the client; 0 for any")
	addFilter(c, &o.filter.Listener, "listener", "only connections to the listener with this `NAME`")
	f.Int32Var(&o.filter.Most, "limit", 10, "show only the latest `N` connections of each broker")
	cli.AddFormat(c, &o.format)
	return c
}

func (o *timelineOptions) run(c *cobra.Command, env cli.Env, args []string) error {
	f := o.filter
	if len(args) > 0 {
		f.ID = &args[0]
	}
	const ports = 1 << 16
	switch {
	case f.ID == nil && f.Address == nil && f.Listener == nil && f.Port == 0:
		return cli.Usage("select a connection with its ID, --client-address, --client-port or --listener (see brokerlab connections timeline --help)")
	case o.filter.Port < 0 || o.filter.Port >= ports:
		return cli.Usage(fmt.Sprintf("--client-port: invalid port %d: use 1 to 65535, or 0 for any", o.filter.Port))
	case o.filter.Most < 1:
		return cli.Usage(fmt.Sprintf("--limit must be at least 1, not %d", o.filter.Most))
	}
	if err := view.CheckAddress(f.Address); err != nil {
		return cli.Usage(err.Error())
	}
	found := false
	err := o.WithCluster(c.Context(), env, func(ctx context.Context, cl *admin.Client) error {
		responses, err := cl.DescribeConnectionTimeline(ctx, f)
		for _, a := range responses {
			found = found || len(a.Connections) > 0
		}
		return cli.PrintResponses(env, err, func() error { return o.printTimelines(env, responses, err) })
	})
	if err == nil && !found {
		return cli.Failed(nil)
	}
	return err
}

// JSONTimelines is the output of connections timeline --format json.
type JSONTimelines struct {
	Connections []jsonTimeline       `json:"connections"`
	Brokers     []jsonTimelineBroker `json:"brokers"`
	Errors      []cli.JSONError      `json:"errors"`
}

type jsonTimelineBroker struct {
	NodeID        int32   `json:"nodeId"`
	Matched       int64   `json:"matched"` // the number of matching connections, including those that --limit left out
	CompleteSince *string `json:"completeSince"`
}

type jsonTimeline struct {
	NodeID           int32   `json:"nodeId"`
	ConnectionID     *string `json:"connectionId"` // null for a refused socket
	Principal        *string `json:"principal"`
	ClientAddress    string  `json:"clientAddress"`
	ClientPort       int32   `json:"clientPort"`
	ListenerName     string  `json:"listenerName"`
	SecurityProtocol string  `json:"securityProtocol"`
	SoftwareName     *string `json:"softwareName"`
	SoftwareVersion  *string `json:"softwareVersion"`
	ClientID         *string `json:"clientId"`
	State            string  `json:"state"`
	Reason           *string `json:"reason"`
	ClosedBy         *string `json:"closedBy"`
	// ClosedFor is the principal and address of the operator at whose request the broker closed the connection.
	ClosedFor *string      `json:"closedFor"`
	Failure   *jsonFailure `json:"failure"`
	Events    []jsonEvent  `json:"events"`
}

type jsonEvent struct {
	Name      string  `json:"name"`
	At        *string `json:"at"`
	Micros    int64   `json:"micros"` // the duration in microseconds, if the event is a wait, a hold or an idle period
	Limit     *string `json:"limit"`
	Scope     *string `json:"scope"`
	CountedBy string  `json:"source"`
	Exactness string  `json:"exactness"`
	Detail    *string `json:"detail"`
}

// printTimelines writes the timelines of the connections, as JSON or as charts. With charts, it notes on standard error
// each broker that has no matching connection, or more than --limit. err holds the errors of the brokers that failed,
// and appears only in the JSON.
func (o *timelineOptions) printTimelines(env cli.Env, responses []*protocol.DescribeConnectionTimelineResponse, err error) error {
	if o.format == cli.FormatJSON {
		return cli.PrintJSON(env.Stdout, timelinesToJSON(responses, err))
	}
	var text strings.Builder
	for _, resp := range responses {
		for i := range resp.Connections {
			if text.Len() > 0 {
				text.WriteByte('\n')
			}
			writeTimeline(&text, resp, &resp.Connections[i])
		}
	}
	_, err = io.WriteString(env.Stdout, text.String())
	for _, resp := range responses {
		note := ""
		switch {
		case len(resp.Connections) == 0:
			note = "has no matching connection"
			if resp.CompleteSince != 0 {
				note += "; its history of closed connections is complete since " + textfmt.Time(resp.CompleteSince)
			}
		case resp.Matched > int64(len(resp.Connections)):
			note = fmt.Sprintf("has %d matching connections; showing the last %d (--limit)", resp.Matched, len(resp.Connections))
		}
		if note != "" {
			cli.Noting(env.Stderr)(fmt.Sprintf("broker %d %s", resp.NodeID, note))
		}
	}
	return err
}

// timelinesToJSON combines the brokers' responses and errors into the JSON document of connections timeline.
func timelinesToJSON(responses []*protocol.DescribeConnectionTimelineResponse, queryErr error) JSONTimelines {
	doc := JSONTimelines{Connections: []jsonTimeline{}, Brokers: make([]jsonTimelineBroker, len(responses)), Errors: cli.JSONErrors(queryErr)}
	for i, resp := range responses {
		doc.Brokers[i] = jsonTimelineBroker{resp.NodeID, resp.Matched, textfmt.Timestamp(resp.CompleteSince)}
		for j := range resp.Connections {
			c := &resp.Connections[j]
			row := jsonTimeline{
				NodeID: resp.NodeID, ConnectionID: orNull(c.ConnectionID), Principal: orNull(c.Principal), ClientAddress: c.ClientAddress,
				ClientPort: c.ClientPort, ListenerName: c.ListenerName, SecurityProtocol: c.SecurityProtocol,
				SoftwareName: orNull(c.SoftwareName), SoftwareVersion: orNull(c.SoftwareVersion), ClientID: c.ClientID,
				State: c.State, Reason: orNull(c.Reason), ClosedBy: orNull(c.ClosedBy), ClosedFor: orNull(c.ClosedFor),
				Failure: failureToJSON(c.Failure), Events: make([]jsonEvent, len(c.Events)),
			}
			for k := range c.Events {
				e := &c.Events[k]
				row.Events[k] = jsonEvent{e.Name, microTimestamp(e.At), e.Micros, orNull(e.Limit), orNull(e.Scope), e.CountedBy, e.Exactness, orNull(e.Detail)}
			}
			doc.Connections = append(doc.Connections, row)
		}
	}
	return doc
}

// microTimestamp formats Unix microseconds as a UTC timestamp. It returns nil for 0.
func microTimestamp(micros int64) *string {
	return ptrIf(micros != 0, time.UnixMicro(micros).UTC().Format("2006-01-02T15:04:05.000000Z"))
}

// writeTimeline writes a heading that identifies the connection, and then a line for each event, with a bar for the
// time since the previous event. A connection that is still open gets a final line for its idle time until now.
func writeTimeline(text *strings.Builder, resp *protocol.DescribeConnectionTimelineResponse, conn *protocol.DescribeConnectionTimelineResponseConnection) {
	writeLine := func(s string) {
		for part := range strings.SplitSeq(s, "\n") {
			text.WriteString(textfmt.Truncate(strings.TrimRight(part, " "), textfmt.TableWidth) + "\n")
		}
	}
	client := kafkalist.Traced(resp.NodeID, conn) // the connection as a row of a connection list
	writeLine(fmt.Sprintf("%s to %s (%s) of broker %d, %s, %s", view.Client(&client),
		textfmt.Printable(conn.ListenerName), textfmt.Printable(conn.SecurityProtocol),
		resp.NodeID, textfmt.Printable(conn.Principal), textfmt.Printable(conn.State)))
	if conn.ConnectionID != "" {
		writeLine("id " + textfmt.Printable(conn.ConnectionID))
	}
	if conn.SoftwareName != "" || conn.ClientID != nil {
		writeLine("software " + view.Software(conn.SoftwareName, conn.SoftwareVersion) + ", client-id " + textfmt.Printable(client.Client()))
	}
	if len(conn.Events) == 0 {
		return
	}
	first, last := conn.Events[0].At, conn.Events[len(conn.Events)-1].At
	isOpen := conn.ClosedBy == "" && resp.Time > last
	if isOpen {
		last = resp.Time
	}
	writeLine("from " + time.UnixMicro(first).UTC().Format("2006-01-02T15:04:05.000Z"))
	chart := &waterfall{first, last}
	previous := first
	for i := range conn.Events {
		event := &conn.Events[i]
		writeLine(chart.row(previous, event.At, textfmt.Printable(event.CountedBy), textfmt.Printable(event.Name), view.EventDetail(conn, event, previous)))
		previous = event.At
	}
	text.WriteString(view.FailureLines(conn.Failure))
	if isOpen {
		writeLine(chart.row(previous, last, protocol.CountedByBroker, "now", "idle "+textfmt.Micros(last-previous)))
	}
}

// waterfall draws time spans to scale, one per line. Its fields are the start and the end of the time axis, in Unix
// microseconds.
type waterfall struct{ first, last int64 }

// The layout of a waterfall line: the widths of its fields, and the column at which the description starts. The line is
// indented by two spaces, and two more follow the bar.
const (
	waterfallTimeWidth   = 10
	waterfallSourceWidth = 8
	waterfallEventWidth  = 17
	waterfallBarWidth    = 20
	waterfallTextColumn  = 2 + waterfallTimeWidth + waterfallSourceWidth + waterfallEventWidth + waterfallBarWidth + 2
)

// row formats one event, with a bar for its time span, which is given in Unix microseconds. A description that does not
// fit is wrapped onto further lines.
func (w *waterfall) row(from, to int64, source, event, description string) string {
	sinceStart := "+" + textfmt.Micros(max(to-w.first, 0))
	line := "  " + textfmt.PadGap(sinceStart, waterfallTimeWidth) +
		textfmt.PadGap(source, waterfallSourceWidth) +
		textfmt.PadGap(event, waterfallEventWidth) +
		textfmt.PadGap(w.bar(from, to), waterfallBarWidth+2)
	folded := strings.Split(textfmt.Fold(description, textfmt.TableWidth-waterfallTextColumn), "\n")
	return line + strings.Join(folded, "\n"+strings.Repeat(" ", waterfallTextColumn))
}

// bar draws a time span, which is given in Unix microseconds. A span that is too short for a full block is drawn as a
// thin mark.
func (w *waterfall) bar(from, to int64) string {
	column := func(micros int64) int {
		if w.last <= w.first {
			return 0
		}
		fraction := float64(micros-w.first) / float64(w.last-w.first)
		return int(min(max(fraction, 0), 1) * waterfallBarWidth)
	}
	start, end := column(from), column(to)
	if end <= start {
		return strings.Repeat(" ", min(start, waterfallBarWidth-1)) + "▏"
	}
	return strings.Repeat(" ", start) + strings.Repeat("█", end-start)
}
