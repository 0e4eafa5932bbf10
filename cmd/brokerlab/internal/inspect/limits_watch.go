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
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/textfmt"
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
	const most = 3 // so that the picture fits a terminal
	o.flags(c, most)
	w.AddFlags(c)
	return c
}

func (o *limitsOptions) runWatch(c *cobra.Command, env cli.Env, w *cli.Watcher) error {
	if err := o.validate(); err != nil {
		return err
	}
	cl, err := o.Open(env, w)
	if err != nil {
		return err
	}
	defer cl.Kgo.Close()
	var answers []*protocol.DescribeLimitsResponse
	ask := func(ctx context.Context) (bool, error) {
		err := cl.Call(ctx, func(ctx context.Context) (err error) {
			answers, err = observe.Limits(ctx, cl.Admin, &o.Selection, o.filter)
			return err
		})
		return len(answers) > 0, err
	}
	if len(o.PIDs) == 0 { // a process does not come back
		w.Outlast(o.format, cli.FailedSample)
	}
	var screen listenerScreen
	return w.Run(c.Context(), ask, func(asked error) error {
		corrected := each(answers, observe.WithoutHeld)
		switch {
		case o.format == cli.FormatJSON:
			return cli.PrintJSONLine(env.Stdout, jsonOfAnswers(corrected, asked))
		case cli.IsTerminal(env.Stdout):
			return drawLimits(w, &screen, answers)
		}
		var text strings.Builder
		for _, a := range corrected {
			writeLimitLines(&text, a)
		}
		_, err := io.WriteString(env.Stdout, text.String())
		return err
	})
}

// drawLimits shows all brokers on one screen.
func drawLimits(w *cli.Watcher, screen *listenerScreen, answers []*protocol.DescribeLimitsResponse) error {
	var text strings.Builder
	var sources []string
	for _, a := range answers {
		sources = append(sources, limitSources(a))
	}
	slices.Sort(sources)
	fmt.Fprintf(&text, "%s  %s\n", time.Now().UTC().Format(time.RFC3339), strings.Join(slices.Compact(sources), "\n"))
	err := errors.Join(
		screen.write(&text, answers),
		writeScreenTable(&text, rowsByNode(answers, heldRows), 1, 2),
		writeScreenTable(&text, rowsByNode(each(answers, observe.WithoutHeld), setLimitRows), 2, 6),
		writeScreenTable(&text, rowsByNode(answers, addressRows), 1, 6),
	)
	for _, a := range answers {
		var quotas strings.Builder
		err = errors.Join(err, writeQuotas(&quotas, a.ClientQuotas))
		if quotas.Len() > 0 {
			fmt.Fprintf(&text, "\nbroker %d:%s", a.NodeID, quotas.String())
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

// rowsByNode joins the tables of brokers into one, whose first column is the broker.
func rowsByNode(answers []*protocol.DescribeLimitsResponse, table func(*protocol.DescribeLimitsResponse) [][]string) (rows [][]string) {
	for _, a := range answers {
		own := table(a)
		if rows == nil {
			rows = append(rows, slices.Concat([]string{"NODE"}, own[0]))
		}
		for _, row := range own[1:] {
			rows = append(rows, slices.Concat([]string{strconv.Itoa(int(a.NodeID))}, row))
		}
	}
	return rows
}

// writeLimitLines writes a line for each listener of a broker.
func writeLimitLines(text *strings.Builder, a *protocol.DescribeLimitsResponse) {
	for i := range a.Listeners {
		l := &a.Listeners[i]
		address := textfmt.Unknown
		if l.Held != nil {
			address = textfmt.Shown(l.Held.Address)
		}
		fmt.Fprintf(text, "time=%s node=%d listener=%s open=%s max=%s broker_open=%s broker_max=%s ssl_open=%s ssl_max=%s"+
			" accept_queue=%s overflows=%s held=%s held_address=%s held_by_rate=%s queued=%s blocked=%s next=%q\n",
			textfmt.Time(a.Time), a.NodeID, textfmt.Shown(l.ListenerName), observe.CountOf(l.Connections).String(), maxOf(a, "max.connections", l.ListenerName),
			useOf(a, "max.connections"), maxOf(a, "max.connections", ""), useOf(a, "max.ssl.connections"), maxOf(a, "max.ssl.connections", ""),
			strings.ReplaceAll(queueLength(&l.AcceptQueue), " of ", "/"), overflows(&l.AcceptQueue), heldCount(a, l), address,
			observe.CountOf(l.Throttled).String(), observe.CountOf(l.Queued).String(), percent(l.BlockedOneMinute), observe.NextPhrase(&l.Next))
	}
}

func maxOf(a *protocol.DescribeLimitsResponse, name, listener string) string {
	l := observe.LimitOf(a, name, listener)
	if l == nil || l.Value == protocol.NoLimit {
		return textfmt.Unknown
	}
	return strconv.FormatInt(l.Value, 10)
}

func useOf(a *protocol.DescribeLimitsResponse, name string) string {
	l := observe.LimitOf(a, name, "")
	if l == nil {
		return textfmt.Unknown
	}
	return quantity(l, l.InUse)
}
