//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/base/wait"
	"github.com/brokerlab/brokerlab/scenarios/fleet/crew"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// benchWorkers are the flags that take the benchmark's load from fleet workers.
type benchWorkers struct {
	workers       string
	workersConfig string
	minWorkers    int
	wait          time.Duration

	crew *crew.Options // nil without --workers
}

func (o *benchWorkers) addFlags(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&o.workers, "workers", "", "open the connections from the fleet workers at a `TOPIC@HOST:PORT`")
	f.StringVar(&o.workersConfig, "workers-config", "", "a client.properties `file` for the cluster of --workers")
	f.IntVar(&o.minWorkers, "min-workers", 1, "with --workers: the `number` of workers to wait for")
	f.DurationVar(&o.wait, "wait", time.Minute, "with --workers: how long to wait for them and for their topic's cluster")
}

// findWorkers waits for the workers, before a target is started or loaded.
func (o *benchOptions) findWorkers(ctx context.Context, env cli.Env) error {
	switch {
	case o.workers == "" && o.changed("workers"):
		return cli.Usage("--workers is empty: give TOPIC@HOST:PORT")
	case o.workers == "" && o.workersConfig != "":
		return cli.Usage("--workers-config needs --workers")
	case o.workers == "" && (o.changed("min-workers") || o.changed("wait")):
		return cli.Usage("--min-workers and --wait need --workers")
	case o.minWorkers < 1 || o.wait <= 0:
		return cli.Usage(fmt.Sprintf("--min-workers (%d) must be at least 1, and --wait (%v) positive", o.minWorkers, o.wait))
	case o.workers == "":
		return nil
	case !o.measuring():
		return cli.Usage("--workers needs a target: give --bootstrap-server, --lab, --target or --properties")
	}
	topic, seeds, err := stage.ParseWorkers(o.workers)
	if err != nil {
		return cli.Usage("--workers " + err.Error())
	}
	if !topicNamePattern.MatchString(topic) {
		return cli.Usage(fmt.Sprintf("--workers: invalid topic %q", topic))
	}
	place := topicOptions{topic: topic}
	place.Servers = strings.Join(seeds, ",")
	place.Config = o.workersConfig
	options, err := place.crewOptions(env, nil)
	if err != nil {
		return err
	}
	if err := o.awaitWorkers(ctx, env, options, place.Servers); err != nil {
		return interrupted(ctx, fmt.Errorf("workers at %s: %w", o.workers, err))
	}
	isTarget := func(seed string) bool { return slices.Contains(strings.Split(o.Servers, ","), seed) }
	if slices.ContainsFunc(seeds, isTarget) {
		fmt.Fprintln(env.Stderr, "brokerlab: warning: the workers' topic is on the listener under test. "+
			"Their own connections count towards its limits, and a full listener can cut them off: prefer another cluster")
	}
	o.crew = &options
	return nil
}

// awaitWorkers waits until --min-workers have joined. Their topic's cluster may still be starting.
func (o *benchWorkers) awaitWorkers(ctx context.Context, env cli.Env, options crew.Options, servers string) error {
	progress := cli.NewProgress(env.Stderr)
	defer progress.Stop()
	progress.Set("waiting for workers")
	ctx, cancel := context.WithTimeout(ctx, o.wait)
	defer cancel()
	configFlag := ""
	if o.workersConfig != "" {
		configFlag = " --command-config " + textfmt.ShellQuote(o.workersConfig)
	}
	reason := errors.New("their cluster did not respond")
	err := wait.Until(ctx, retryInterval, retryInterval, func() (bool, error) {
		names, err := crew.Waiting(ctx, options)
		switch {
		case ctx.Err() != nil:
		case err == nil:
			progress.Set(fmt.Sprintf("waiting for workers: %d of %d have joined", len(names), o.minWorkers))
			reason = fmt.Errorf("%d of %d have joined; start one: brokerlab fleet worker --bootstrap-server %s --topic %s%s",
				len(names), o.minWorkers, servers, options.Topic, configFlag)
		case mayBeStarting(err):
			progress.Set("waiting for the cluster of the workers: " + textfmt.Printable(err.Error()))
			reason = err
		default:
			return false, err
		}
		return len(names) >= o.minWorkers, nil //nolint:nilerr // the cluster may still be starting
	})
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("waited for %v (--wait): %w", o.wait, reason)
	}
	return err
}
