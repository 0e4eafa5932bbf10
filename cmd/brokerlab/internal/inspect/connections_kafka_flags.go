package inspect

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
)

// kafkaHelp describes --pid, --attach and the Kafka nodes of --lab.
const kafkaHelp = `Apache Kafka has no request that lists connections. Run the command on the broker's host with --pid, as root or as
the broker's user. It reads from the kernel the connections that the process has accepted: addresses, ports, bytes,
RTT and idle time. Connections in the accept queue are counted on standard error, and are not listed.

--attach adds the connection ID, principal, listener, protocol, software, TLS and SASL details. It loads a read-only
Java agent, which stays until the JVM ends, unless the JVM has it already (see brokerlab kafka agent --help). --lab
does this for the lab's Kafka nodes, without credentials; those behind a proxy broker only if --node names them.
Kafka keeps no connect time, client ID or closed connections. In a lab the connect time comes from eBPF.`

// addTargets gives c the alternatives to --bootstrap-server: --lab, and --pid with --attach. c must be ready for [labOptions.add].
func (o *connectionsOptions) addTargets(c *cobra.Command, env cli.Env) {
	c.Flags().IntVar(&o.pid, "pid", 0, "list the connections of the Apache Kafka process with this `ID` on this machine")
	c.Flags().BoolVar(&o.attach, "attach", false, "with --pid, load a Java agent into Kafka to get principals, listeners and software")
	withoutBrokers := c.RunE
	o.lab.add(c, &o.BootstrapOptions)
	withBrokers := c.RunE
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		if o.kafka, err = o.selectKafka(c, env); err != nil {
			return err
		}
		if o.kafka == nil {
			return withBrokers(c, args)
		}
		defer o.kafka.close()
		if o.kafka.mixed {
			return withBrokers(c, args)
		}
		if c.Name() == "watch" && !o.kafka.agent && !c.Flags().Changed("group-by") {
			o.groupBy = groupSubnet
		}
		if err := o.refuseUnknownFields(c); err != nil {
			return err
		}
		return withoutBrokers(c, args)
	}
}

// selectKafka returns the Kafka processes that the command line names, or nil. It does not touch them yet.
func (o *connectionsOptions) selectKafka(c *cobra.Command, env cli.Env) (*kafkaSource, error) {
	f := c.Flags()
	if !f.Changed("pid") {
		if f.Changed("attach") && (!o.attach || !f.Changed("lab")) {
			return nil, cli.Misused(c, errors.New("--attach needs --pid; --lab always uses the agent"))
		}
		if !f.Changed("lab") && !f.Changed("bootstrap-server") {
			return nil, cli.Misused(c, errors.New("--bootstrap-server or --lab is required, or --pid for Apache Kafka"))
		}
		if err := o.lab.validate(c); err != nil || o.lab.name == "" {
			return nil, err
		}
		return o.kafkaOfLab(env)
	}
	for _, name := range []string{"bootstrap-server", "lab", "command-config", "api-key", "node"} {
		if f.Changed(name) {
			return nil, cli.Misused(c, fmt.Errorf("--pid and --%s cannot be used together: --pid reads one process and sends no request", name))
		}
	}
	if o.pid <= 0 {
		return nil, cli.Usage(fmt.Sprintf("--pid must be at least 1, not %d", o.pid))
	}
	return kafkaOfProcess(env, o.pid, o.attach), nil
}

// refuseUnknownFields returns an error for each flag that selects, groups or sorts by something that is unknown for Kafka.
func (o *connectionsOptions) refuseUnknownFields(c *cobra.Command) error {
	var problems []error
	check := func(flag, field string) {
		if why := o.kafka.whyUnknown(field); why != "" {
			problems = append(problems, fmt.Errorf("%s: %s", flag, why))
		}
	}
	for _, name := range []string{"principal", "listener", "protocol", "software", "closed", "reason"} {
		if f := c.Flags().Lookup(name); f != nil && f.Changed && (name != "closed" || o.closed) {
			check("--"+name, name)
		}
	}
	check("--group-by "+o.groupBy, o.groupBy)
	for _, key := range o.sort {
		name, _ := splitSortKey(key)
		check("--sort "+key, name)
	}
	if len(problems) == 0 {
		return nil
	}
	return &cli.ExitError{Code: 2, Err: errors.Join(problems...)}
}

// whyUnknown returns why no row has the field that a flag, key or column is named after, with the next step, or "".
func (k *kafkaSource) whyUnknown(field string) string {
	switch field {
	case "closed", "reason", "cause", "opened", "refused", "lifetime":
		return "Apache Kafka keeps no history of connections: brokerlab connections watch counts opens and closes from now on"
	case "client-id":
		return "Apache Kafka keeps no client ID with a connection: use principal or software, with --attach"
	case "connected-since":
		if !k.lab {
			return "neither Apache Kafka nor the kernel keeps a connect time: sort by idle"
		}
	case "principal", "listener", "protocol", "software", "connection-id", "state", "certificate-until":
		if !k.agent {
			return "the kernel does not know this field: add --attach, which loads a Java agent into Kafka"
		}
	}
	return ""
}
