//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/netlab"
)

// nodeOperation describes a subcommand that starts, stops, kills or restarts the program of one node.
type nodeOperation struct {
	verb, short, long string
	run               func(*netlab.Node, context.Context) error
}

// nodeOperations returns the operations in the order of --help.
func nodeOperations() []nodeOperation {
	return []nodeOperation{
		{
			"start", "Start a node's program", "Start a node's program if it is not running, and wait until it listens on all its ports.",
			(*netlab.Node).Start,
		},
		{
			"stop", "Stop a node's program with SIGTERM", "Send SIGTERM to a node's program and wait until it exits. Processes that it leaves behind are killed.",
			(*netlab.Node).Stop,
		},
		{
			"kill", "Kill a node's program with SIGKILL",
			"Send SIGKILL to a node's program and all its children, to simulate a crash. The node keeps its network and its data.",
			(*netlab.Node).Kill,
		},
		{
			"restart", "Restart a node's program",
			"Stop a node's program with SIGTERM, start it again, and wait until it listens on all its ports. A program that\nis not running is started.",
			(*netlab.Node).Restart,
		},
	}
}

func newNodeOperation(env cli.Env, op nodeOperation) *cobra.Command {
	var wait time.Duration
	var newRelease kafkaRelease
	c := &cobra.Command{
		Use:     op.verb + " [FILE|NAME] NODE",
		Short:   op.short,
		Long:    op.long + " The lab can be omitted if only one is up.",
		Example: runningLab + "  sudo brokerlab lab " + op.verb + " one-broker broker1",
		Args:    cobra.RangeArgs(1, 2),
		RunE: func(c *cobra.Command, args []string) error {
			if newRelease.isSet() {
				kafka, err := newRelease.resolve(c.Context(), env)
				if err != nil {
					return err
				}
				op.run = func(n *netlab.Node, ctx context.Context) error { return n.RestartKafka(ctx, kafka) }
			}
			ctx, cancel := context.WithTimeoutCause(c.Context(), wait, fmt.Errorf("timed out after %v (--wait)", wait))
			defer cancel()
			return runNodeOperation(ctx, env, op, args)
		},
	}
	c.Flags().DurationVar(&wait, "wait", 3*time.Minute, "how long to wait")
	if op.verb == "restart" {
		c.Long += "\n\n--kafka-version and --home restart a node of kind kafka with another release and the same data. A missing version is\n" +
			"fetched with Maven. For a rolling upgrade, see lab init --example rolling-upgrade."
		c.Flags().StringVar(&newRelease.version, "kafka-version", "", "the `VERSION` of Kafka to run from now on, such as 3.9 or 3.9.1")
		c.Flags().StringVar(&newRelease.home, "home", "", "a `DIRECTORY` with the Kafka release to run from now on")
		c.MarkFlagsMutuallyExclusive("kafka-version", "home")
	}
	return c
}

// kafkaRelease selects a Kafka release by its version (--kafka-version) or by its directory (--home).
type kafkaRelease struct{ version, home string }

func (r kafkaRelease) isSet() bool { return r != kafkaRelease{} }

// resolve returns the selected release. It downloads a version that is not installed.
func (r kafkaRelease) resolve(ctx context.Context, env cli.Env) (kafkahome.Home, error) {
	if r.home != "" {
		return kafkahome.At(r.home)
	}
	if _, err := kafkahome.ParseVersion(r.version); err != nil {
		return kafkahome.Home{}, cli.NotRun(err)
	}
	return findOrFetchKafka(ctx, env, r.version)
}

// runNodeOperation applies op to the node that args select, and prints the node's resulting state.
func runNodeOperation(ctx context.Context, env cli.Env, op nodeOperation, args []string) error {
	lab, node, err := openNode(args)
	if err != nil {
		return err
	}
	p := cli.NewProgress(env.Stderr)
	p.Set(op.verb + " " + node.Name)
	err = op.run(node, ctx)
	p.Stop()
	if err != nil {
		return err
	}
	st, err := node.Status(ctx)
	if err != nil {
		return err
	}
	text := st.State
	switch {
	case st.PID != 0:
		text += fmt.Sprintf(", pid %d", st.PID)
	case st.Reason != "":
		text += " (" + st.Reason + ")"
	}
	_, err = io.WriteString(env.Stdout, "Node "+node.Name+" of lab "+lab.Name()+": "+text+"\n")
	return err
}

// openNode opens the lab and the node that the arguments [FILE|NAME] NODE select.
func openNode(args []string) (*netlab.Lab, *netlab.Node, error) {
	if err := netlab.Privileges(); err != nil {
		return nil, nil, err
	}
	name, err := selectLab(args[:len(args)-1])
	if err != nil {
		return nil, nil, err
	}
	lab, err := target.OpenLab(name)
	if err != nil {
		return nil, nil, err
	}
	node, err := lab.Node(args[len(args)-1])
	return lab, node, err
}

// selectLab returns the first of args. If args is empty, it returns the name of the only lab that is up.
func selectLab(args []string) (string, error) {
	if len(args) > 0 {
		return args[0], nil
	}
	names, err := netlab.List(netlab.Options{})
	if err != nil {
		return "", err
	}
	if len(names) != 1 {
		return "", errors.New("name the lab" + target.RunningLabsHint())
	}
	return names[0], nil
}
