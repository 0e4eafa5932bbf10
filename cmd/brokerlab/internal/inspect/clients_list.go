package inspect

import (
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/view"
)

func newClientsList(env cli.Env) *cobra.Command {
	var o clientsOptions
	c := &cobra.Command{
		Use:   "list (--bootstrap-server host:port | --lab LAB)",
		Short: "List the clients that have pushed a configuration",
		Long: `List the clients that have pushed a configuration, including disconnected ones that a broker still keeps.

CONNS is the number of the client's open connections. VARIANTS is the number of different configurations from clients with the same
identity; more than one makes the client ambiguous.

Needs DESCRIBE on the cluster. Exit status: 0, or 1 if a broker did not respond.`,
		Example: `  brokerlab clients list --bootstrap-server localhost:9092
  brokerlab clients list --bootstrap-server localhost:9092 --client-address 10.0.0.0/8
  brokerlab clients list --bootstrap-server localhost:9092 --ambiguous --format json`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return o.run(c, env, false, func(rows []observe.Pusher, queryErr error) error { return o.printList(env, rows, queryErr) })
		},
	}
	o.addFlags(c)
	return c
}

// JSONClients is the document of clients list and show with --format json.
type JSONClients struct {
	Clients []jsonClient    `json:"clients"`
	Errors  []cli.JSONError `json:"errors"`
}

type jsonClient struct {
	NodeID           int32   `json:"nodeId"`
	ID               int64   `json:"id"`
	Principal        string  `json:"principal"`
	ClientAddress    string  `json:"clientAddress"`
	ClientID         string  `json:"clientId"`
	ListenerName     string  `json:"listenerName"`
	SecurityProtocol string  `json:"securityProtocol"`
	SoftwareName     *string `json:"softwareName"`
	SoftwareVersion  *string `json:"softwareVersion"`
	// the client's number of connections; null if the broker does not know it
	Connections    *int32             `json:"connections"`
	Ambiguous      bool               `json:"ambiguous"`
	More           int32              `json:"more"` // the number of further configurations that the broker did not store
	Configurations []jsonPushedConfig `json:"configurations"`
}

type jsonPushedConfig struct {
	Bytes        int32       `json:"bytes"`
	FirstPushed  *string     `json:"firstPushed"`
	LastPushed   *string     `json:"lastPushed"`
	Pushes       int64       `json:"pushes"`
	ConnectionID string      `json:"connectionId"`
	Open         bool        `json:"open"`
	Entries      []jsonEntry `json:"entries,omitempty"`
}

type jsonEntry struct {
	Key      string `json:"key"`
	Value    string `json:"value"`
	Type     string `json:"type"`
	Default  bool   `json:"default"`
	Redacted bool   `json:"redacted"`
}

// clientsToJSON returns the JSON document for the clients and their pushed configurations. queryErr holds the errors of
// the brokers that failed.
func clientsToJSON(clients []observe.Pusher, queryErr error) JSONClients {
	doc := JSONClients{Clients: make([]jsonClient, len(clients)), Errors: cli.JSONErrors(queryErr)}
	for i := range clients {
		r := &clients[i]
		client := jsonClient{
			NodeID: r.Node, ID: r.ID, Principal: r.Principal, ClientAddress: r.ClientAddress, ClientID: r.ClientID,
			ListenerName: r.ListenerName, SecurityProtocol: r.SecurityProtocol,
			SoftwareName: orNull(r.SoftwareName), SoftwareVersion: orNull(r.SoftwareVersion),
			Connections: ptrIf(r.Connections >= 0, r.Connections), Ambiguous: r.Ambiguous(), More: r.More, Configurations: make([]jsonPushedConfig, len(r.Configurations)),
		}
		for j := range r.Configurations {
			config := &r.Configurations[j]
			pushed := jsonPushedConfig{
				Bytes: config.Bytes, FirstPushed: textfmt.Timestamp(config.FirstPushed), LastPushed: textfmt.Timestamp(config.LastPushed), Pushes: config.Pushes,
				ConnectionID: config.ConnectionID, Open: config.Open,
			}
			for _, e := range config.Entries {
				pushed.Entries = append(pushed.Entries, jsonEntry{e.Key, e.Value, typeName(e.Type), e.Default, e.Redacted})
			}
			client.Configurations[j] = pushed
		}
		doc.Clients[i] = client
	}
	return doc
}

// printList writes the clients as JSON, or as a table with the size and age of each client's latest configuration.
// queryErr holds the errors of the brokers that failed.
func (o *clientsOptions) printList(env cli.Env, clients []observe.Pusher, queryErr error) error {
	if o.format == cli.FormatJSON {
		return cli.PrintJSON(env.Stdout, clientsToJSON(clients, queryErr))
	}
	if len(clients) == 0 && queryErr != nil {
		return nil //nolint:nilerr // the caller prints the errors, and an empty table would add nothing
	}
	table := [][]string{{"NODE", "PRINCIPAL", "CLIENT-ID", "ADDRESS", "LISTENER", "SOFTWARE", "CONNS", "VARIANTS", "BYTES", "PUSHED"}}
	for i := range clients {
		client := &clients[i]
		latest := client.Latest()
		age := time.Duration(client.Now-latest.LastPushed) * time.Millisecond
		table = append(table, []string{
			strconv.Itoa(int(client.Node)), textfmt.Printable(client.Principal), textfmt.ShownName(client.ClientID), textfmt.Printable(client.ClientAddress), textfmt.Printable(client.ListenerName),
			view.Software(client.SoftwareName, client.SoftwareVersion), observe.CountOf(int64(client.Connections)).String(), configurationCount(client),
			textfmt.Bytes(uint64(max(latest.Bytes, 0))), textfmt.Age(age) + " ago",
		})
	}
	layout := textfmt.Layout{
		CutMiddle: []string{"CLIENT-ID"}, CutEnd: []string{"PRINCIPAL", "LISTENER"},
		Movable: [][]string{{"LISTENER", "SOFTWARE"}, {"BYTES"}},
	}
	return layout.Print(env.Stdout, table)
}

// configurationCount formats the number of a client's configurations. A trailing + means that the broker did not store
// them all.
func configurationCount(p *observe.Pusher) string {
	n := strconv.Itoa(len(p.Configurations))
	if p.More > 0 {
		n += "+"
	}
	return n
}
