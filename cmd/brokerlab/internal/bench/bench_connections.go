//go:build linux

package bench

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/scenarios/connbench"
)

// benchOptions are the flags of brokerlab bench connections.
type benchOptions struct {
	benchTarget
	benchProducts
	benchGate

	steps      []int
	most       int
	rate       float64
	parallel   int
	timeout    time.Duration
	maxLatency time.Duration
	warmUp     int
	settle     time.Duration
	atLimit    bool
	collect    bool
	yes        bool
	format     cli.Format
	save       string
	report     string
	compare    []string
	numbers    bool
}

func newBenchConnections(env cli.Env) *cobra.Command {
	var o benchOptions
	c := &cobra.Command{
		Use:   "connections (--bootstrap-server HOST:PORT | --lab LAB | --target PRODUCT)",
		Short: "Ramp connections until a limit, and tell what each costs",
		Long: `Open connections step by step, hold them, and tell after each step how long clients took and what they cost: connections
a second, the times to TCP, TLS and the first response, processor time and memory of the target by connection (right
after the storm, and idle), the kernel's memory, and how long a list of all connections takes.

Any Kafka broker can be the target, by the addresses of --bootstrap-server (connections go to them in turn, not to others of
the cluster) or as a node of a lab. --command-config says whether they use TLS, a client certificate or SASL. Memory and
processor time are known for a node of a lab and with --pid for a process of this machine. Without
--compare, --rate and --steps, the steps are the powers of ten up to --max.

--target brings the target up first, in a lab of its own, which is removed in the end, after an interrupt too: brokerlab's broker, or
Apache Kafka (get it by "brokerlab kafka fetch") with the heap that its own scripts give it, unless KAFKA_HEAP_OPTS says otherwise.
Several of them are measured one after another and laid side by side; --save then makes a file for each, such as
run-kafka-4.4.0.json of run.json. --gc makes the memory of Java that of what it uses.

The run ends at --max, at the first client that fails, or where 99 % of first responses take longer than --max-latency. Under
Kafka's rules nothing fails at most limits: a connection waits. So a first response that takes longer than
--timeout is a failure, and the verdict names the limit that was reached, read from the target's configs, or what else it
was: a shortage of the clients' side (ports, files) is told apart from what the target did. A creation rate is also named
when it only delays clients. Where the configs and the clients' counts do not settle the cause, the verdict is "undetermined"
and lists the candidates. The --tls flags set key type, key exchange and session resumption; the result states what was negotiated.

With --at-limit it goes on there: how soon the next client is let in when a slot is freed, how long requests of the clients
inside take meanwhile, and whether a creation rate lets through what Kafka's rule says (with its burst, see
docs/benchmark-limits.md).

--compare shows saved runs side by side, with a ratio for each figure; without a target it only does that. A target that is
neither in a lab nor on the loopback needs --yes, or is asked for.

--assert and --baseline make the command a gate for CI and write JUnit. They check each run that is measured or, without a
target, each run of --compare. Metrics of --assert: connected, waiting, attempts, refused, dropped, failed, rate, limit (its
value, its config name or none), broker.connections, broker.rss, kernel.overflows, and connect, handshake and admission with
.p50, .p90, .p99 or .max. See docs/benchmark-ci.md.

Needs the rights of a client that only connects; for the limits DESCRIBE_CONFIGS and for the list DESCRIBE on the cluster.
Exit status: 0 the run came to a verdict; 1 it could not begin, or was interrupted. With --assert or --baseline: 0 all checks
passed; 1 a check failed; 2 none failed, but one was not measured or the benchmark did not complete.`,
		Example: `  brokerlab bench connections --bootstrap-server localhost:9092 --max 1000
  brokerlab bench connections --bootstrap-server localhost:9093 --command-config client.properties \
      --pid $(pgrep -f server.properties) --steps 100,1000,5000 --report run.html --save run.json
  brokerlab bench connections --bootstrap-server localhost:9093 --max 20000 --at-limit
  sudo brokerlab bench connections --lab quickstart --listener SSL --max 2000
  sudo brokerlab bench connections --target broker --target kafka --listener SSL --max 1000 \
      --gc --report run.html
  sudo brokerlab bench connections --target kafka --config max.connections=200 --at-limit
  brokerlab bench connections --compare before.json --compare after.json
  sudo brokerlab bench connections --target broker --listener SSL --max 1000 \
      --assert 'connected=1000' --assert 'admission.p99<10s'
  brokerlab bench connections --compare after.json --baseline before.json --tolerance 25%`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return runBenchConnections(c.Context(), env, &o) },
	}
	o.benchTarget.flags(c)
	o.benchProducts.flags(c)
	o.benchGate.flags(c)
	f := c.Flags()
	f.IntSliceVar(&o.steps, "steps", nil, "numbers of connections to stop and measure at, such as 100,1000,5000")
	f.Lookup("steps").DefValue = "" // powers of ten
	f.IntVar(&o.most, "max", 0, "`connections` at the last step (10000 unless --steps are given)")
	f.Float64Var(&o.rate, "rate", 0, "connections to begin a second; 0: as fast as possible")
	f.IntVar(&o.parallel, "parallel", 48, "how many clients may be connecting at a time")
	f.DurationVar(&o.timeout, "timeout", 10*time.Second, "a first response that takes `longer` is a failure")
	f.DurationVar(&o.maxLatency, "max-latency", 0, "end where 99 % of first responses took longer; 0: no bound")
	f.IntVar(&o.warmUp, "warm-up", -1, "`connections` that come and go before the first step (-1: a tenth of the last step, at most 1,000)")
	f.DurationVar(&o.settle, "settle", 3*time.Second, "memory that has not fallen for this `time` is that of idle connections; 0: do not wait")
	f.BoolVar(&o.atLimit, "at-limit", false, "go on at the limit: admission, clients inside, rates")
	f.BoolVar(&o.collect, "gc", false, "let a Java target collect its garbage before memory is read (jcmd; it stops for a moment)")
	f.BoolVar(&o.yes, "yes", false, "load a target outside of labs and loopback without asking")
	f.StringVar(&o.save, "save", "", "write the run as JSON to `FILE`, for --compare and --baseline")
	f.StringVar(&o.report, "report", "", "write a report with plots to `FILE` (HTML)")
	f.StringArrayVar(&o.compare, "compare", nil, "lay a saved run beside this one, `FILE`; may be repeated")
	f.BoolVar(&o.numbers, "numbers", false, "print a comparison as a JSON object with named numbers; --format json prints its table")
	cli.AddFormat(c, &o.format)
	return c
}

// ramp makes the steps of the flags.
func (o *benchOptions) ramp() ([]int, error) {
	const usual = 10000
	most := o.most
	if most == 0 && len(o.steps) == 0 {
		most = usual
	}
	steps := slices.Clone(o.steps)
	if len(steps) == 0 {
		const first, factor = 100, 10
		for n := first; n < most; n *= factor {
			steps = append(steps, n)
		}
	}
	if most != 0 {
		steps = append(slices.DeleteFunc(steps, func(n int) bool { return n >= most }), most)
	}
	if steps[0] < 1 || !slices.IsSorted(steps) {
		return nil, fmt.Errorf("--steps %v: each must be more than the one before, and --max more than nothing", steps)
	}
	return slices.Compact(steps), nil
}

func runBenchConnections(ctx context.Context, env cli.Env, o *benchOptions) error {
	if o.numbers {
		o.format = cli.FormatJSON
	}
	if err := o.checkOutputsDiffer(); err != nil {
		return err
	}
	if o.gating() {
		return o.runGated(env, func() error { return o.run(ctx, env) })
	}
	if err := o.checkGateFlags(); err != nil {
		return err
	}
	return o.run(ctx, env)
}

// measuring reports whether there is a target, and not just saved runs.
func (o *benchOptions) measuring() bool { return o.given() || len(o.targets) > 0 }

func (o *benchOptions) run(ctx context.Context, env cli.Env) error {
	others, err := loadRuns(o.compare)
	if err != nil {
		return err
	}
	err = o.checkOutputsWritable()
	if err != nil {
		return err
	}
	if !o.measuring() {
		if len(others) == 0 {
			return cli.Usage("what to measure: --bootstrap-server, --lab or --target (or --compare saved runs)")
		}
		return o.finish(env, others, nil, nil)
	}
	steps, err := o.ramp()
	if err != nil {
		return &cli.ExitError{Code: 2, Err: err}
	}
	switch {
	case len(o.targets) > 0:
		return o.runProducts(ctx, env, others)
	case len(o.configs) > 0:
		return cli.Usage("--config is for --target: another target has its configs already")
	}
	options, release, err := o.open(ctx, env, slices.Max(steps), o.yes)
	if err != nil {
		return err
	}
	defer release()
	err = o.fill(options)
	if err != nil {
		return err
	}
	p := cli.NewProgress(env.Stderr)
	options.Watch = func(l connbench.Live) { p.Set(liveText(&l)) }
	result, err := connbench.Run(ctx, options)
	p.Stop()
	if result == nil {
		return err
	}
	if err == nil && result.Verdict.Kind == connbench.EndInterrupted {
		err = &cli.ExitError{Code: 1}
	}
	return o.finish(env, []connbench.Named{{Name: result.Name(), Result: result}}, others, err)
}

// fill puts what the flags say about the load into options.
func (o *benchOptions) fill(options *connbench.Options) error {
	steps, err := o.ramp()
	if err != nil {
		return err
	}
	options.Steps, options.Rate, options.Parallel, options.Timeout, options.MaxLatency = steps, o.rate, o.parallel, o.timeout, o.maxLatency
	options.Settle, options.AtLimit, options.Collect, options.WarmUp = o.settle, o.atLimit, o.collect, o.warmUp
	if o.warmUp < 0 {
		const share, most = 10, 1000
		options.WarmUp = min(slices.Max(steps)/share, most)
	}
	return nil
}

// liveText is a run's state in a line.
func liveText(l *connbench.Live) string {
	text := fmt.Sprintf("%s: %d", l.Doing, l.Connections)
	if l.Want > 0 {
		text += fmt.Sprintf(" of %d", l.Want)
	}
	text += fmt.Sprintf(" connections, %.0f/s", l.PerSecond)
	if l.Failed > 0 {
		text += fmt.Sprintf(", %d failed", l.Failed)
	}
	if l.Memory > 0 {
		text += fmt.Sprintf(", target %s and %.1f cores", connbench.FormatSize(float64(l.Memory)), max(0, l.Cores))
	}
	return text + fmt.Sprintf(", %.0f s", l.Elapsed.Seconds())
}

// loadRuns reads saved runs and calls them by their files.
func loadRuns(paths []string) ([]connbench.Named, error) {
	runs := make([]connbench.Named, 0, len(paths))
	for _, path := range paths {
		r, err := connbench.Read(path)
		if err != nil {
			return nil, err
		}
		runs = append(runs, connbench.Named{Name: runName(path, runs), Result: r})
	}
	return runs, nil
}

// runName is the name of the file without its extension or, if one of taken has that name, its path.
func runName(path string, taken []connbench.Named) string {
	name := strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))
	if slices.ContainsFunc(taken, func(n connbench.Named) bool { return n.Name == name }) {
		name = path
	}
	return cli.Shown(name)
}
