package inspect

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/configpush"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/internal/observe/view"
)

// NewClients returns the command brokerlab clients.
func NewClients(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "clients",
		Short: "Inspect the configurations that clients have pushed",
		Long: `Inspect the configurations that clients have pushed to their brokers (KIP-1324). Brokers keep them if
client.config.policy.class.name is store.

A configuration is what a client reports about itself. A push has no sender ID, so a client is identified by principal,
address, client ID, listener and software. If clients share all of these and pushed different configurations, they are
ambiguous: all configurations are shown, but it is not known which connection uses which.`,
		Example: `  brokerlab clients list --bootstrap-server localhost:9092
  brokerlab clients lint --bootstrap-server localhost:9092`,
		Args: cobra.NoArgs,
	}
	c.AddCommand(newClientsList(env), newClientsShow(env), newClientsDiff(env), newClientsLint(env), newClientsJar(env))
	return c
}

// clientsOptions holds the flags that the subcommands of brokerlab clients share.
type clientsOptions struct {
	cli.BootstrapOptions

	filter admin.ClientConfigsFilter
	format cli.Format
}

func (o *clientsOptions) addFlags(c *cobra.Command) {
	cli.AddBootstrap(c, &o.BootstrapOptions)
	o.Kafka = target.NoKafka
	addFilter(c, &o.filter.Principal, "principal", "only clients with this `principal`, such as User:alice")
	addFilter(c, &o.filter.Address, "client-address", "only clients at this IP `address` or CIDR range, such as 10.0.0.0/8")
	addFilter(c, &o.filter.ClientID, "client-id", "only clients with this client `id`")
	addFilter(c, &o.filter.Listener, "listener", "only clients on the listener with this `NAME`")
	addFilter(c, &o.filter.Software, "software", "only clients with this software `name`, such as franz-go")
	c.Flags().BoolVar(&o.filter.Ambiguous, "ambiguous", false, "only clients that cannot be told apart")
	cli.AddNodes(c, &o.BootstrapOptions)
	cli.AddFormat(c, &o.format)
}

// run fetches the matching clients from all brokers and passes them to show, sorted by node and ID. It calls show even
// if some brokers failed. withEntries also fetches the keys and values of each configuration.
func (o *clientsOptions) run(c *cobra.Command, env cli.Env, withEntries bool, show func(clients []observe.Pusher, queryErr error) error) error {
	filter := o.filter
	if err := cmp.Or(view.CheckAddress(filter.Address), view.CheckSoftware(filter.Software)); err != nil {
		return cli.Usage(err.Error())
	}
	filter.Entries, filter.Nodes = withEntries, o.IDs
	return o.WithCluster(c.Context(), env, func(ctx context.Context, cl *admin.Client) error {
		responses, err := cl.DescribeClientConfigs(ctx, filter)
		var clients []observe.Pusher
		for _, resp := range responses {
			for i := range resp.Clients {
				clients = append(clients, observe.Pusher{Node: resp.NodeID, Now: resp.Time, DescribeClientConfigsResponseClient: &resp.Clients[i]})
			}
		}
		return cli.PrintResponses(env, err, func() error { return show(clients, err) })
	})
}

// examine is [clientsOptions.run] for a command that is about the clients' configurations. Without a client it has
// no answer, and ends with status 2.
func (o *clientsOptions) examine(c *cobra.Command, env cli.Env, show func(cli.Env, []observe.Pusher, error) error) error {
	return o.run(c, env, true, func(clients []observe.Pusher, queryErr error) error {
		if err := show(env, clients, queryErr); err != nil {
			return err
		}
		if len(clients) == 0 && queryErr == nil {
			return cli.NotRun(errors.New("nothing was checked: no matching client has pushed its configuration. " +
				"Compare the filters with brokerlab clients list, or make the clients push (see brokerlab clients jar --help)"))
		}
		return nil
	})
}

// configEntries converts the entries of a pushed configuration to the type of package configpush.
func configEntries(c *protocol.DescribeClientConfigsResponseConfiguration) []configpush.Entry {
	entries := make([]configpush.Entry, len(c.Entries))
	for i, e := range c.Entries {
		entries[i] = configpush.Entry{Key: e.Key, Value: e.Value, Type: e.Type, Default: e.Default, Redacted: e.Redacted}
	}
	return entries
}
