//go:build linux

package bench

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/textfmt"
	"github.com/brokerlab/brokerlab/scenarios/connbench"
)

// limitsSizeOptions are the flags of brokerlab limits size.
type limitsSizeOptions struct {
	benchTarget

	memory      string
	reserve     float64
	connections int
	collect     bool
	settle      time.Duration
	yes         bool
	format      cli.Format
}

// LimitsOfSystem are the commands below limits that need Linux.
func LimitsOfSystem() []func(cli.Env) *cobra.Command {
	return []func(cli.Env) *cobra.Command{newLimitsSize}
}

func newLimitsSize(env cli.Env) *cobra.Command {
	var o limitsSizeOptions
	c := &cobra.Command{
		Use:   "size --memory SIZE (--bootstrap-server HOST:PORT --pid N | --lab LAB)",
		Short: "Measure the memory per TLS connection and propose max.ssl.connections",
		Long: `Measure the memory per TLS connection of a broker on this machine, and propose a connection limit that fits in --memory.
Three kinds of connection are measured in turn, --connections of each: idle after one response, stalled in the handshake after
the ClientHello, and active with one request per second.

The proposal is the lowest of the bounds set by memory, file descriptors and, for Apache Kafka, the Java heap. For a Java
process the live heap is measured after a garbage collection (jcmd), because its resident memory includes garbage. Anything
that could not be measured is listed.

Use an otherwise idle broker: the memory used by other clients is counted too. The listener's protocol must be SSL or SASL_SSL.`,
		Example: `  brokerlab limits size --memory 8GiB --bootstrap-server localhost:9093 \
      --command-config client.properties --pid $(pgrep -f server.properties)
  sudo brokerlab limits size --memory 2GiB --lab quickstart --listener SSL --format json`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return runLimitsSize(c.Context(), env, &o) },
	}
	o.flags(c)
	f := c.Flags()
	f.StringVar(&o.memory, "memory", "", "`size` of the memory that the broker may use, such as 8GiB")
	f.Float64Var(&o.reserve, "reserve", 0.2, "`fraction` of --memory to keep free")
	f.IntVar(&o.connections, "connections", 1000, "`number` of connections of each kind to measure")
	f.DurationVar(&o.settle, "settle", 3*time.Second, "read idle memory once it has not fallen for this `time`")
	f.BoolVar(&o.collect, "gc", true, "run a garbage collection in a Java broker before reading its heap (pauses it briefly)")
	f.BoolVar(&o.yes, "yes", false, "skip the confirmation for a target that is not in a lab or on loopback")
	if err := c.MarkFlagRequired("memory"); err != nil {
		panic(err) // the flag was added above
	}
	cli.AddFormat(c, &o.format)
	return c
}

func runLimitsSize(ctx context.Context, env cli.Env, o *limitsSizeOptions) error {
	size, err := connbench.ParseSize(o.memory)
	switch {
	case err != nil:
		return cli.Usage("--memory: " + err.Error())
	case !o.given():
		return cli.Usage("no target: give --bootstrap-server or --lab")
	case o.lab == "" && len(o.pids) != 1:
		return cli.Usage("--bootstrap-server needs one --pid: the broker process whose memory is measured")
	case !(o.reserve >= 0 && o.reserve < 1): // also NaN
		return cli.Usage(fmt.Sprintf("invalid --reserve %v: want a fraction of at least 0 and below 1", o.reserve))
	case o.connections < 1 || o.settle <= 0:
		return cli.Usage(fmt.Sprintf("--connections (%d) must be at least 1, and --settle (%v) positive", o.connections, o.settle))
	}
	options, release, err := o.open(ctx, env, o.connections, o.yes)
	if err != nil {
		return err
	}
	defer release()
	if len(options.Targets) > 1 {
		return cli.Usage(fmt.Sprintf("the target has %d brokers: choose one with --node or --bootstrap-server", len(options.Targets)))
	}
	const atATime, warm, timeout = 48, 500, 20 * time.Second
	options.Parallel, options.WarmUp, options.Timeout = atATime, min(warm, o.connections), timeout
	options.Settle, options.Collect = o.settle, o.collect
	p := cli.NewProgress(env.Stderr)
	options.Watch = func(l connbench.Live) { p.Set(liveText(&l)) }
	z, err := connbench.MeasureSize(ctx, &connbench.SizeOptions{
		Options: *options, Memory: size, Reserve: o.reserve, Connections: o.connections,
	})
	p.Stop()
	if err != nil {
		return o.notStarted(err)
	}
	if o.format == cli.FormatJSON {
		return cli.PrintJSON(env.Stdout, z)
	}
	return printSize(env, z)
}

func printSize(env cli.Env, z *connbench.Size) error {
	var text strings.Builder
	text.WriteString("target: " + strings.Join(z.Target.Servers, ", ") + "; " + z.Target.Processes() + "\n\n")
	rows := [][]string{{"CONNECTION", "BYTES", "LIVE HEAP"}}
	for _, k := range z.Kinds {
		heap := textfmt.Unknown
		if k.Heap != nil {
			heap = strconv.FormatFloat(*k.Heap, 'f', 0, 64)
		}
		rows = append(rows, []string{k.Kind, strconv.FormatFloat(k.Bytes, 'f', 0, 64), heap})
	}
	if z.KernelBytes != nil {
		rows = append(rows, []string{"kernel memory", strconv.FormatFloat(*z.KernelBytes, 'f', 0, 64), textfmt.Unknown})
	}
	textfmt.Columns(&text, rows, 0)
	text.WriteByte('\n')
	rows = [][]string{{"BOUND", "CONNECTIONS", "WHY"}}
	for _, b := range z.Bounds {
		rows = append(rows, []string{b.What, strconv.Itoa(b.Connections), b.Why})
	}
	textfmt.Columns(&text, rows, 0)
	text.WriteByte('\n')
	for _, line := range z.Reasoning {
		text.WriteString(line + "\n")
	}
	for _, line := range z.Unknown {
		text.WriteString("not measured: " + line + "\n")
	}
	fmt.Fprintf(&text, "\n%s=%d\n", z.Key, z.Proposal)
	_, err := env.Stdout.Write([]byte(text.String()))
	return err
}
