package inspect

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/advice"
)

type clientsLintOptions struct {
	clientsOptions

	processing time.Duration
}

func newClientsLint(env cli.Env) *cobra.Command {
	var o clientsLintOptions
	c := &cobra.Command{
		Use:   "lint (--bootstrap-server host:port | --lab LAB)",
		Short: "Find known problems in client configurations",
		Long: `Find known problems in the configurations that clients have pushed: settings that lose or duplicate records, contradict
each other, get consumers removed from their group, or overload brokers. Each finding gives the reason and Kafka's
default.

With --processing-time, max.poll.interval.ms is also checked against the time that the application needs per record.

Needs DESCRIBE on the cluster. Exit status: 0 without findings, 2 if no client matches or the broker has dropped
configurations that may be in use, otherwise 1.`,
		Example: `  brokerlab clients lint --bootstrap-server localhost:9092
  brokerlab clients lint --bootstrap-server localhost:9092 --processing-time 700ms`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if o.processing < 0 {
				return cli.Usage(fmt.Sprintf("--processing-time must be at least 0, not %v", o.processing))
			}
			return o.examine(c, env, o.print)
		},
	}
	o.addFlags(c)
	c.Flags().DurationVar(&o.processing, "processing-time", 0, "`time` that the application needs per record; 0 if unknown")
	return c
}

// jsonAdvice is one finding in the output of clients lint --format json.
type jsonAdvice struct {
	NodeID        int32  `json:"nodeId"`
	Principal     string `json:"principal"`
	ClientAddress string `json:"clientAddress"`
	ClientID      string `json:"clientId"`
	Key           string `json:"key"`
	Value         string `json:"value"`
	Reason        string `json:"reason"`
	Default       string `json:"default"`
}

// print checks each client's pushed configurations, and writes the findings as JSON or as text. If there are findings
// and no broker failed, it returns an error with exit status 1. queryErr holds the errors of the brokers that failed.
func (o *clientsLintOptions) print(env cli.Env, clients []observe.Pusher, queryErr error) error {
	findings := []jsonAdvice{} // encode an empty list as [], not as null
	for i := range clients {
		client := &clients[i]
		clientFindings := 0
		for j := range client.Configurations {
			for _, f := range advice.Check(configEntries(&client.Configurations[j]), advice.Options{Processing: o.processing}) {
				findings = append(findings, jsonAdvice{client.Node, client.Principal, client.ClientAddress, client.ClientID, f.Key, f.Value, f.Reason, f.Default})
				clientFindings++
			}
		}
		if o.format == cli.FormatJSON || clientFindings == 0 {
			continue
		}
		if err := textfmt.PrintHanging(env.Stdout, "", clientTitle(client)); err != nil {
			return err
		}
		if err := printAdvice(env, findings[len(findings)-clientFindings:]); err != nil {
			return err
		}
	}
	var err error
	if o.format == cli.FormatJSON {
		err = cli.PrintJSON(env.Stdout, struct {
			Findings []jsonAdvice    `json:"findings"`
			Errors   []cli.JSONError `json:"errors"`
		}{findings, cli.JSONErrors(queryErr)})
	} else {
		_, err = fmt.Fprintf(env.Stdout, "Findings: %d in %s.\n", len(findings), textfmt.Plural(len(clients), "client"))
	}
	if err == nil && queryErr == nil && len(findings) > 0 {
		return cli.Failed(nil)
	}
	if err != nil || queryErr != nil {
		return err
	}
	return requireCurrentConfigurations(clients)
}

// requireCurrentConfigurations returns an error with exit status 2 if a broker has dropped configurations that may be
// in use.
func requireCurrentConfigurations(clients []observe.Pusher) error {
	i := slices.IndexFunc(clients, func(c observe.Pusher) bool { return c.MayLackCurrent() })
	if i < 0 {
		return nil
	}
	return cli.NotRun(fmt.Errorf("not all configurations were checked: the broker has dropped %d of %s. "+
		"Give each client its own client.id", clients[i].More, clientTitle(&clients[i])))
}

func printAdvice(env cli.Env, findings []jsonAdvice) error {
	for _, f := range findings {
		if err := textfmt.PrintHanging(env.Stdout, "  ", textfmt.Printable(f.Key)+"="+textfmt.Printable(f.Value)); err != nil {
			return err
		}
		if err := textfmt.PrintHanging(env.Stdout, "    ", f.Reason+" (Kafka's default: "+f.Default+")"); err != nil {
			return err
		}
	}
	return nil
}
