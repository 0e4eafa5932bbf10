//go:build linux

package bench

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/scenarios/fleet/crew"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// benchWorkers are the flags that take the benchmark's load from fleet workers.
type benchWorkers struct {
	workers       string
	workersConfig string

	crew *crew.Options // nil without --workers
}

func (o *benchWorkers) addFlags(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&o.workers, "workers", "", "open the connections from the fleet workers at a `TOPIC@HOST:PORT`")
	f.StringVar(&o.workersConfig, "workers-config", "", "a client.properties `file` for the cluster of --workers")
}

// findWorkers checks that workers are waiting, before a target is started or loaded.
func (o *benchOptions) findWorkers(ctx context.Context, env cli.Env) error {
	switch {
	case o.workers == "" && o.changed("workers"):
		return cli.Usage("--workers is empty: give TOPIC@HOST:PORT")
	case o.workers == "" && o.workersConfig != "":
		return cli.Usage("--workers-config needs --workers")
	case o.workers == "":
		return nil
	case !o.measuring():
		return cli.Usage("--workers needs a target: give --bootstrap-server, --lab or --target")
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
	if err := stage.FindWorkers(ctx, o.workers, o.workersConfig); err != nil {
		return interrupted(ctx, err)
	}
	isTarget := func(seed string) bool { return slices.Contains(strings.Split(o.Servers, ","), seed) }
	if slices.ContainsFunc(seeds, isTarget) {
		fmt.Fprintln(env.Stderr, "brokerlab: warning: the workers' topic is on the listener under test. "+
			"Their own connections count towards its limits, and a full listener can cut them off: prefer another cluster")
	}
	o.crew = &options
	return nil
}
