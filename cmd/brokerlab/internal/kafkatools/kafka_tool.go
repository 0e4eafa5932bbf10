package kafkatools

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
)

// addKafkaBootstrap adds the connection flags of Kafka's tools to c. None is marked as required, because each tool
// checks that with its own message. Invalid flags are reported with the messages of joptsimple, Kafka's parser.
func addKafkaBootstrap(c *cobra.Command, o *cli.BootstrapOptions, env cli.Env) {
	f := c.Flags()
	cli.AddServers(f, o, "`host:port` of one or more brokers, separated by commas; IPv6 in brackets")
	f.StringVar(&o.Controllers, "bootstrap-controller", "", "`host:port` of controllers, instead of brokers")
	f.StringVar(&o.Config, "command-config", "", "a client.properties `file` with the TLS and SASL settings")
	c.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return toolError(env, joptText(err)) })
}

// toolError prints text on standard error without a prefix, as Kafka's tools do, and returns an error with exit status
// 1.
func toolError(env cli.Env, text string) error {
	_, err := fmt.Fprintln(cli.Escaping(env.Stderr), text)
	return cli.Failed(err)
}

// joptText converts a flag error to the message that joptsimple would print.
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

// conflictingOptionsError returns the error of Kafka's tools for two mutually exclusive flags.
func conflictingOptionsError(first, second string) error {
	return fmt.Errorf("Option \"[%s]\" can't be used with option \"[%s]\"", first, second) //nolint:staticcheck // ST1005: the message is copied from Kafka
}
