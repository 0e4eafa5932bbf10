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
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/internal/observe/view"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// timelineOptions are the flags of brokerlab connections timeline.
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
	observing(c, &o.BootstrapOptions, &o.filter.Nodes, &o.filter.Listener, new(true))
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
		answers, err := cl.DescribeConnectionTimeline(ctx, f)
		for _, a := range answers {
			found = found || len(a.Connections) > 0
		}
		return cli.PrintResponses(env, err, func() error { return o.printTimelines(env, answers, err) })
	})
	if err == nil && !found {
		return cli.Failed(nil)
	}
	return err
}

// JSONTimelines is the document of connections timeline with --format json.
type JSONTimelines struct {
	Connections []jsonTimeline       `json:"connections"`
	Brokers     []jsonTimelineBroker `json:"brokers"`
	Errors      []cli.JSONError      `json:"errors"`
}

type jsonTimelineBroker struct {
	NodeID        int32   `json:"nodeId"`
	Matched       int64   `json:"matched"` // more than are listed where --limit has left some out
	CompleteSince *string `json:"completeSince"`
}

type jsonTimeline struct {
	NodeID           int32        `json:"nodeId"`
	ConnectionID     *string      `json:"connectionId"` // null of a refused socket
	Principal        *string      `json:"principal"`
	ClientAddress    string       `json:"clientAddress"`
	ClientPort       int32        `json:"clientPort"`
	ListenerName     string       `json:"listenerName"`
	SecurityProtocol string       `json:"securityProtocol"`
	SoftwareName     *string      `json:"softwareName"`
	SoftwareVersion  *string      `json:"softwareVersion"`
	ClientID         *string      `json:"clientId"`
	State            string       `json:"state"`
	Reason           *string      `json:"reason"`
	ClosedBy         *string      `json:"closedBy"`
	ClosedFor        *string      `json:"closedFor"` // who asked an operator's close
	Failure          *jsonFailure `json:"failure"`
	Events           []jsonEvent  `json:"events"`
}

type jsonEvent struct {
	Name      string  `json:"name"`
	At        *string `json:"at"`
	Micros    int64   `json:"micros"` // of a wait, a hold, or idleness
	Limit     *string `json:"limit"`
	Scope     *string `json:"scope"`
	CountedBy string  `json:"source"`
	Exactness string  `json:"exactness"`
	Detail    *string `json:"detail"`
}

func (o *timelineOptions) printTimelines(env cli.Env, answers []*protocol.DescribeConnectionTimelineResponse, err error) error {
	if o.format == cli.FormatJSON {
		return cli.PrintJSON(env.Stdout, jsonOfTimelines(answers, err))
	}
	var text strings.Builder
	for _, a := range answers {
		for i := range a.Connections {
			if text.Len() > 0 {
				text.WriteByte('\n')
			}
			writeTimeline(&text, a, &a.Connections[i])
		}
	}
	_, err = io.WriteString(env.Stdout, text.String())
	for _, a := range answers {
		note := ""
		switch {
		case len(a.Connections) == 0:
			note = "has no matching connection"
			if a.CompleteSince != 0 {
				note += "; its history of closed connections is complete since " + textfmt.Time(a.CompleteSince)
			}
		case a.Matched > int64(len(a.Connections)):
			note = fmt.Sprintf("has %d matching connections; showing the last %d (--limit)", a.Matched, len(a.Connections))
		}
		if note != "" {
			cli.Noting(env.Stderr)(fmt.Sprintf("broker %d %s", a.NodeID, note))
		}
	}
	return err
}

func jsonOfTimelines(answers []*protocol.DescribeConnectionTimelineResponse, err error) JSONTimelines {
	doc := JSONTimelines{Connections: []jsonTimeline{}, Brokers: make([]jsonTimelineBroker, len(answers)), Errors: cli.JSONErrors(err)}
	for i, a := range answers {
		doc.Brokers[i] = jsonTimelineBroker{a.NodeID, a.Matched, textfmt.Timestamp(a.CompleteSince)}
		for j := range a.Connections {
			c := &a.Connections[j]
			row := jsonTimeline{
				NodeID: a.NodeID, ConnectionID: orNull(c.ConnectionID), Principal: orNull(c.Principal), ClientAddress: c.ClientAddress,
				ClientPort: c.ClientPort, ListenerName: c.ListenerName, SecurityProtocol: c.SecurityProtocol,
				SoftwareName: orNull(c.SoftwareName), SoftwareVersion: orNull(c.SoftwareVersion), ClientID: c.ClientID,
				State: c.State, Reason: orNull(c.Reason), ClosedBy: orNull(c.ClosedBy), ClosedFor: orNull(c.ClosedFor),
				Failure: jsonOfFailure(kafkalist.FailureOf(c.Reason, c.Failure)), Events: make([]jsonEvent, len(c.Events)),
			}
			for k := range c.Events {
				e := &c.Events[k]
				row.Events[k] = jsonEvent{e.Name, instant(e.At), e.Micros, orNull(e.Limit), orNull(e.Scope), e.CountedBy, e.Exactness, orNull(e.Detail)}
			}
			doc.Connections = append(doc.Connections, row)
		}
	}
	return doc
}

// instant is timestamp to the microsecond.
func instant(micros int64) *string {
	return only(micros != 0, time.UnixMicro(micros).UTC().Format("2006-01-02T15:04:05.000000Z"))
}

// writeTimeline writes one connection: who it is, then a line for each thing that happened to it.
func writeTimeline(text *strings.Builder, a *protocol.DescribeConnectionTimelineResponse, c *protocol.DescribeConnectionTimelineResponseConnection) {
	line := func(s string) {
		for one := range strings.SplitSeq(s, "\n") {
			text.WriteString(textfmt.Truncate(strings.TrimRight(one, " "), textfmt.TableWidth) + "\n")
		}
	}
	client := kafkalist.Traced(a.NodeID, c)
	line(fmt.Sprintf("%s to %s (%s) of broker %d, %s, %s", view.Client(&client), textfmt.Shown(c.ListenerName), textfmt.Shown(c.SecurityProtocol), a.NodeID, textfmt.Shown(c.Principal), textfmt.Shown(c.State)))
	if c.ConnectionID != "" {
		line("id " + textfmt.Shown(c.ConnectionID))
	}
	if c.SoftwareName != "" || c.ClientID != nil {
		line("software " + view.Software(c.SoftwareName, c.SoftwareVersion) + ", client-id " + textfmt.Shown(client.Client()))
	}
	if len(c.Events) == 0 {
		return
	}
	first, last := c.Events[0].At, c.Events[len(c.Events)-1].At
	open := c.ClosedBy == "" && a.Time > last
	if open {
		last = a.Time
	}
	line("from " + time.UnixMicro(first).UTC().Format("2006-01-02T15:04:05.000Z"))
	scale := &waterfall{first, last}
	before := first
	for i := range c.Events {
		e := &c.Events[i]
		line(scale.row(before, e.At, textfmt.Shown(e.CountedBy), textfmt.Shown(e.Name), view.Happening(c, e, before)))
		before = e.At
	}
	text.WriteString(view.FailureLines(kafkalist.FailureOf(c.Reason, c.Failure)))
	if open {
		line(scale.row(before, last, protocol.CountedByBroker, "now", "idle "+textfmt.Micros(last-before)))
	}
}

// waterfall draws spans of time to scale, one below the other. The moments are microseconds.
type waterfall struct{ first, last int64 }

// The columns of a line; the rest is for what there is to say.
const (
	waterfallWidth = 20
	waterfallText  = 2 + 10 + 8 + 17 + waterfallWidth + 2
)

// row is a line with the span from one moment to another; what does not fit it stands below.
func (w *waterfall) row(from, to int64, source, event, said string) string {
	line := "  " + textfmt.PadGap("+"+textfmt.Micros(max(to-w.first, 0)), 10) + textfmt.PadGap(source, 8) + textfmt.PadGap(event, 17) + textfmt.PadGap(w.bar(from, to), waterfallWidth+2)
	folded := strings.Split(textfmt.Fold(said, textfmt.TableWidth-waterfallText), "\n")
	return line + strings.Join(folded, "\n"+strings.Repeat(" ", waterfallText))
}

// bar is the span itself: at least a mark where it ends.
func (w *waterfall) bar(from, to int64) string {
	at := func(moment int64) int {
		if w.last <= w.first {
			return 0
		}
		share := float64(moment-w.first) / float64(w.last-w.first)
		return int(min(max(share, 0), 1) * waterfallWidth)
	}
	start, end := at(from), at(to)
	if end <= start {
		return strings.Repeat(" ", min(start, waterfallWidth-1)) + "▏"
	}
	return strings.Repeat(" ", start) + strings.Repeat("█", end-start)
}
