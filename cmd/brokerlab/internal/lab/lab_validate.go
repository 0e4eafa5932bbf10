//go:build linux

package lab

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/textfmt"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

func newLabValidate(env cli.Env) *cobra.Command {
	var f cli.Format
	c := &cobra.Command{
		Use:   "validate FILE",
		Short: "Check a lab file and report each problem with its line and column",
		Long: `Check a lab file or scenario file without building anything. Root is not needed. --format json prints the lab
with all defaults applied.

The config of each broker is checked too: an invalid value is an error, and a key that has no effect, such as a misspelled one,
is a warning on standard error. Key stores and host names are checked only when the broker starts.

A file with steps is planned as "brokerlab run" plans it. It is invalid if run would refuse it on every target and machine, as for
a misspelled key. A step or group that only some targets refuse is a warning.

Exit status: 0 if the file is valid, 2 if it is not.`,
		Example: `  brokerlab lab init --example quickstart
  brokerlab lab validate quickstart.yaml`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			lab, err := topology.Load(args[0])
			if err != nil {
				return cli.NotRun(fmt.Errorf("lab file cannot be used:\n%w", err))
			}
			err = checkFile(env, args[0], lab)
			if err != nil {
				return err
			}
			if f == cli.FormatJSON {
				return cli.PrintJSON(env.Stdout, lab)
			}
			_, err = fmt.Fprintf(env.Stdout, "%s: lab %s, %s, %s\n", args[0], lab.Name, textfmt.Plural(len(lab.Nodes), "node"), textfmt.Plural(len(lab.Subnets), "subnet"))
			return err
		},
	}
	cli.AddFormat(c, &f)
	return c
}
