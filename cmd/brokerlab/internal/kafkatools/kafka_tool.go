package kafkatools

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
)

// addKafkaBootstrap gives c the flags by which Kafka's tools find a cluster; whether one is there is the tool's own check.
// Flags that are wrong are refused with the texts of joptsimple, Kafka's parser.
func addKafkaBootstrap(c *cobra.Command, o *cli.BootstrapOptions, env cli.Env) {
	f := c.Flags()
	cli.AddServers(f, o, "`host:port` of one or more brokers, separated by commas; IPv6 in brackets")
	f.StringVar(&o.Controllers, "bootstrap-controller", "", "`host:port` of controllers, instead of brokers")
	f.StringVar(&o.Config, "command-config", "", "a client.properties `file` with the TLS and SASL settings")
	c.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return toolError(env, joptText(err)) })
}

// toolError says text on standard error, without a word around it, as Kafka's tools do, and ends with status 1.
func toolError(env cli.Env, text string) error {
	_, err := fmt.Fprintln(cli.Escaping(env.Stderr), text)
	return cli.Failed(err)
}

// joptText is how joptsimple says what is wrong with a flag.
func joptText(err error) string {
	text := err.Error()
	if name, ok := strings.CutPrefix(text, "unknown flag: --"); ok {
		return name + " is not a recognized option"
	}
	if name, ok := strings.CutPrefix(text, "flag needs an argument: --"); ok {
		return "Option " + name + " requires an argument"
	}
	return text
}

// optionClash is what Kafka's tools say of two flags that exclude each other.
func optionClash(one, other string) error {
	return fmt.Errorf("Option \"[%s]\" can't be used with option \"[%s]\"", one, other) //nolint:staticcheck // ST1005: Kafka's text
}
