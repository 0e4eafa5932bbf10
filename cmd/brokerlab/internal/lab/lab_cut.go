//go:build linux

package lab

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/netlab"
)

const cutExample = runningLab + "  sudo brokerlab lab cut one-broker office broker1\n  sudo brokerlab lab heal one-broker office broker1"

func newLabCut(env cli.Env) *cobra.Command {
	return newTwoEndpointCommand(env, "cut", &cobra.Command{
		Short: "Partition two nodes or subnets from each other",
		Long: `Drop all packets between two nodes or subnets, in both directions. Neither side is notified, and their other traffic
continues. lab heal ends the partition. The lab can be omitted if only one is up.`,
		Example: cutExample,
	}, "are partitioned", (*netlab.Lab).Cut)
}

func newLabHeal(env cli.Env) *cobra.Command {
	return newTwoEndpointCommand(env, "heal", &cobra.Command{
		Short:   "End a partition that lab cut created",
		Long:    "Let packets pass again between two nodes or subnets that lab cut partitioned.",
		Example: cutExample,
	}, "can reach each other", (*netlab.Lab).Heal)
}

// newTwoEndpointCommand completes c as a command that applies action to two nodes or subnets of a lab, and then prints their
// names followed by resultText. verb is the command's name.
func newTwoEndpointCommand(env cli.Env, verb string, c *cobra.Command, resultText string, action func(l *netlab.Lab, ctx context.Context, a, b string) error) *cobra.Command {
	const endpointArgs = 2
	c.Use = verb + " [FILE|NAME]" + strings.Repeat(" NODE|SUBNET", endpointArgs)
	c.Args = cobra.RangeArgs(endpointArgs, endpointArgs+1) // the lab is optional
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := netlab.Privileges(); err != nil {
			return err
		}
		name, err := selectLab(args[:len(args)-endpointArgs])
		if err != nil {
			return err
		}
		lab, err := target.OpenLab(name)
		if err != nil {
			return err
		}
		a, b := args[len(args)-endpointArgs], args[len(args)-1]
		err = action(lab, c.Context(), a, b)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintf(env.Stdout, "%s and %s of lab %s %s\n", a, b, lab.Name(), resultText)
		return err
	}
	return c
}
