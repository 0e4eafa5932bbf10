package inspect

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/view"
)

type clientsShowOptions struct {
	clientsOptions

	all bool
}

func newClientsShow(env cli.Env) *cobra.Command {
	var o clientsShowOptions
	c := &cobra.Command{
		Use:   "show (--bootstrap-server host:port | --lab LAB)",
		Short: "Show the configurations that clients have pushed",
		Long: `Show the keys that clients have set. --all adds the keys that have their default value. The broker redacts values that
look like secrets, even if the client did not.

Needs DESCRIBE on the cluster. Exit status: 0, 1 if a broker did not respond, or 2 if no client matches.`,
		Example: `  brokerlab clients show --bootstrap-server localhost:9092 --client-id orders-1
  brokerlab clients show --bootstrap-server localhost:9092 --principal User:alice --all`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return o.examine(c, env, o.print)
		},
	}
	o.addFlags(c)
	c.Flags().BoolVar(&o.all, "all", false, "include the keys that have their default value")
	return c
}

// print writes each client with all of its pushed configurations, as JSON or as text. queryErr holds the errors of the
// brokers that failed, and appears only in the JSON.
func (o *clientsShowOptions) print(env cli.Env, clients []observe.Pusher, queryErr error) error {
	if o.format == cli.FormatJSON {
		return cli.PrintJSON(env.Stdout, clientsToJSON(clients, queryErr))
	}
	for i := range clients {
		client := &clients[i]
		if err := textfmt.PrintHanging(env.Stdout, "", clientTitle(client)); err != nil {
			return err
		}
		if client.Ambiguous() {
			text := fmt.Sprintf("AMBIGUOUS: %s came from clients with the same identity", textfmt.Plural(len(client.Configurations)+int(client.More), "configuration"))
			if _, err := fmt.Fprintf(env.Stdout, "  %s\n", text); err != nil {
				return err
			}
		}
		for j := range client.Configurations {
			if err := o.printConfiguration(env.Stdout, client, &client.Configurations[j]); err != nil {
				return err
			}
		}
	}
	return nil
}

// clientTitle names a client.
func clientTitle(p *observe.Pusher) string {
	return fmt.Sprintf("node %d  %s  client-id %s  %s  %s (%s)  software %s", p.Node, textfmt.Printable(p.Principal), textfmt.Printable(p.ClientID), textfmt.Printable(p.ClientAddress),
		textfmt.Printable(p.ListenerName), textfmt.Printable(p.SecurityProtocol), view.Software(p.SoftwareName, p.SoftwareVersion))
}

// printConfiguration writes when a configuration was pushed, and a table of its entries sorted by key. Entries that
// have the default value are only counted, unless --all is given.
func (o *clientsShowOptions) printConfiguration(w io.Writer, client *observe.Pusher, config *protocol.DescribeClientConfigsResponseConfiguration) error {
	state := "connection closed"
	if config.Open {
		state = "connection open"
	}
	age := time.Duration(client.Now-config.LastPushed) * time.Millisecond
	pushes := textfmt.Plural(int(config.Pushes), "time")
	_, err := fmt.Fprintf(w, "  pushed %s ago, %s, %s\n", textfmt.Age(age), pushes, state)
	if err != nil {
		return err
	}
	var table [][]string
	hidden := 0
	for _, e := range config.Entries {
		if e.Default && !o.all {
			hidden++
			continue
		}
		origin := "set"
		if e.Default {
			origin = "default"
		}
		table = append(table, []string{"   ", textfmt.Printable(e.Key), textfmt.Printable(e.Value), typeName(e.Type), origin})
	}
	const keyColumn, valueColumn = 1, 2
	slices.SortFunc(table, func(a, b []string) int { return strings.Compare(a[keyColumn], b[keyColumn]) })
	err = textfmt.PrintTable(w, table, keyColumn, valueColumn)
	if err == nil && hidden > 0 {
		_, err = fmt.Fprintf(w, "    %s with the default value (--all shows them)\n", textfmt.Plural(hidden, "key"))
	}
	return err
}

// typeName returns the name of a config type, which is numbered as in DescribeConfigs. An unknown type is shown by its
// number.
func typeName(t int8) string {
	names := [...]string{"unknown", "boolean", "string", "int", "short", "long", "double", "list", "class", "password"}
	if t < 0 || int(t) >= len(names) {
		return "type " + strconv.Itoa(int(t))
	}
	return names[t]
}
