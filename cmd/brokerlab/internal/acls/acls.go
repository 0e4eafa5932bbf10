package acls

import (
	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/kafkatools"
)

// aclsCommands lists the subcommands of brokerlab acls.
func aclsCommands() []func(cli.Env) *cobra.Command {
	return []func(cli.Env) *cobra.Command{newACLsDiff, newACLsExpand, newACLsExplain, newACLsExport, newACLsFold, newACLsImport, newACLsLint, newACLsMatrix, newACLsSuggest}
}

// New is kafka-acls.sh under brokerlab's name, and the parent of what Kafka has no tool for.
func New(env cli.Env) *cobra.Command {
	c := kafkatools.NewACLsScript(env)
	c.Use, c.Short = "acls", "Explain, lint, compare and convert ACLs, or change them as kafka-acls.sh does"
	c.Example = cli.RenameScriptExamples(c.Example)
	c.SuggestionsMinimumDistance = 2
	c.Args = func(c *cobra.Command, args []string) error {
		if c.Flags().NFlag() == 0 {
			return cli.UnknownCommand(c, args)
		}
		return nil // --cluster kafka-cluster
	}
	for _, add := range aclsCommands() {
		c.AddCommand(add(env))
	}
	return c
}
