//go:build linux

package lab

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

func newLabValidate(env cli.Env) *cobra.Command {
	var f cli.Format
	c := &cobra.Command{
		Use:   "validate FILE",
		Short: "Check a lab file, with every problem at its line and column",
		Long: `Check a lab file without building anything; needs no root. With --format json it prints the lab as it would be
built, every default applied.

The config of each broker is checked too: an invalid value is an error, and a key that has no effect, such as a misspelled one,
is a warning on standard error. Key stores and host names are checked only when the broker starts.

Exit status: 0 when the file can be built, 2 when it is wrong.`,
		Example: "  brokerlab lab validate examples/quickstart.yaml",
		Args:    cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			lab, err := topology.Load(args[0])
			if err != nil {
				return &cli.ExitError{Code: 2, Err: fmt.Errorf("lab file cannot be used:\n%w", err)}
			}
			err = checkConfigs(env, lab)
			if err != nil {
				return err
			}
			if f == cli.FormatJSON {
				return cli.PrintJSON(env.Stdout, lab)
			}
			_, err = fmt.Fprintf(env.Stdout, "%s: lab %s, %s, %s\n", args[0], lab.Name, cli.Plural(len(lab.Nodes), "node"), cli.Plural(len(lab.Subnets), "subnet"))
			return err
		},
	}
	cli.AddFormat(c, &f)
	return c
}
