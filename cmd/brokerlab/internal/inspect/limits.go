package inspect

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/view"
)

// NewLimits returns the command brokerlab limits.
func NewLimits(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "limits",
		Short: "Show connection limits, their usage and waiting connections",
		Long: `Show connection limits, their usage and waiting connections.

Set limits as in Kafka: in server.properties, or at run time with brokerlab configs or kafka-configs.sh. The connection
rate of an IP address is a client quota.`,
		Example: `  brokerlab limits show --bootstrap-server localhost:9092`,
		Args:    cobra.NoArgs,
	}
	c.AddCommand(newLimitsShow(env), newLimitsWatch(env))
	return c
}

// limitsOptions holds the flags of brokerlab limits show and limits watch.
type limitsOptions struct {
	cli.BootstrapOptions

	filter admin.LimitsFilter
	format cli.Format
}

func newLimitsShow(env cli.Env) *cobra.Command {
	var o limitsOptions
	c := &cobra.Command{
		Use:   "show (--bootstrap-server host:port | --lab LAB)",
		Short: "Show each limit with its usage, its source and the waiting connections",
		Long: `Show the connection limits of every broker, with their usage. The output has these tables:

- Limits: the value, the usage, what is left, and the source: dynamic broker, dynamic default, static, default or
  client quota. "(broker's)" marks a listener without a limit of its own, which inherits the broker's value. The
  inter-broker listener inherits it too: it does not wait for the broker's total, but its own connections are limited.
- Listeners: the open connections, then the waiting ones. ACCEPT QUEUE is the kernel's queue. HELD is the one socket
  that the acceptor holds until a slot is free or a rate allows it. HELD BY RATE counts connections that exceeded the
  connection rate of their address and will be closed. QUEUED counts admitted connections that wait for a network
  thread. BLOCKED is the share of the last minute that the acceptor waited; as in Kafka, a wait counts when it ends.
- NEXT CONNECTION: what would happen now to a connection from a new address: admitted, waits for a slot, waits for a
  rate, closed at once, or held, then closed.
- Addresses: the busiest client addresses, and what the per-address limits would do to their next connection. If those
  allow it, the result depends on the listener (in JSON, the outcome is admitted).
- Quotas: each quota of a user or client ID, with the rate of the busiest clients that share it. Then the throttled
  clients: how many of their connections are muted now, by which quota, and for how much longer.

Accept queues are read from the kernel. All other numbers are the broker's own exact counts. A value that is not
available is "-". For brokerlab's broker, the reason goes to standard error.

For Apache Kafka, the limits are read from its configs and client quotas, which needs DESCRIBE_CONFIGS on the cluster. On
a broker's host, --pid adds the open connections and accept queues from the kernel; run it as root or as Kafka's user.
They are read before the command connects, and Kafka's other values stay unknown. For the Kafka nodes of a lab, --lab does both.

` + labHelp + `

Needs DESCRIBE on the cluster. Exit status: 0 if every broker responded, 1 if not, 2 for an invalid command line.
Errors of single brokers go to standard error, and the results of the others are still printed.`,
		Example: `  brokerlab limits show --bootstrap-server localhost:9092
  brokerlab limits show --bootstrap-server localhost:9092 --listener SSL --addresses 3
  brokerlab limits show --bootstrap-server localhost:9092 --client-address 10.0.0.0/8
  brokerlab limits show --bootstrap-server localhost:9092 --format json
  sudo brokerlab limits show --lab quickstart`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := o.validate(); err != nil {
				return err
			}
			return o.WithCluster(c.Context(), env, func(ctx context.Context, cl *admin.Client) error {
				responses, err := observe.Limits(ctx, cl, &o.Selection, o.filter)
				return cli.PrintResponses(env, err, func() error { return o.printLimits(env, mapSlice(responses, observe.WithoutHeld), err) })
			})
		},
	}
	const most = 10
	o.addFlags(c, most)
	return c
}

// addFlags adds the flags that "limits show" and "limits watch" share to c. defaultAddresses is the default of
// --addresses.
func (o *limitsOptions) addFlags(c *cobra.Command, defaultAddresses int32) {
	showsClosed := false
	addObserverFlags(c, &o.BootstrapOptions, &o.filter.Nodes, &o.filter.Listener, &showsClosed)
	addFilter(c, &o.filter.Listener, "listener", "only the listener with this `NAME`, and the broker-wide limits")
	addFilter(c, &o.filter.Address, "client-address", "only client addresses in this IP `address` or CIDR range, such as 10.0.0.0/8")
	f := c.Flags()
	f.Int32Var(&o.filter.Addresses, "addresses", defaultAddresses, "`number` of client addresses to show, the busiest first; at most 1000")
	f.IntSliceVar(&o.PIDs, "pid", nil, "count the usage of the Apache Kafka broker with this process `ID` on this machine; repeatable")
	cli.AddFormat(c, &o.format)
}

func (o *limitsOptions) validate() error {
	if o.filter.Addresses < 1 {
		return cli.Usage(fmt.Sprintf("--addresses must be at least 1, not %d", o.filter.Addresses))
	}
	if err := view.CheckAddress(o.filter.Address); err != nil {
		return cli.Usage(err.Error())
	}
	return nil
}
