//go:build linux

package run

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/memory"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/inputs"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/internal/lab/configset"
	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/runner"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// isFile reports whether arg names a scenario file or a directory rather than a suite. That is the case if it contains
// a dot or a slash, or if it names a directory and no suite has the same name.
func isFile(arg string) bool {
	return strings.ContainsAny(arg, "./") || inputs.IsDirectory(arg) && !slices.Contains(runner.Suites(), arg)
}

// runFiles runs scenario files. Its exit status is 1 if one failed, and 2 for anything else that is not a pass.
func runFiles(ctx context.Context, env cli.Env, files []string, o *runOptions, flags *pflag.FlagSet) error {
	outcome, err := o.runFiles(ctx, env, files, flags)
	if err != nil {
		return cli.NotRun(err)
	}
	return cli.Verdict(outcome, map[verdict.Outcome]error{
		verdict.Failed:       errors.New("a scenario failed"),
		verdict.Inconclusive: errors.New("a scenario is inconclusive, for the reason above"),
	}[outcome])
}

func (o *runOptions) runFiles(ctx context.Context, env cli.Env, files []string, flags *pflag.FlagSet) (verdict.Outcome, error) {
	options, err := o.runnerOptions([]string{scenariofile.Suite}, io.Discard)
	err = errors.Join(err, o.checkFileFlags(files, flags))
	if err != nil {
		return "", err
	}
	err = o.check(ctx, options.Target)
	if err != nil {
		return "", err
	}
	var target *stage.Product
	if flags.Changed("target") {
		target = &options.Target
	}
	files, skipped, err := findFiles(files)
	if err != nil {
		return "", err
	}
	scenarios, err := o.load(env, files, target) //nolint:contextcheck // loading and validating the files does not use the network
	if err != nil {
		return "", err
	}
	if err = netlab.Privileges(); err == nil {
		err = o.ui.start(ctx, env)
	}
	if err != nil {
		return "", err
	}
	release, err := prepare(ctx, env)
	if err != nil {
		return "", err
	}
	defer release() //nolint:errcheck // a failed cleanup does not change the result of the run
	p := &stepPrinter{out: env.Stdout, status: env.Stderr}
	if o.format == cli.FormatJSON {
		p.out = env.Stderr
	}
	defer memory.Watch(ctx, memory.Clients)()
	scenariofile.Register(scenarios, o.ui.page.Watch(p)) //nolint:contextcheck // each spec has its own context
	r, err := runner.Run(options)
	p.pause()
	if err != nil {
		return "", err
	}
	summary := scenariofile.Summarize(scenarios, r, o.reportDir)
	summary.Skipped = skipped
	for _, result := range summary.Scenarios {
		if spec := result.SpecIn(r.Specs); spec != nil && result.Outcome != verdict.Passed {
			spec.Rerun = o.rerunFile(result, r, flags)
		}
	}
	err = o.printResults(env.Stdout, summary, r)
	if o.reportDir != "" {
		err = errors.Join(err, summary.WriteReport(r, o.reportDir))
	}
	if interrupted := runner.Verdict(r); errors.Is(interrupted, runner.ErrInterrupted) {
		return "", interrupted
	}
	if !o.strict && summary.AllStepsPassed() {
		return verdict.Passed, err
	}
	return summary.Outcome, err
}

func (o *runOptions) checkFileFlags(files []string, flags *pflag.FlagSet) error {
	for _, name := range []string{"focus", "label-filter", "scale", "list", "shard", "workers"} {
		if flags.Changed(name) {
			return fmt.Errorf("--%s is for suites, and cannot be used with scenario files", name)
		}
	}
	for _, file := range files {
		if !isFile(file) {
			return fmt.Errorf("%q is not a file name such as storm.yaml: run suites and scenario files separately", file)
		}
	}
	set, err := configset.Parse(o.set)
	for i, c := range set {
		if slices.Contains(set[:i], c) {
			return fmt.Errorf("--set %s is given twice: use --repeat to run it again", c.Shown())
		}
	}
	return err
}

// findFiles replaces directories with their scenario files.
func findFiles(paths []string) ([]string, []inputs.Skipped, error) {
	files, skipped, err := inputs.Find(paths, inputs.ScenarioFiles)
	for i, file := range files {
		if slices.ContainsFunc(files[:i], func(other string) bool { return filepath.Clean(other) == filepath.Clean(file) }) {
			return nil, nil, fmt.Errorf("%s is given twice: use --repeat to run it again", file)
		}
	}
	return files, skipped, err
}

// load plans each file once for each run that --var and --set ask for, and prints the warnings.
func (o *runOptions) load(env cli.Env, files []string, target *stage.Product) ([]*scenariofile.Scenario, error) {
	set, err := configset.Parse(o.set)
	if err != nil {
		return nil, err
	}
	kips, err := kip.ParseImplemented(o.implements())
	if err != nil {
		return nil, fmt.Errorf("--implements: %w", err)
	}
	variants, warnings, err := inputs.Read(files, o.vars)
	if err != nil {
		return nil, err
	}
	var all []*scenariofile.Scenario
	var problems []error
	for i := range variants {
		for _, run := range set.Runs() {
			options := scenariofile.Options{Target: target, Implemented: kips, Set: run, Real: o.real}
			s, err := scenariofile.New(&variants[i], options)
			if err != nil {
				problems = append(problems, variants[i].Explain(err))
				break
			}
			all = append(all, s)
			warnings = append(warnings, s.Warnings...)
		}
	}
	for i, w := range warnings {
		if !slices.Contains(warnings[:i], w) {
			_, _ = fmt.Fprintf(env.Stderr, "brokerlab: warning: %s\n", textfmt.Printable(w))
		}
	}
	if len(problems) > 0 {
		return nil, fmt.Errorf("the scenario cannot run:\n%w", errors.Join(problems...))
	}
	return all, nil
}

// rerunFile returns the command that runs one scenario again with the same settings.
func (o *runOptions) rerunFile(result *scenariofile.Result, r *report.Report, flags *pflag.FlagSet) string {
	words := []string{fmt.Sprintf("%s %s --seed %d", runCommand(), textfmt.ShellQuote(result.File), r.Seed)}
	for _, key := range slices.Sorted(maps.Keys(result.Configs)) {
		words = append(words, "--set", textfmt.ShellQuote(key+"="+result.Configs[key]))
	}
	for _, name := range slices.Sorted(maps.Keys(result.Vars)) {
		words = append(words, "--var", textfmt.ShellQuote(name+"="+result.Vars[name]))
	}
	if o.real {
		words = append(words, "--real")
	}
	if flags.Changed("target") {
		words = append(words, "--target", textfmt.ShellQuote(o.rerunTarget()))
	}
	if len(o.kips) > 0 {
		words = append(words, "--implements", textfmt.ShellQuote(o.implements()))
	}
	return strings.Join(words, " ")
}
