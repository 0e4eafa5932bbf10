//go:build linux

package bench

import (
	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
)

// New returns the command brokerlab bench.
func New(env cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:     "bench",
		Short:   "Benchmark a Kafka broker",
		Example: `  brokerlab bench connections --target brokerlab --set max.connections=500 --timeout 3s`,
		Args:    cobra.NoArgs,
	}
	c.AddCommand(newBenchConnections(env))
	return c
}
