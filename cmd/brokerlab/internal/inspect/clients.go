package inspect

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/configpush"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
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
	c.AddCommand(newClientsList(env), newClientsShow(env), newClientsDiff(env), newClientsLint(env))
	return c
}

// clientsOptions are the flags that all of brokerlab clients have.
type clientsOptions struct {
	cli.BootstrapOptions

	principal string
	address   string
	clientID  string
	listener  string
	software  string
	ambiguous bool
	nodes     []int32
	format    cli.Format
}

func (o *clientsOptions) add(c *cobra.Command) {
	cli.AddBootstrap(c, &o.BootstrapOptions)
	f := c.Flags()
	f.StringVar(&o.principal, "principal", "", "only clients with this `principal`, such as User:alice")
	f.StringVar(&o.address, "client-address", "", "only clients at this IP `address` or CIDR range, such as 10.0.0.0/8")
	f.StringVar(&o.clientID, "client-id", "", "only clients with this client `id`")
	f.StringVar(&o.listener, "listener", "", "only clients on the listener with this `NAME`")
	f.StringVar(&o.software, "software", "", "only clients with this software `name`, such as franz-go")
	f.BoolVar(&o.ambiguous, "ambiguous", false, "only clients that cannot be told apart")
	cli.AddNodes(c, &o.nodes)
	cli.AddFormat(c, &o.format)
}

// pusher is what was pushed by clients that look the same, and the broker that keeps it.
type pusher struct {
	node int32
	now  int64 // of that broker, when it answered
	*protocol.DescribeClientConfigsResponseClient
}

func (p *pusher) ambiguous() bool { return len(p.Configurations) > 1 }

// latest is the configuration that came last; a broker keeps one at least.
func (p *pusher) latest() *protocol.DescribeClientConfigsResponseConfiguration {
	if len(p.Configurations) == 0 {
		return &protocol.DescribeClientConfigsResponseConfiguration{}
	}
	return &p.Configurations[0]
}

// run asks for clients and hands them to show, sorted by node and id; show writes them whether or not some broker failed.
func (o *clientsOptions) run(c *cobra.Command, env cli.Env, entries bool, show func(rows []pusher, asked error) error) error {
	if err := checkAddress(c, o.address); err != nil {
		return err
	}
	if err := checkSoftware(o.software); err != nil {
		return cli.Usage(err.Error())
	}
	f := admin.ClientConfigsFilter{
		Principal: given(c, "principal", o.principal), Address: given(c, "client-address", o.address), ClientID: given(c, "client-id", o.clientID),
		Listener: given(c, "listener", o.listener), Software: given(c, "software", o.software),
		Ambiguous: o.ambiguous, Entries: entries, Nodes: o.nodes,
	}
	return o.WithCluster(c.Context(), env, func(ctx context.Context, cl *admin.Client) error {
		answers, err := cl.DescribeClientConfigs(ctx, f)
		var rows []pusher
		for _, a := range answers {
			for i := range a.Clients {
				rows = append(rows, pusher{a.NodeID, a.Time, &a.Clients[i]})
			}
		}
		return cli.Printed(env, err, func() error { return show(rows, err) })
	})
}

// entriesOf is a configuration as package configpush has it.
func entriesOf(c *protocol.DescribeClientConfigsResponseConfiguration) []configpush.Entry {
	all := make([]configpush.Entry, len(c.Entries))
	for i, e := range c.Entries {
		all[i] = configpush.Entry{Key: e.Key, Value: e.Value, Type: e.Type, Default: e.Default, Redacted: e.Redacted}
	}
	return all
}
