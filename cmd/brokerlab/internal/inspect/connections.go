package inspect

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// connectionsOptions are the flags of brokerlab connections list.
type connectionsOptions struct {
	cli.BootstrapOptions
	orderOptions

	lab           labOptions
	pid           int
	attach        bool
	kafka         *kafkaSource // what --pid or --lab selects of Apache Kafka; nil for nothing
	principal     string
	clientAddress string
	listener      string
	protocol      string
	software      string
	nodes         []int32
	wide          bool
	closed        bool
	reason        string // with closed
	groupBy       string
	subnetPrefix  string
	format        cli.Format
	script        bool // the table is to be the KIP's, whatever brokers there are
}

// NewConnections returns the command brokerlab connections.
func NewConnections(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "connections",
		Short: "List, watch and close client connections",
		Long: `List, watch and close the client connections of a cluster, and show the history of a connection. The commands query
every broker.`,
		Example: `  brokerlab connections list --bootstrap-server localhost:9092
  brokerlab connections list --bootstrap-server localhost:9092 --group-by principal
  sudo brokerlab connections list --lab quickstart`,
		Args: cobra.NoArgs,
	}
	c.AddCommand(newConnectionsList(env), newConnectionsWatch(env), newConnectionsTimeline(env), newConnectionsClose(env),
		newConnectionsClients(env))
	return c
}

func newConnectionsList(env cli.Env) *cobra.Command {
	var o connectionsOptions
	c := &cobra.Command{
		Use:   "list (--bootstrap-server host:port | --lab LAB | --pid PID)",
		Short: "List the client connections of every broker",
		Long: `List the open connections of every broker. The list includes connections that are still in a TLS handshake or a SASL
exchange, and this command's own. A "-" is a value that the broker does not know yet. With several brokers, the first
column is NODE.

The default list uses the ListClientConnections request of KIP-1329. These flags use brokerlab's own requests:

- --wide shows all details of each connection, grouped by source: broker, tls, sasl or kernel.
- --group-by counts connections per group, the largest first. It adds how many were opened, closed and refused in
  the last minute, and the median lifetime of the closed ones.
- --closed lists closed and refused connections with the reason, the latest first. A broker keeps the last 4,096.
  A failed connection also shows the cause, and the unverified certificate subject or user name that the client claimed.
- --closed with --group-by counts that whole history, and also takes the keys reason and cause. A count with ≥ is a
  lower bound.

The brokers apply the filters, and all filters must match. --protocol, --software and a CIDR range in --client-address
need --wide, --closed or --group-by.

--sort takes the column names of the default list in lower case. --wide adds client-id, state, idle, in, out, rtt and
certificate-until. --closed adds closed-at, lasted, reason, in and out. With --group-by the names are group,
connections, opened, closed, refused and lifetime. With both they are group, closed, refused, lifetime, closed-at and reason.

` + kafkaHelp + ` For Kafka, all
filters and sort columns work without --wide, and --sort also takes local-address, local-port and tcp-state.

` + labHelp + `

Needs DESCRIBE on the cluster. Exit status: 0 if every broker responded, 1 if not or if a filter is invalid.
Errors of single brokers go to standard error, and the results of the others are still printed.`,
		Example: `  brokerlab connections list --bootstrap-server localhost:9092
  brokerlab connections list --bootstrap-server localhost:9092 --principal User:alice
  brokerlab connections list --bootstrap-server localhost:9092 --wide --client-address 127.0.0.0/8
  brokerlab connections list --bootstrap-server localhost:9092 --sort port:desc --limit 10
  brokerlab connections list --bootstrap-server localhost:9092 --group-by subnet
  brokerlab connections list --bootstrap-server localhost:9092 --closed --limit 20
  brokerlab connections list --bootstrap-server localhost:9092 --closed --group-by address
  brokerlab connections list --bootstrap-server localhost:9092 --format json
  sudo brokerlab connections list --lab quickstart --group-by subnet`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return runConnectionsList(c, env, &o) },
	}
	cli.AddBootstrap(c, &o.BootstrapOptions)
	addListFilters(c, &o)
	addOwnFilters(c, &o, " (with --wide, --closed or --group-by)")
	addOrder(c, &o.orderOptions, 0)
	addGrouping(c, &o, "")
	f := c.Flags()
	f.BoolVar(&o.wide, "wide", false, "show all details of each connection, grouped by source")
	f.BoolVar(&o.closed, "closed", false, "list recently closed connections with the reason")
	f.StringVar(&o.reason, "reason", "", "only connections that closed for this `reason`, such as client_reset (with --closed)")
	cli.AddFormat(c, &o.format)
	o.addTargets(c, env)
	return c
}

// addListFilters gives c the filters of KIP-1329, and the key of its request.
func addListFilters(c *cobra.Command, o *connectionsOptions) {
	f := c.Flags()
	f.StringVar(&o.principal, "principal", "", "only connections of this principal (`Type:name`), such as User:alice")
	f.StringVar(&o.clientAddress, "client-address", "", "only connections from this IP `address`")
	f.StringVar(&o.listener, "listener", "", "only connections to the listener with this `NAME`")
	f.Int16Var(&o.ListKey, "api-key", 0, "API `key` of ListClientConnections, if the brokers set list.client.connections.api.key")
}

// addOwnFilters gives c the filters of brokerlab's own lists, with a note on when they can be used, and which broker to ask.
func addOwnFilters(c *cobra.Command, o *connectionsOptions, note string) {
	f := c.Flags()
	f.Lookup("client-address").Usage = "only connections from this IP `address` or CIDR range, such as 10.0.0.0/8"
	f.StringVar(&o.protocol, "protocol", "", "only connections with this security `protocol`"+note)
	f.StringVar(&o.software, "software", "", "only clients with this software `name`"+note)
	cli.AddNodes(c, &o.nodes)
}

// widePage is how many connections a page of --wide asks for: each page costs the broker a look at every socket.
const widePage = 10_000

func runConnectionsList(c *cobra.Command, env cli.Env, o *connectionsOptions) error {
	if err := o.validate(c); err != nil {
		return err
	}
	switch {
	case o.closed:
		return o.runClosed(c, env)
	case o.groupBy != "":
		return o.runGroups(c, env)
	case o.kafka != nil:
		return o.runKafka(c, env)
	case o.wide:
		return o.runWide(c, env)
	}
	order, err := arrange(&o.orderOptions, listColumns(func(r *admin.ClientConnection) admin.ClientConnection { return *r }))
	if err != nil {
		return err
	}
	f := o.filter(c)
	return o.WithCluster(c.Context(), env, func(ctx context.Context, cl *admin.Client) error {
		rows, err := openConnections(ctx, cl, f)
		total := len(rows)
		rows = order(rows)
		return cli.Printed(env, err, func() error { return o.printList(env, rows, total, err) })
	})
}

func (o *connectionsOptions) runWide(c *cobra.Command, env cli.Env) error {
	order, err := arrange(&o.orderOptions, wideColumns())
	if err != nil {
		return err
	}
	f := o.filter(c)
	f.Kernel, f.PageSize = true, widePage
	return o.WithCluster(c.Context(), env, func(ctx context.Context, cl *admin.Client) error {
		rows, err := cl.DescribeConnections(ctx, f)
		total := len(rows)
		rows = order(rows)
		links := linkConfigs(ctx, cl, f, err)
		return cli.Printed(env, err, func() error { return o.printWide(env, rows, links, total, err) })
	})
}

// filter is what the command line asks for; what it does not have is nil.
func (o *connectionsOptions) filter(c *cobra.Command) admin.DescribeFilter {
	return admin.DescribeFilter{
		Principal: given(c, "principal", o.principal),
		Address:   given(c, "client-address", o.clientAddress),
		Listener:  given(c, "listener", o.listener),
		Protocol:  given(c, "protocol", o.protocol),
		Software:  given(c, "software", o.software),
		Nodes:     o.nodes,
	}
}

// validate refuses filters that no connection can match by their form, and what only --wide can do.
func (o *connectionsOptions) validate(c *cobra.Command) error {
	var problems []error
	if text := o.clientAddress; c.Flags().Changed("client-address") && text != "" {
		_, address := netip.ParseAddr(text)
		_, prefix := netip.ParsePrefix(text)
		if address != nil && prefix != nil {
			problems = append(problems, fmt.Errorf("--client-address: invalid IP address or CIDR range %q", text))
		}
	}
	if o.principal != "" && !strings.Contains(o.principal, ":") {
		problems = append(problems, fmt.Errorf("--principal: %q has no type: did you mean User:%s?", o.principal, o.principal))
	}
	protocols := []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}
	if o.protocol != "" && !slices.Contains(protocols, strings.ToUpper(o.protocol)) {
		problems = append(problems, fmt.Errorf("--protocol: invalid protocol %q: use one of %s", o.protocol, strings.Join(protocols, ", ")))
	}
	if o.reason != "" && !o.closed {
		problems = append(problems, errors.New("--reason needs --closed"))
	}
	if c.Flags().Changed("reason") {
		problems = append(problems, checkReason(o.reason))
	}
	problems = append(problems, checkSoftware(o.software))
	if !o.wide && !o.closed && o.groupBy == "" && o.kafka == nil {
		problems = append(problems, o.wideOnlyFilters(c))
	}
	return errors.Join(problems...)
}

func checkReason(reason string) error {
	switch reasons := protocol.CloseReasons(); {
	case slices.Contains(reasons, strings.ToLower(reason)):
		return nil
	case slices.Contains(protocol.FailureCauses(), strings.ToLower(reason)):
		return fmt.Errorf("--reason: %s is a cause, not a reason: --closed shows the cause below each failed connection, "+
			"and --closed --group-by cause counts them", reason)
	default:
		return fmt.Errorf("--reason: invalid reason %q: use one of %s", reason, strings.Join(reasons, ", "))
	}
}

// checkSoftware refuses name/version, as the tables print it. No software name has a slash (KIP-511), so it would match nothing.
func checkSoftware(software string) error {
	if name, _, versioned := strings.Cut(software, "/"); versioned {
		return fmt.Errorf("--software: %q has a version, and the filter takes only a name: use --software %s", software, textfmt.ShellQuote(name))
	}
	return nil
}

// wideOnlyFilters returns an error for each filter that ListClientConnections cannot express.
func (o *connectionsOptions) wideOnlyFilters(c *cobra.Command) error {
	var problems []error
	for _, name := range []string{"protocol", "software"} {
		if c.Flags().Changed(name) {
			problems = append(problems, errors.New("--"+name+" needs --wide: ListClientConnections has no such filter"))
		}
	}
	if strings.Contains(o.clientAddress, "/") {
		problems = append(problems, errors.New("--client-address with a CIDR range needs --wide: ListClientConnections takes one address"))
	}
	return errors.Join(problems...)
}

// given is a flag's value, or nil when the command line does not have it: an empty filter is a filter.
func given(c *cobra.Command, name, value string) *string {
	if !c.Flags().Changed(name) {
		return nil
	}
	return &value
}
