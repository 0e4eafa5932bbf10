//go:build linux

package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/jvm"
	"github.com/brokerlab/brokerlab/scenarios/connbench"
)

// limitsSizeOptions holds the flags of brokerlab limits size.
type limitsSizeOptions struct {
	benchTarget

	products    benchProducts
	memory      string
	memoryBytes int64
	reserve     float64
	connections int
	collect     bool
	settle      time.Duration
	verify      bool
	report      string
	yes         bool
	format      cli.Format
	comparing   bool // several broker variants are measured, so the output compares them
}

// LimitsOfSystem are the commands below limits that need Linux.
func LimitsOfSystem() []func(cli.Env) *cobra.Command {
	return []func(cli.Env) *cobra.Command{newLimitsSize}
}

func newLimitsSize(env cli.Env) *cobra.Command {
	var o limitsSizeOptions
	c := &cobra.Command{
		Use:   "size (--target PRODUCT | --lab LAB | --bootstrap-server ADDR --pid N)",
		Short: "Find how many TLS connections a broker can hold, and propose a limit",
		Long: `Measure what a TLS connection costs a broker on this machine. Print at how many idle connections the broker runs out, what
runs out first, and the config line to set. Three kinds of connection are measured in turn: idle after one response, stalled in
the handshake after the ClientHello, and active with one request per second. The proposal counts each connection as the largest
kind, and keeps --reserve free.

For Apache Kafka, the heap size (-Xmx) decides. The live heap is read after a full garbage collection, which pauses the broker
and needs jattach or a JDK's jcmd. --memory is the memory of the whole process: a JVM does not need it, other brokers do.

--verify applies the limit to the broker of --target, connects twice as many clients, and restarts the broker so that all
reconnect at once. The broker must stay up and serve the clients that it admits.

Use an otherwise idle broker: the memory used by other clients is counted too. The listener's protocol must be SSL or SASL_SSL.

Exit status: 0 a limit is proposed; 1 the measurement or --verify failed; 2 there is no proposal, or --verify is inconclusive.`,
		Example: `  brokerlab limits size --target kafka --heap 512m --listener SSL
  brokerlab limits size --target kafka --heap 256m --listener SSL --verify --report size.html
  brokerlab limits size --target brokerlab --memory 256MiB --listener SSL --format json
  brokerlab limits size --bootstrap-server localhost:9093 --command-config client.properties \
      --pid $(pgrep -f server.properties)`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return o.run(c.Context(), env) },
	}
	o.addFlags(c)
	o.products.addFlags(c)
	f := c.Flags()
	f.StringVar(&o.memory, "memory", "", "`size` of the memory that the whole broker process may use, such as 8GiB; optional for a JVM")
	f.Float64Var(&o.reserve, "reserve", 0.2, "`fraction` to keep free, of --memory and of the heap that the idle broker leaves")
	f.IntVar(&o.connections, "connections", 1000, "`number` of connections of each kind to measure; a small heap gets fewer")
	f.DurationVar(&o.settle, "settle", 3*time.Second, "read idle memory once it has not fallen for this `time`")
	f.BoolVar(&o.collect, "gc", true, "read a Java broker's heap after a full garbage collection; without it, a JVM gets no proposal")
	f.BoolVar(&o.verify, "verify", false, "with --target: apply the limit, and test it with twice as many clients and a restart")
	f.StringVar(&o.report, "report", "", "write a report with a chart of memory against connections to `FILE` (HTML)")
	f.BoolVar(&o.yes, "yes", false, "skip the confirmation for a target that is not in a lab or on loopback")
	cli.AddFormat(c, &o.format)
	return c
}

func (o *limitsSizeOptions) check() (err error) {
	if o.memory != "" {
		o.memoryBytes, err = connbench.ParseSize(o.memory)
	}
	temporary := len(o.products.targets) > 0
	switch {
	case err != nil:
		return cli.Usage("--memory: " + err.Error())
	case !o.given() && !temporary:
		return cli.Usage("no target: give --target, --lab or --bootstrap-server")
	case o.verify && !temporary:
		return cli.Usage("--verify needs --target: it reconfigures and restarts the broker")
	case o.Servers != "" && !temporary && len(o.pids) != 1:
		return cli.Usage("--bootstrap-server needs one --pid: the broker process whose memory is measured")
	case !(o.reserve >= 0 && o.reserve < 1): // also NaN
		return cli.Usage(fmt.Sprintf("invalid --reserve %v: want a fraction of at least 0 and below 1", o.reserve))
	case o.connections < 1 || o.settle <= 0:
		return cli.Usage(fmt.Sprintf("--connections (%d) must be at least 1, and --settle (%v) positive", o.connections, o.settle))
	}
	if o.report != "" {
		err = cli.CheckNotInput("--report", o.report, []string{o.Config})
	}
	return cmp.Or(err, cli.CheckOutputPath("--report", o.report), o.products.checkUnused())
}

func (o *limitsSizeOptions) run(ctx context.Context, env cli.Env) error {
	if err := o.check(); err != nil {
		return err
	}
	measure := o.measureRunning
	if len(o.products.targets) > 0 {
		measure = o.measureVariants
	}
	sizes, err := measure(ctx, env)
	if len(sizes) == 0 {
		return err
	}
	err = errors.Join(err, o.writeReport(sizes), o.print(env, sizes))
	return sizeStatus(sizes, err)
}

// sizeStatus gives err the status of the worst result.
func sizeStatus(sizes []namedSize, err error) error {
	if slices.ContainsFunc(sizes, namedSize.disproved) {
		return cli.Failed(err)
	}
	if err == nil && slices.ContainsFunc(sizes, namedSize.inconclusive) {
		return cli.NotRun(nil)
	}
	return err
}

func (o *limitsSizeOptions) measureRunning(ctx context.Context, env cli.Env) ([]namedSize, error) {
	options, release, err := o.open(ctx, env, o.connections, o.yes)
	if err != nil {
		return nil, err
	}
	defer release()
	if len(options.Targets) > 1 {
		return nil, cli.Usage(fmt.Sprintf("the target has %d brokers: choose one with --node or --bootstrap-server", len(options.Targets)))
	}
	p := cli.NewProgress(env.Stderr)
	defer p.Stop()
	options.Watch = func(l connbench.Live) { p.Set(progressText(&l)) }
	z, err := o.measure(ctx, &connbench.SizeOptions{Options: *options})
	if err != nil {
		return nil, err
	}
	return []namedSize{{Size: z}}, nil
}

func (o *limitsSizeOptions) measureVariants(ctx context.Context, env cli.Env) ([]namedSize, error) {
	variants, err := o.products.variants(env)
	if err != nil {
		return nil, err
	}
	for i := range variants {
		if !variants[i].product.IsKafka() && o.memory == "" {
			return nil, needsMemory()
		}
	}
	o.comparing = len(variants) > 1
	err = o.prepareLabs(ctx)
	if err != nil {
		return nil, err
	}
	var sizes []namedSize
	for i := range variants {
		z, err := o.measureVariant(ctx, env, &variants[i], i)
		if z != nil {
			sizes = append(sizes, namedSize{Name: variants[i].name, Size: z})
		}
		err = interrupted(ctx, err)
		if err != nil {
			return sizes, err
		}
	}
	return sizes, nil
}

func (o *limitsSizeOptions) measureVariant(ctx context.Context, env cli.Env, v *variant, i int) (z *connbench.Size, _ error) {
	started := false
	err := o.inLab(ctx, env, v, i, func(l *temporaryLab) (err error) {
		started = true
		options := &connbench.SizeOptions{Options: *l.options}
		if o.verify {
			options.Restart = l.restart
		}
		z, err = o.measure(ctx, options)
		return err
	})
	if err == nil || started {
		return z, err
	}
	thrown := jvm.ThrownIn(err.Error()) // the error of a start ends with the broker's log
	if thrown == "" {
		return nil, err
	}
	reason := "the idle broker does not fit: it did not start, with " + thrown +
		". Give it a larger heap, or lower log.cleaner.dedupe.buffer.size, which takes 128 MiB by default"
	return &connbench.Size{NoProposal: reason}, nil
}

func needsMemory() error {
	return cli.Usage("--memory is required: " + connbench.ErrNeedsMemory.Error())
}

// measure returns a result without a proposal as a result: the output gives the reason.
func (o *limitsSizeOptions) measure(ctx context.Context, options *connbench.SizeOptions) (*connbench.Size, error) {
	const atATime, warm, timeout = 48, 500, 20 * time.Second
	options.Parallel = atATime
	options.WarmUp = min(warm, o.connections)
	options.Timeout = timeout
	options.Settle = o.settle
	options.Collect = o.collect
	options.Memory = o.memoryBytes
	options.Reserve = o.reserve
	options.Connections = o.connections
	z, err := connbench.MeasureSize(ctx, options)
	switch {
	case errors.Is(err, connbench.ErrNeedsMemory):
		return nil, needsMemory()
	case err != nil && !errors.Is(err, connbench.ErrNoProposal):
		return nil, o.notStarted(err)
	}
	return z, nil
}
