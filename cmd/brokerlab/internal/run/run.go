//go:build linux

package run

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	_ "github.com/brokerlab/brokerlab/scenarios/accounting" // registers its specs
	_ "github.com/brokerlab/brokerlab/scenarios/acl"        // registers its specs
	_ "github.com/brokerlab/brokerlab/scenarios/cluster"    // registers its specs
	_ "github.com/brokerlab/brokerlab/scenarios/configpush" // registers its specs
	_ "github.com/brokerlab/brokerlab/scenarios/hostile"    // registers its specs
	_ "github.com/brokerlab/brokerlab/scenarios/limits"     // registers its specs
	_ "github.com/brokerlab/brokerlab/scenarios/listing"    // registers its specs
	"github.com/brokerlab/brokerlab/scenarios/runner"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// runOptions are the flags of brokerlab run.
type runOptions struct {
	filter string
	folder string
	seed   int64
	scale  float64
	list   bool
	format cli.Format
	shard  string
	repeat int
	keep   bool
	pcap   bool
	target string

	workers, workersConfig string
}

// New returns the command brokerlab run.
func New(env cli.Env) *cobra.Command {
	var o runOptions
	c := &cobra.Command{
		Use:   "run [SUITE …]",
		Short: "Run scenario suites against a broker in a lab",
		Long: `Run scenario suites: each promise brings up a lab of its own with a broker, drives clients from its subnets, and compares
what clients, broker and kernel say. Without a SUITE all of them run. A line tells of each promise as it is kept, broken or
skipped. Labs need root.

With --report-dir the folder gets report.html (one file, for people), report.json and junit.xml, and for each broken
promise a folder below failed/: the broker's log and properties, its list of connections, the kernel's counts and sockets, what
each client saw, and with --pcap the broker's packets. With --keep the lab of a broken promise is left standing, to be looked
into by lab exec and removed by lab down.

With --target kafka the same promises are asked of Apache Kafka, in a node of its own in each lab; the kernel counts its connections as
it does those of brokerlab's broker. A promise about something that Kafka does not have (a list of connections, pushed configurations,
max.ssl.connections, metrics over HTTP) is skipped by name, with the reason, which --list shows too. A start of Kafka takes
some seconds. Get it by "brokerlab kafka fetch".

Fleets that are too large for one process are split over processes of this machine; with --workers over those that wait at a
topic (brokerlab fleet worker), which must be able to enter the labs' network namespaces: as root on this machine, in
containers or cgroups of their own. One has to wait there when the run begins. A worker that dies breaks the promise that it worked for, by name.

--repeat tries each promise again and again, until it breaks. --shard 1/4 to 4/4 are four parts of the whole, for four
machines. Exit status: 0 every promise was kept, but for those that need root or what the target does not have; 1 one was
broken; 2 nothing could be run, or the run was interrupted; 3 none was broken, but some were skipped because this kernel
lacks a feature.`,
		Example: `  sudo brokerlab run --report-dir report
  sudo brokerlab run listing --scale 0.1
  sudo brokerlab run listing --repeat 10 --keep
  sudo brokerlab run --shard 1/4 --report-dir report --pcap
  sudo brokerlab run limits --target kafka --scale 0.5
  brokerlab run --list`,
		RunE: func(c *cobra.Command, suites []string) error { return runSuites(c.Context(), env, suites, &o) },
	}
	f := c.Flags()
	f.StringVar(&o.filter, "label-filter", "", "run only specs whose labels match, such as \"listing && !slow\"")
	f.StringVar(&o.folder, "report-dir", "", "write the report into `DIR`")
	f.Int64Var(&o.seed, "seed", 0, "the order of specs and all that they draw; 0 takes the time")
	f.Float64Var(&o.scale, "scale", 1, "multiply the number of clients by `F`")
	f.BoolVar(&o.list, "list", false, "list the promises and run nothing")
	f.StringVar(&o.target, "target", "broker", "the `PRODUCT` to hold to its promises: broker, kafka or kafka:VERSION, such as kafka:4.3.0")
	f.StringVar(&o.shard, "shard", "", "run only one part of several, as `PART/OF`, such as 1/4")
	f.IntVar(&o.repeat, "repeat", 1, "try each promise `N` times, until it breaks")
	f.BoolVar(&o.keep, "keep", false, "leave the lab of a broken promise standing")
	f.BoolVar(&o.pcap, "pcap", false, "save the broker's packets for each broken promise, up to 64 MB of headers; needs --report-dir")
	f.StringVar(&o.workers, "workers", "", "split large fleets over the workers at a `TOPIC@HOST:PORT`")
	f.StringVar(&o.workersConfig, "workers-config", "", "a client.properties `file` for the cluster of --workers")
	cli.AddFormat(c, &o.format)
	f.Lookup("format").Usage = "how to print --list"
	return c
}

// runnerOptions checks the flags and makes the runner's options of them.
func (o *runOptions) runnerOptions(suites []string, out io.Writer) (runner.Options, error) {
	options := runner.Options{
		Suites: suites, LabelFilter: o.filter, Seed: o.seed, Scale: o.scale, Repeat: o.repeat,
		Folder: o.folder, Keep: o.keep, Capture: o.pcap, Out: out, Live: cli.IsTerminal(out),
		Workers: o.workers, WorkersConfig: o.workersConfig,
	}
	switch {
	case o.scale <= 0 || math.IsNaN(o.scale) || math.IsInf(o.scale, 0):
		return options, fmt.Errorf("--scale %v: it must be above 0", o.scale)
	case o.repeat < 1:
		return options, fmt.Errorf("--repeat %d: it must be above 0", o.repeat)
	case o.workers == "" && o.workersConfig != "":
		return options, errors.New("--workers-config needs --workers")
	case o.pcap && o.folder == "":
		return options, errors.New("--pcap needs --report-dir, to save the packets in")
	}
	var err error
	if options.Target, err = stage.ParseTarget(o.target); err != nil {
		return options, fmt.Errorf("--target: %w", err)
	}
	if o.shard != "" {
		options.Shard, err = runner.ParseShard(o.shard)
	}
	return options, err
}

func runSuites(ctx context.Context, env cli.Env, suites []string, o *runOptions) error {
	options, err := o.runnerOptions(suites, env.Stdout)
	if err != nil {
		return &cli.ExitError{Code: 2, Err: err}
	}
	promises, err := runner.List(options)
	if err != nil {
		return &cli.ExitError{Code: 2, Err: err}
	}
	if o.list {
		if o.format == cli.FormatJSON {
			return cli.PrintJSON(env.Stdout, promises)
		}
		return printPromises(env.Stdout, promises)
	}
	if len(promises) == 0 {
		return &cli.ExitError{Code: 2, Err: fmt.Errorf("no promise matches the filter %q", o.filter)}
	}
	if err = options.Target.Find(); err != nil {
		return &cli.ExitError{Code: 2, Err: fmt.Errorf("--target %s: %w", o.target, err)}
	}
	if o.workers != "" {
		if err = stage.FindWorkers(ctx, o.workers, o.workersConfig); err != nil {
			return &cli.ExitError{Code: 2, Err: err}
		}
	}
	release, err := stage.Prepare(ctx, func() { _, _ = fmt.Fprintln(env.Stdout, "waiting for another run of scenarios on this machine") })
	if err != nil {
		return &cli.ExitError{Code: 2, Err: err}
	}
	defer release() //nolint:errcheck // nothing was written
	r, err := runner.Run(options)
	if err != nil {
		return &cli.ExitError{Code: 2, Err: err}
	}
	if err := printSummary(env.Stdout, r); err != nil {
		return &cli.ExitError{Code: 2, Err: err}
	}
	if o.folder != "" {
		if err := r.Write(o.folder); err != nil {
			return &cli.ExitError{Code: 2, Err: err}
		}
	}
	if err := printBroken(env.Stdout, r, o.folder); err != nil {
		return &cli.ExitError{Code: 2, Err: err}
	}
	switch err := runner.Verdict(r); {
	case errors.Is(err, runner.ErrNothingTried), errors.Is(err, runner.ErrInterrupted):
		return &cli.ExitError{Code: 2, Err: err}
	case errors.Is(err, runner.ErrKernelLacks):
		return &cli.ExitError{Code: 3, Err: err}
	case err != nil:
		return &cli.ExitError{Code: 1, Err: err}
	}
	return nil
}

// printPromises prints a row for each promise; long names go on below their beginning. Those that would be skipped come last,
// below the reason why.
func printPromises(w io.Writer, promises []runner.Promise) error {
	suiteWidth := 0
	for _, p := range promises {
		suiteWidth = max(suiteWidth, utf8.RuneCountInString(p.Suite)+columnGap)
	}
	rows := map[string][][]string{} // by the reason to skip them
	for _, p := range promises {
		for i, line := range strings.Split(cli.Fold(p.Name, cli.SummaryWidth-suiteWidth), "\n") {
			if i > 0 {
				p.Suite = ""
			}
			rows[p.Skips] = append(rows[p.Skips], []string{p.Suite, line})
		}
	}
	var text strings.Builder
	for _, why := range slices.Sorted(maps.Keys(rows)) {
		if why != "" {
			text.WriteString("\n" + cli.Fold("Skipped: "+why, cli.SummaryWidth) + "\n")
		}
		cli.Columns(&text, rows[why], 0)
	}
	_, err := io.WriteString(w, text.String())
	return err
}

// columnGap is the space between two columns.
const columnGap = 2
