//go:build linux

package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/bench/connbench"
	"github.com/brokerlab/brokerlab/internal/observe/kernelsource"
	"github.com/brokerlab/brokerlab/internal/observe/reconcile"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// reconcileOptions holds the flags of brokerlab kernel reconcile.
type reconcileOptions struct {
	cluster cli.BootstrapOptions
	pid     int
	format  cli.Format
	reads   int
	pause   time.Duration
}

func newKernelReconcile(env cli.Env) *cobra.Command {
	var o reconcileOptions
	c := &cobra.Command{
		Use:   "reconcile (--bootstrap-server HOST:PORT | --lab LAB)",
		Short: "Compare each broker's connection list with the kernel's count",
		Long: `Compare each broker's connection list with the kernel's count, per listener. Differences with a known cause get a
column:

  QUEUE      in the kernel's accept queue
  HELD       held by the acceptor
  PENDING    waiting for a network thread
  CLOSING    being closed
  CHANGED    opened or closed while the two sides were read
  UNCOUNTED  listed, but missing from a kernel count that is a lower bound

Any other difference is KERNEL ONLY or BROKER ONLY. It is reported only if it persists over --reads readings.

With --pid this command counts the kernel's side itself, in the network namespace of that process, and compares the
brokers that run there. Use it for a broker in a container that may not load BPF programs. It connects to the brokers
from inside that namespace, or from this one if that fails.

Exit status: 0 if every difference is explained; 1 if one is not, or if a broker did not respond (it is named on
standard error, and the others are still compared); 2 if the comparison could not be made.`,
		Example: `  brokerlab kernel reconcile --bootstrap-server broker1:9092
  brokerlab kernel reconcile --bootstrap-server broker1:9092 --node 1 --node 2
  sudo brokerlab kernel reconcile --bootstrap-server localhost:9092 --pid 4242
  brokerlab kernel reconcile --bootstrap-server broker1:9092 --format json`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return runReconcile(c.Context(), env, &o) },
	}
	cli.AddBootstrap(c, &o.cluster)
	cli.AddNodes(c, &o.cluster)
	o.cluster.Kafka = target.NoKafka
	addPID(c, &o.pid)
	cli.AddFormat(c, &o.format)
	c.Flags().IntVar(&o.reads, "reads", 5, "number of `readings` over which a difference must persist")
	c.Flags().DurationVar(&o.pause, "pause", 300*time.Millisecond, "`time` between two readings")
	return c
}

func runReconcile(ctx context.Context, env cli.Env, o *reconcileOptions) error {
	if o.reads < 2 {
		return cli.Usage(fmt.Sprintf("--reads must be at least 2, not %d: a difference in one reading may only be a delay", o.reads))
	}
	results, err := o.compare(ctx, env)
	if err != nil && len(results) == 0 {
		return cli.NotRun(err)
	}
	queryErr := err
	if o.format == cli.FormatJSON {
		all := results
		for _, b := range cli.JSONErrors(queryErr) {
			all = append(all, reconcile.Broker{Node: b.NodeID, Listeners: []reconcile.Result{}, Error: b.Error})
		}
		err = cli.PrintJSON(env.Stdout, all)
	} else {
		err = printReconciled(env.Stdout, results)
	}
	if err != nil {
		return err
	}
	brokerErr := cli.ReportBrokerErrors(env, queryErr)
	if slices.ContainsFunc(results, func(r reconcile.Broker) bool { return r.Mode == broker.KernelModeOff }) {
		return cli.NotRun(errors.New("a broker's sockets are not counted: set kernel.accounting=auto there, or use --pid"))
	}
	if slices.ContainsFunc(results, func(r reconcile.Broker) bool { return !r.Explained }) {
		return cli.Failed(errors.New("there are unexplained differences"))
	}
	return brokerErr
}

// compare compares each broker's connections with the kernel's counts. Without --pid, the brokers report these counts
// themselves. With --pid, the counts are read for that process on this machine, and the client connects from the
// network namespace of that process.
func (o *reconcileOptions) compare(ctx context.Context, env cli.Env) (results []reconcile.Broker, err error) {
	if o.pid == 0 {
		err = o.cluster.WithCluster(ctx, env, func(ctx context.Context, adm *admin.Client) (err error) {
			results, err = reconcile.Cluster(ctx, adm, o.reads, o.pause, o.cluster.IDs...)
			return err
		})
		return results, err
	}
	source, err := kernelsource.InProcess(o.pid, kernelsource.Options{})
	if err != nil {
		return nil, err
	}
	defer source.Close() //nolint:errcheck // the source only reads counts, so a failed Close does not matter
	o.cluster.More = func(config *admin.ClientConfig) []kgo.Opt {
		dial := connbench.Dial(kernelsource.Dialer(o.pid))
		if config.Security.TLS != nil {
			dial = dial.TLS(config.Security.TLS)
		}
		// kgo rejects a dialer together with a TLS config, and dial already performs the TLS handshake
		return []kgo.Opt{kgo.DialTLSConfig(nil), kgo.Dialer(dial)}
	}
	err = o.cluster.WithCluster(ctx, env, func(ctx context.Context, adm *admin.Client) (err error) {
		results, err = reconcile.Observed(ctx, adm, source, o.reads, o.pause, o.cluster.IDs...)
		return err
	})
	if errors.Is(err, reconcile.ErrNotThere) {
		err = fmt.Errorf("--pid %d: %w", o.pid, err)
	}
	return results, err
}

func printReconciled(w io.Writer, results []reconcile.Broker) error {
	var text strings.Builder
	for i := range results {
		r := &results[i]
		if i > 0 {
			text.WriteByte('\n')
		}
		fmt.Fprintf(&text, "broker %d: kernel side is %s (%s)", r.Node, r.Exactness, r.Mode)
		if r.Why != "" {
			fmt.Fprintf(&text, ": %s", r.Why)
		}
		text.WriteByte('\n')
		textfmt.Columns(&text, reconcileRows(r), textfmt.AlignRight)
		writeUnexplained(&text, r)
	}
	_, err := io.WriteString(w, text.String())
	return err
}

// reconcileRows returns the table for one broker. The columns that explain differences between the two counts, such as
// HANDSHAKING, appear only if some listener has a connection in them.
func reconcileRows(r *reconcile.Broker) [][]string {
	type column struct {
		name   string
		always bool
		count  func(*reconcile.Result) int64
	}
	columns := []column{
		{"KERNEL", true, func(l *reconcile.Result) int64 { return l.Kernel }},
		{"BROKER", true, func(l *reconcile.Result) int64 { return l.Broker }},
		{"MATCHED", true, func(l *reconcile.Result) int64 { return l.Matched }},
		{"HANDSHAKING", false, func(l *reconcile.Result) int64 { return l.Handshaking }},
		{"QUEUE", false, func(l *reconcile.Result) int64 { return l.AcceptQueue }},
		{"HELD", false, func(l *reconcile.Result) int64 { return l.Held }},
		{"PENDING", false, func(l *reconcile.Result) int64 { return l.Queued }},
		{"CLOSING", false, func(l *reconcile.Result) int64 { return l.Closing }},
		{"CHANGED", false, func(l *reconcile.Result) int64 { return l.Changed }},
		{"UNCOUNTED", false, func(l *reconcile.Result) int64 { return l.Uncounted }},
		{"KERNEL ONLY", true, func(l *reconcile.Result) int64 { return l.KernelOnly }},
		{"BROKER ONLY", true, func(l *reconcile.Result) int64 { return l.BrokerOnly }},
	}
	columns = slices.DeleteFunc(columns, func(c column) bool {
		return !c.always && !slices.ContainsFunc(r.Listeners, func(l reconcile.Result) bool { return c.count(&l) != 0 })
	})
	rows := [][]string{{"LISTENER", "PORT"}}
	for _, c := range columns {
		rows[0] = append(rows[0], c.name)
	}
	for i := range r.Listeners {
		l := &r.Listeners[i]
		row := []string{cmp.Or(l.Listener, "-"), strconv.Itoa(int(l.Port))}
		for _, c := range columns {
			row = append(row, strconv.FormatInt(c.count(l), 10))
		}
		rows = append(rows, row)
	}
	return rows
}

// maxUnexplainedShown is the maximum number of unexplained connections that are listed per listener.
const maxUnexplainedShown = 20

// writeUnexplained reports each listener with unexplained differences, and lists up to [maxUnexplainedShown] of its
// connections that only the broker knows.
func writeUnexplained(text *strings.Builder, r *reconcile.Broker) {
	for i := range r.Listeners {
		l := &r.Listeners[i]
		if l.Explained() {
			continue
		}
		fmt.Fprintf(text, "UNEXPLAINED on %s: %d in the kernel only, %d in the broker only\n",
			cmp.Or(l.Listener, strconv.Itoa(int(l.Port))), l.KernelOnly, l.BrokerOnly)
		for _, c := range l.BrokerConns[:min(len(l.BrokerConns), maxUnexplainedShown)] {
			fmt.Fprintf(text, "  listed, but unknown to the kernel: %s from %s\n", c.ID, c.Remote)
		}
	}
}
