package inspect

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
)

// NewConnectionsScript returns the command kafka-client-connections.sh. It has the flags of KIP-1329, and also
// --api-key.
func NewConnectionsScript(env cli.Env) *cobra.Command {
	o := connectionsOptions{format: cli.FormatTable, script: true}
	var list bool
	c := &cobra.Command{
		Use:   "kafka-client-connections.sh --bootstrap-server host:port --list",
		Short: "This tool lists the client connections of every broker of a cluster.",
		Example: `  kafka-client-connections.sh --bootstrap-server localhost:9092 --list
  kafka-client-connections.sh --bootstrap-server localhost:9092 --list --principal User:ANONYMOUS`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if !list {
				return errors.New("command must include exactly one action: --list")
			}
			return o.runList(c.Context(), env)
		},
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
	}
	cli.AddBootstrap(c, &o.BootstrapOptions)
	o.addListFilters(c)
	c.Flags().BoolVar(&list, "list", false, "list the connections")
	return c
}
