package inspect

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/outfile"
	"github.com/brokerlab/brokerlab/internal/kafka/pushjar"
)

func newClientsJar(env cli.Env) *cobra.Command {
	var output string
	c := &cobra.Command{
		Use:   "jar --output FILE",
		Short: "Write the jar that makes Java clients push their configuration",
		Long: `Write the jar that makes Java's producer, consumer, admin client and Streams push their configuration (KIP-1324). It
needs kafka-clients 3.7 to 4.4 and Java 11 or later. Add it to the application's class path, and set:

  metric.reporters=` + pushjar.Reporters + `

After the login, a push delays the client's constructor by at most config.push.timeout.ms (5000). If it fails, the client
logs one warning and works as usual. enable.config.push=false turns it off; config.push.allowed.keys selects the configs.

The jar pushes only to brokerlab's brokers, unless config.push.api.key names the API key of PushConfig.`,
		Example: "  brokerlab clients jar --output brokerlab-push.jar",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if output == "" {
				return cli.Misused(c, errors.New("--output needs the name of a file"))
			}
			if err := cli.CheckOutputPath("--output", output); err != nil {
				return err
			}
			if err := outfile.Replace(output, pushjar.Jar(), 0o644); err != nil || outfile.IsStream(output) {
				return cli.OutputError("--output", output, err)
			}
			_, err := fmt.Fprintf(env.Stdout, "Add the jar to the application's class path, and set:\nmetric.reporters=%s\n", pushjar.Reporters)
			return err
		},
	}
	c.Flags().StringVarP(&output, "output", "o", "", "the `FILE` to write")
	return c
}
