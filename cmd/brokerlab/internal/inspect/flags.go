package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/observe/snapshot"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// labHelp describes --lab and the command's own connections, in the help of the commands that have the flag.
const labHelp = `--lab replaces --bootstrap-server for a lab that is up on this machine, and needs root. The command connects to each
broker from that broker's own address, as a super user if the lab has an authorizer. --command-config gives other
credentials, and selects a listener with their protocol. In a lab with several clusters, --node NAME selects one.

The command's own connection counts toward each broker's limits. On the inter-broker listener, which --lab prefers if a super user can log in there, it is
admitted even at max.connections, and the broker then closes a client's connection, as Kafka does. On a full listener
the command waits like any client, so --lab prefers a listener that has room. On Apache Kafka, --lab uses only the
listeners of the lab file, not LAB_BROKERS, so by default it waits at max.connections too.`

// kafkaHelp describes --pid, --attach and the Kafka nodes of --lab.
const kafkaHelp = `Apache Kafka has no request that lists connections. Run the command on the broker's host with --pid, as root or as
the broker's user. It reads from the kernel the connections that the process has accepted: addresses, ports, bytes,
RTT and idle time. Connections in the accept queue are counted on standard error, and are not listed.

--attach adds the connection ID, principal, listener, protocol, software, TLS and SASL details. It loads a read-only
Java agent, which stays until the JVM ends, unless the JVM has it already (see brokerlab kafka agent --help). --lab
does this for the lab's Kafka nodes, without credentials; those behind a proxy broker only if --node names them.
Kafka keeps no connect time, client ID or closed connections. In a lab the connect time comes from eBPF.`

// snapshotHelp describes --snapshot.
const snapshotHelp = `--snapshot reads the saved output of connections list --format json, or recordings, as one cluster. Of each node the
latest list counts; GROWTH is the change since its earliest. Recordings are added up, and have OPENS in place of open
connections. An incomplete file counts as a broker that did not respond.`

// addSnapshots gives c, which must have its RunE, the alternative --snapshot. It reads the files, and notes what they cover.
func addSnapshots(c *cobra.Command, env cli.Env, into **snapshot.Cluster) {
	paths := c.Flags().StringArray("snapshot", nil, "read this saved list or recording (`file`, - for standard input) instead of a cluster; repeatable")
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(*paths) == 0 {
			return run(c, args)
		}
		others := []string{"bootstrap-server", "lab", "pid", "log", "command-config", "api-key"}
		if i := slices.IndexFunc(others, c.Flags().Changed); i >= 0 {
			return cli.Misused(c, fmt.Errorf("--snapshot and --%s cannot be used together", others[i]))
		}
		stop := cli.Showing(env.Stderr)("reading the snapshots")
		s, err := snapshot.Read(*paths, env.Stdin)
		stop()
		if err != nil {
			return err
		} else if *into, err = s.Cluster(); err != nil {
			return err
		}
		for _, text := range slices.Concat((*into).Notes, (*into).Incomplete) {
			cli.Noting(env.Stderr)(textfmt.Printable(text))
		}
		return run(c, args)
	}
}

// filterFlag is a text flag whose variable is nil unless it is given: an empty filter is a filter.
type filterFlag struct{ value **string }

func (f filterFlag) String() string        { return *cmp.Or(*f.value, new(string)) }
func (filterFlag) Type() string            { return "string" }
func (f filterFlag) Set(text string) error { *f.value = &text; return nil }

func addFilter(c *cobra.Command, value **string, name, usage string) {
	c.Flags().Var(filterFlag{value}, name, usage)
}

// addObserverFlags adds the flags that select a cluster and its nodes to a command that reports on connections. c.RunE
// must already be set, and is wrapped so that the selected node IDs are stored in *nodes first. *listener is the value
// of --listener. *showsClosed is true if the command shows closed connections, whose listener may no longer exist.
func addObserverFlags(c *cobra.Command, o *cli.BootstrapOptions, nodes *[]int32, listener **string, showsClosed *bool) {
	cli.AddBootstrap(c, o)
	cli.AddNodes(c, o)
	o.Observes = true
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		*nodes, o.Check = o.IDs, observe.Check(&o.Selection, *listener, !*showsClosed, cli.Noting(c.ErrOrStderr()))
		return run(c, args)
	}
}

// addFlags gives c the flags that select brokers and connections.
func (o *connectionsOptions) addFlags(c *cobra.Command) {
	o.Kafka = target.NoKafka
	addObserverFlags(c, &o.BootstrapOptions, &o.query.Nodes, &o.query.Listener, &o.query.Closed)
	o.addListFilters(c)
	c.Flags().Lookup("client-address").Usage = "only connections from this IP `address` or CIDR range, such as 10.0.0.0/8"
	addFilter(c, &o.query.Protocol, "protocol", "only connections with this security `protocol`")
	addFilter(c, &o.query.Software, "software", "only clients with this software `name`, or name/version")
	cli.AddFormat(c, &o.format)
}

// addListFilters gives c the filters of KIP-1329, and the key of its request.
func (o *connectionsOptions) addListFilters(c *cobra.Command) {
	addFilter(c, &o.query.Principal, "principal", "only connections of this principal (`Type:name`), such as User:alice")
	addFilter(c, &o.query.Address, "client-address", "only connections from this IP `address`")
	addFilter(c, &o.query.Listener, "listener", "only connections to the listener with this `NAME`")
	c.Flags().Int16Var(&o.ListKey, "api-key", 0,
		"API `key` of ListClientConnections, if the brokers set list.client.connections.api.key or are not brokerlab's")
}

// addArrangement gives c the flags that group, sort and limit rows, with these defaults.
func (o *connectionsOptions) addArrangement(c *cobra.Command, groupBy string, limit int) {
	f := c.Flags()
	f.StringSliceVar(&o.query.Sort, "sort", nil, "sort by a comma-separated list of `COLUMN[:desc]`")
	f.IntVar(&o.query.Limit, "limit", limit, "print only the first `N` rows, after sorting; 0 for all")
	f.StringVar(&o.query.GroupBy, "group-by", groupBy, "count connections per `KEY[,KEY]`: principal, subnet, address, client-id, software or listener")
	f.StringVar(&o.query.SubnetPrefix, "subnet-prefix", "", "prefix `lengths` for --group-by subnet, as IPv4[,IPv6]\n"+
		"(default: the lab's subnets for a broker in a lab, otherwise 24,64)")
}

// addAttach gives c, which must have its Args, the flags of the Java agent.
func addAttach(c *cobra.Command, o *target.Selection) {
	c.Flags().BoolVar(&o.Attach, "attach", false, "with --pid, load a Java agent into Kafka to get principals, listeners and software")
	cli.AddAssumedPrincipals(c, &o.Assumed)
	c.Args = cobra.MatchAll(c.Args, func(*cobra.Command, []string) error {
		if o.Assumed != nil && !o.Attach && o.Lab == "" {
			return errors.New("--assume-principals needs --pid with --attach, or --lab")
		}
		return nil
	})
}

// addProcess gives c the alternative --pid, with --attach.
func (o *connectionsOptions) addProcess(c *cobra.Command) {
	o.Kafka = target.KafkaProcesses
	f := c.Flags()
	pid := f.Int("pid", 0, "list the connections of the Apache Kafka process with this `ID` on this machine")
	addAttach(c, &o.Selection)
	c.PostRunE = func(*cobra.Command, []string) error {
		if o.query.Saved != nil && len(o.query.Saved.Incomplete) > 0 {
			return cli.Failed(errors.New("a snapshot is incomplete"))
		}
		return nil
	}
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		if o.History = o.History || o.query.Closed; !f.Changed("pid") {
			if f.Changed("attach") && (!o.Attach || !f.Changed("lab")) {
				return cli.Misused(c, errors.New("--attach needs --pid; --lab always uses the agent"))
			}
			return nil
		}
		for _, name := range []string{"bootstrap-server", "lab", "command-config", "api-key", "node"} {
			if f.Changed(name) {
				return cli.Misused(c, fmt.Errorf("--pid and --%s cannot be used together: --pid reads one process and sends no request", name))
			}
		}
		o.PIDs = []int{*pid}
		return nil
	}
}

// validate refuses filters that nothing can match, and what is unknown if only Kafka's processes are selected.
func (o *connectionsOptions) validate() error {
	if saved := o.query.Saved; saved != nil {
		return cmp.Or(o.query.RefuseUnknown(saved.Fields, true), o.query.Validate())
	} else if len(o.Processes) > 0 && o.Servers == "" {
		fields := kafkalist.SocketFields
		if o.Attach {
			fields = kafkalist.AgentFields
		}
		if err := o.query.RefuseUnknown(fields, o.Lab != ""); err != nil {
			return err
		}
	}
	return o.query.Validate()
}
