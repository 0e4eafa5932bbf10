package cli

import (
	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/internal/kafka/principal"
)

// AddAssumedPrincipals adds the flag that states what a custom principal builder does. Without it, rules stays nil.
func AddAssumedPrincipals(c *cobra.Command, rules **principal.Rules) {
	const usage = "assume that Kafka's custom principal builder maps certificate subjects and SASL names by these `RULES`, " +
		"written as in ssl.principal.mapping.rules"
	c.Flags().Func("assume-principals", usage, func(text string) (err error) {
		*rules, err = principal.ParseRules(text)
		return err
	})
}
