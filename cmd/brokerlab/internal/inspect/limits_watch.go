package inspect

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe"
)

func newLimitsWatch(env cli.Env) *cobra.Command {
	var o limitsOptions
	w := &cli.Watcher{Env: env}
	c := &cobra.Command{
		Use:   "watch (--bootstrap-server host:port | --lab LAB)",
		Short: "Watch limits, their usage and waiting connections",
		Long: `Show limits, their usage and waiting connections repeatedly, until interrupted or --count times.

` + listenersHelp + ` Below are the limits that are set, the busiest addresses and the quotas, as in limits show.

Other output gets one line of key=value pairs per listener and sample, or one JSON document per sample with --format
json. An unknown value or an unset limit is "-".

A broker is named on standard error when it stops responding and when it responds again.

` + labHelp + `

Needs DESCRIBE on the cluster. Exit status: 1 if a broker did not respond to the last sample, otherwise 0.`,
		Example: `  brokerlab limits watch --bootstrap-server localhost:9092 --count 3
  brokerlab limits watch --bootstrap-server localhost:9092 --listener SSL --interval 200ms --count 2
  brokerlab limits watch --bootstrap-server localhost:9092 --format json --count 1`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := w.Validate(); err != nil {
				return err
			}
			return o.runWatch(c, env, w)
		},
	}
	const defaultAddresses = 3 // show few addresses, so that the screen fits a terminal
	o.addFlags(c, defaultAddresses)
	w.AddFlags(c)
	return c
}

// runWatch runs limits watch. It prints each sample of the brokers' limits as a line of JSON, as a redrawn screen on a
// terminal, or else as lines of key=value pairs.
func (o *limitsOptions) runWatch(c *cobra.Command, env cli.Env, w *cli.Watcher) error {
	if err := o.validate(); err != nil {
		return err
	}
	cl, err := o.Open(env, w)
	if err != nil {
		return err
	}
	defer cl.Kgo.Close()
	var responses []*protocol.DescribeLimitsResponse
	query := func(ctx context.Context) (bool, error) {
		err := cl.Call(ctx, func(ctx context.Context) (err error) {
			responses, err = observe.Limits(ctx, cl.Admin, &o.Selection, o.filter)
			return err
		})
		return len(responses) > 0, err
	}
	// keep watching through an outage, except with --pid: a process that has exited cannot recover
	if len(o.PIDs) == 0 {
		w.Outlast(o.format, cli.FailedSample)
	}
	var screen listenerScreen
	return w.Run(c.Context(), query, func(queryErr error) error {
		withoutHeld := mapSlice(responses, observe.WithoutHeld)
		switch {
		case o.format == cli.FormatJSON:
			return cli.PrintJSONLine(env.Stdout, limitResponsesToJSON(withoutHeld, queryErr))
		case cli.IsTerminal(env.Stdout):
			return drawLimits(w, &screen, responses)
		}
		var text strings.Builder
		for _, resp := range withoutHeld {
			writeLimitLines(&text, resp)
		}
		_, err := io.WriteString(env.Stdout, text.String())
		return err
	})
}

// drawLimits draws one sample of all brokers on the terminal: their listeners, held sockets, configured limits, busiest
// addresses and client quotas. It also adds the sample to the trends in screen.
func drawLimits(w *cli.Watcher, screen *listenerScreen, responses []*protocol.DescribeLimitsResponse) error {
	var text strings.Builder
	var sources []string
	for _, resp := range responses {
		sources = append(sources, limitSources(resp))
	}
	slices.Sort(sources)
	fmt.Fprintf(&text, "%s  %s\n", time.Now().UTC().Format(time.RFC3339), strings.Join(slices.Compact(sources), "\n"))
	// The numbers are the columns that are truncated if a table is too wide.
	err := errors.Join(
		screen.write(&text, responses),
		writeScreenTable(&text, rowsByNode(responses, heldRows), 1, 2),
		writeScreenTable(&text, rowsByNode(mapSlice(responses, observe.WithoutHeld), setLimitRows), 2, 6),
		writeScreenTable(&text, rowsByNode(responses, addressRows), 1, 6),
	)
	for _, resp := range responses {
		var quotas strings.Builder
		err = errors.Join(err, writeQuotas(&quotas, resp.ClientQuotas))
		if quotas.Len() > 0 {
			fmt.Fprintf(&text, "\nbroker %d:%s", resp.NodeID, quotas.String())
		}
	}
	if err != nil {
		return err
	}
	return w.Draw(text.String())
}

// setLimitRows is the table of limits without those that are not set, and without the listeners' copies of the broker's.
func setLimitRows(a *protocol.DescribeLimitsResponse) [][]string {
	set := *a
	set.Limits = slices.DeleteFunc(slices.Clone(a.Limits), func(l protocol.DescribeLimitsResponseLimit) bool {
		return l.Value == protocol.NoLimit || l.ListenerName != "" && l.SetBy == l.Name
	})
	return limitRows(&set)
}

// rowsByNode calls buildTable for each broker's response, and joins the results into one table with an additional first
// column for the node ID.
func rowsByNode(responses []*protocol.DescribeLimitsResponse, buildTable func(*protocol.DescribeLimitsResponse) [][]string) (rows [][]string) {
	for _, resp := range responses {
		brokerRows := buildTable(resp)
		if rows == nil {
			rows = append(rows, slices.Concat([]string{"NODE"}, brokerRows[0]))
		}
		for _, row := range brokerRows[1:] {
			rows = append(rows, slices.Concat([]string{strconv.Itoa(int(resp.NodeID))}, row))
		}
	}
	return rows
}

// writeLimitLines writes a line of key=value pairs for each listener of a broker.
func writeLimitLines(text *strings.Builder, resp *protocol.DescribeLimitsResponse) {
	for i := range resp.Listeners {
		l := &resp.Listeners[i]
		address := textfmt.Unknown
		if l.Held != nil {
			address = textfmt.Printable(l.Held.Address)
		}
		fmt.Fprintf(text, "time=%s node=%d listener=%s open=%s max=%s broker_open=%s broker_max=%s ssl_open=%s ssl_max=%s"+
			" accept_queue=%s overflows=%s held=%s held_address=%s held_by_rate=%s queued=%s blocked=%s next=%q\n",
			textfmt.Time(resp.Time), resp.NodeID, textfmt.Printable(l.ListenerName), observe.CountOf(l.Connections).String(), limitValueText(resp, "max.connections", l.ListenerName),
			limitUsageText(resp, "max.connections"), limitValueText(resp, "max.connections", ""), limitUsageText(resp, "max.ssl.connections"), limitValueText(resp, "max.ssl.connections", ""),
			strings.ReplaceAll(formatQueueLength(&l.AcceptQueue), " of ", "/"), formatOverflows(&l.AcceptQueue), heldCount(resp, l), address,
			observe.CountOf(l.Throttled).String(), observe.CountOf(l.Queued).String(), formatPercent(l.BlockedOneMinute), observe.NextPhrase(&l.Next))
	}
}

// limitValueText formats the value of a listener's limit, or of the broker-wide limit if listener is "". It returns a
// dash if the limit is not set.
func limitValueText(resp *protocol.DescribeLimitsResponse, name, listener string) string {
	l := observe.FindLimit(resp, name, listener)
	if l == nil || l.Value == protocol.NoLimit {
		return textfmt.Unknown
	}
	return strconv.FormatInt(l.Value, 10)
}

// limitUsageText formats the usage of a broker-wide limit. It returns a dash if the broker does not report that limit.
func limitUsageText(resp *protocol.DescribeLimitsResponse, name string) string {
	l := observe.FindLimit(resp, name, "")
	if l == nil {
		return textfmt.Unknown
	}
	return formatQuantity(l, l.InUse)
}
