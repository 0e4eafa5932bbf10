package acls

import (
	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/kafkatools"
)

// subcommands returns the constructors of the subcommands of brokerlab acls.
func subcommands() []func(cli.Env) *cobra.Command {
	return []func(cli.Env) *cobra.Command{
		newACLsDiff, newACLsExpand, newACLsExplain, newACLsExport, newACLsFold,
		newACLsImport, newACLsLint, newACLsMatrix, newACLsSuggest,
	}
}

// New returns the command "brokerlab acls". Without a subcommand it works like kafka-acls.sh. Its subcommands are the
// ACL tools that Kafka lacks.
func New(env cli.Env) *cobra.Command {
	c := kafkatools.NewACLsScript(env)
	c.Use = "acls"
	c.Short = "Explain, lint, compare and convert ACLs, or change them as kafka-acls.sh does"
	c.Example = cli.RenameScriptExamples(c.Example)
	c.SuggestionsMinimumDistance = 2 // suggest subcommands that are at most two edits away from a mistyped name
	c.Args = func(c *cobra.Command, args []string) error {
		if c.Flags().NFlag() == 0 {
			return cli.UnknownCommand(c, args)
		}
		return nil // like kafka-acls.sh, ignore stray arguments, as in --cluster kafka-cluster
	}
	for _, newCommand := range subcommands() {
		c.AddCommand(newCommand(env))
	}
	return c
}
