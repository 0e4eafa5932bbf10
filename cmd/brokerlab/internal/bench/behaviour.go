//go:build linux

package bench

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/jobs/bench/connbench"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// defaultRecordsTopic is the topic of producers in a temporary lab, unless --records-topic names one.
const defaultRecordsTopic = "bench"

// behaviourFlags say what the clients of fleet run and bench connections do with their connections.
type behaviourFlags struct {
	behaviour string
	every     time.Duration
	records   string
}

// addFlags adds --behaviour, --every and --records-topic to c. choices is the list of behaviours for the help text.
func (o *behaviourFlags) addFlags(c *cobra.Command, choices string) {
	f := c.Flags()
	f.StringVar(&o.behaviour, "behaviour", string(fleet.Idle), "the `behaviour` of clients: "+choices)
	f.DurationVar(&o.every, "every", time.Second, "time between a client's Metadata or Produce requests")
	f.StringVar(&o.records, "records-topic", "", "the `topic` that clients produce to or request metadata for")
}

func (o *behaviourFlags) active() bool { return o.behaviour != string(fleet.Idle) }

// checkBehaviour refuses what the benchmark would refuse or ignore, before a broker is started. It also gives the
// producers of a temporary lab their default topic.
func (o *benchOptions) checkBehaviour() error {
	if !o.active() && (o.changed("every") || o.changed("records-topic")) {
		return cli.Usage("--every and --records-topic need --behaviour metadata or produce")
	}
	if o.active() && !o.measuring() {
		return cli.Usage("--behaviour needs a target: it does not change a saved run")
	}
	// A broker that is already running gets no default, because the topic could be an application's.
	startsBroker := len(o.targets) > 0
	if startsBroker && fleet.Behaviour(o.behaviour) == fleet.Produce {
		o.records = cmp.Or(o.records, defaultRecordsTopic)
	}
	if err := o.clientBehaviour().Validate(); err != nil {
		return cli.Usage(err.Error())
	}
	return nil
}

func (o *behaviourFlags) clientBehaviour() *connbench.Clients {
	return &connbench.Clients{Behaviour: fleet.Behaviour(o.behaviour), Every: o.every, Topic: o.records}
}

// producedTopic is the topic to which the clients write, or "".
func (o *behaviourFlags) producedTopic() string {
	if fleet.Behaviour(o.behaviour) != fleet.Produce {
		return ""
	}
	return o.records
}

// createTopic creates --records-topic on the broker of --target, which starts without topics.
func (o *behaviourFlags) createTopic(ctx context.Context, options *connbench.Options) error {
	cluster, ok := options.Targets[0].Control.(*connbench.Cluster)
	if !ok || o.records == "" {
		return nil
	}
	return cluster.CreateTopic(ctx, o.records)
}
