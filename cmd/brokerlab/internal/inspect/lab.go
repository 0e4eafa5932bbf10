package inspect

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// labHelp describes --lab and the command's own connections, in the help of the commands that have the flag.
const labHelp = `--lab replaces --bootstrap-server for a lab that is up on this machine, and needs root. The command connects to each
broker from that broker's own address, as a super user if the lab has an authorizer. --command-config gives other
credentials. In a lab with several clusters, --node NAME selects one.

The command's own connection counts toward each broker's limits. On the inter-broker listener, which --lab prefers, it is
admitted even at max.connections, and the broker then closes a client's connection, as Kafka does. On a full listener
the command waits like any client. On Apache Kafka, --lab uses only the listeners of the lab file, not LAB_BROKERS, so
by default it waits at max.connections too.`

// labOptions is the flag --lab, and what a command learns from the lab.
type labOptions struct {
	name    string
	nodes   nodeFlag
	subnets []target.Subnet

	kafkaHandled   bool     // the command lists the Kafka nodes, or --node has excluded them
	kafkaListeners []string // of the Kafka nodes that the command lists beside the brokers

	queriesKafka bool                                 // the command's requests work on Apache Kafka too
	kafkaPIDs    func(context.Context) ([]int, error) // of the queried Kafka nodes that run; nil for brokerlab brokers
}

// nodeFlag extends --node, which takes broker IDs, to take the names of a lab's nodes too.
type nodeFlag struct {
	pflag.Value

	names []string
}

// Set implements [pflag.Value].
func (f *nodeFlag) Set(list string) error {
	for node := range strings.SplitSeq(list, ",") {
		if _, err := strconv.Atoi(node); err != nil {
			f.names = append(f.names, node)
		} else if err := f.Value.Set(node); err != nil {
			return err
		}
	}
	return nil
}

// add gives c the flag --lab as an alternative to --bootstrap-server, and the notes of [brokerCheck] and [explain]. c must
// already have RunE, --bootstrap-server, --listener and --node.
func (o *labOptions) add(c *cobra.Command, to *cli.BootstrapOptions) {
	f := c.Flags()
	f.StringVar(&o.name, "lab", "", "query the brokers of this `lab` (name or file) instead of --bootstrap-server")
	delete(f.Lookup("bootstrap-server").Annotations, cobra.BashCompOneRequiredFlag)
	node := f.Lookup("node")
	o.nodes.Value, node.Value = node.Value, &o.nodes
	node.Usage = "query only the broker with this `id`, or with --lab this node name; repeatable"
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := o.validate(c); err != nil {
			return err
		}
		var lab *target.LabConnection
		if o.name != "" {
			var err error
			if lab, err = o.connect(c.Context(), c.ErrOrStderr(), to); err != nil {
				return err
			}
			defer lab.Close() //nolint:errcheck // it only entered namespaces
		}
		to.ReuseSeed, to.Check = true, o.newBrokerCheck(c).run
		return explain(run(c, args), lab)
	}
}

func (o *labOptions) validate(c *cobra.Command) error {
	lab, servers := c.Flags().Changed("lab"), c.Flags().Changed("bootstrap-server")
	var err error
	switch {
	case lab && servers:
		err = errors.New("--lab and --bootstrap-server cannot be used together")
	case !lab && !servers:
		err = errors.New("--bootstrap-server or --lab is required")
	case lab && o.name == "":
		err = errors.New("--lab needs the name or file of a lab")
	case !lab && len(o.nodes.names) > 0:
		err = fmt.Errorf("--node: invalid broker ID %q: node names need --lab", o.nodes.names[0])
	default:
		return nil
	}
	return cli.Misused(c, err)
}
