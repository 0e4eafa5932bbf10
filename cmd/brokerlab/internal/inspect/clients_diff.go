package inspect

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe"
)

type clientsDiffOptions struct {
	clientsOptions

	by applicationKey
}

// applicationKey is the value of --by: the attribute that identifies the instances of one application.
type applicationKey string

// String returns the key. Together with Set and Type, it implements pflag.Value.
func (k *applicationKey) String() string { return string(*k) }

// Set parses the flag's value, which must be "principal", "client-id", "group" or "software".
func (k *applicationKey) Set(s string) error {
	if !slices.Contains([]string{"principal", "client-id", "group", "software"}, s) {
		return fmt.Errorf("invalid key %q: use principal, client-id, group or software", s)
	}
	*k = applicationKey(s)
	return nil
}

// Type returns the placeholder for the value in --help.
func (*applicationKey) Type() string { return "principal|client-id|group|software" }

func newClientsDiff(env cli.Env) *cobra.Command {
	o := clientsDiffOptions{by: "principal"}
	c := &cobra.Command{
		Use:   "diff (--bootstrap-server host:port | --lab LAB)",
		Short: "Show the settings that differ between instances of an application",
		Long: `Show the settings that differ between instances of an application. For each such key, the output has the values, the
number of instances with each value, and some of those instances. Redacted values are left out, and so are client.id,
group.instance.id and transactional.id, which must differ.

Instances of an application are clients with the same software and the same principal. --by uses the client ID, group.id
or the software alone instead. Java's producers, consumers and Streams are compared separately.

Needs DESCRIBE on the cluster. Exit status: 0 if nothing differs, otherwise 1.`,
		Example: `  brokerlab clients diff --bootstrap-server localhost:9092
  brokerlab clients diff --bootstrap-server localhost:9092 --by group --principal User:orders`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return o.run(c, env, true, func(rows []observe.Pusher, queryErr error) error { return o.print(env, rows, queryErr) })
		},
	}
	o.addFlags(c)
	c.Flags().Var(&o.by, "by", "the key that identifies an application")
	return c
}

// application is a group of clients that are assumed to be instances of the same program.
type application struct {
	name      string
	instances []instance
}

// instance is one pushed configuration and the client that pushed it.
type instance struct {
	*observe.Pusher

	configuration *protocol.DescribeClientConfigsResponseConfiguration
}

func (i instance) name() string {
	return textfmt.Printable(i.ClientID) + " " + textfmt.Printable(i.ClientAddress)
}

// groupByApplication groups the pushed configurations by their client's software, by the kind of client for the Java
// client, and by the attribute of --by. The result is sorted by name.
func (o *clientsDiffOptions) groupByApplication(clients []observe.Pusher) []application {
	byName := map[string]*application{}
	for i := range clients {
		client := &clients[i]
		for j := range client.Configurations {
			config := &client.Configurations[j]
			name := textfmt.Printable(client.SoftwareName) + javaKind(client.SoftwareName, config)
			switch o.by {
			case "client-id":
				name = textfmt.Printable(client.ClientID) + "  " + name
			case "group":
				name = "group " + textfmt.Printable(configValue(config, "group.id")) + "  " + name
			case "principal":
				name = textfmt.Printable(client.Principal) + "  " + name
			}
			if byName[name] == nil {
				byName[name] = &application{name: name}
			}
			byName[name].instances = append(byName[name].instances, instance{client, config})
		}
	}
	var applications []application
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		applications = append(applications, *byName[name])
	}
	return applications
}

// javaKind returns a suffix that names the kind of a Java client, such as " producer", or "" for other clients. All
// kinds have the same software name, so the kind is recognized by a config key that is typical of it.
func javaKind(software string, config *protocol.DescribeClientConfigsResponseConfiguration) string {
	kinds := []struct{ typicalKey, suffix string }{
		{"application.id", " Streams"},
		{"buffer.memory", " producer"},
		{"fetch.min.bytes", " consumer"},
	}
	for _, kind := range kinds {
		if software == "apache-kafka-java" && configValue(config, kind.typicalKey) != "" {
			return kind.suffix
		}
	}
	return ""
}

// configValue returns the value of key in a pushed configuration, or "" if the key is missing.
func configValue(config *protocol.DescribeClientConfigsResponseConfiguration, key string) string {
	i := slices.IndexFunc(config.Entries, func(e protocol.DescribeClientConfigsResponseEntry) bool { return e.Key == key })
	if i < 0 {
		return ""
	}
	return config.Entries[i].Value
}

// jsonDifference is one key whose values differ among the instances of an application.
type jsonDifference struct {
	Application string      `json:"application"`
	Instances   int         `json:"instances"`
	Key         string      `json:"key"`
	Values      []jsonValue `json:"values"` // the most common value comes first
}

type jsonValue struct {
	Value     *string  `json:"value"` // null if the key was not pushed
	Instances int      `json:"instances"`
	Who       []string `json:"who"` // the client ID and address of each instance
}

// differences returns the config keys whose values differ between the application's instances. It skips keys that are
// redacted for any instance, and keys that identify an instance, such as client.id.
func (a *application) differences() []jsonDifference {
	redactedByKey := map[string]bool{}
	for _, inst := range a.instances {
		for _, e := range inst.configuration.Entries {
			redactedByKey[e.Key] = redactedByKey[e.Key] || e.Redacted
		}
	}
	for _, identityKey := range []string{"client.id", "group.instance.id", "transactional.id"} {
		delete(redactedByKey, identityKey)
	}
	var diffs []jsonDifference
	for _, key := range slices.Sorted(maps.Keys(redactedByKey)) {
		if redacted := redactedByKey[key]; redacted {
			continue
		}
		if values := a.values(key); len(values) > 1 {
			diffs = append(diffs, jsonDifference{Application: a.name, Instances: len(a.instances), Key: key, Values: values})
		}
	}
	return diffs
}

// values returns the distinct values of a config key, each with the instances that have it. The most common value comes
// first. Instances that did not push the key share a nil value.
func (a *application) values(key string) []jsonValue {
	const absent = "\x00" // cannot be a real value, because the broker escapes control characters
	namesByValue := map[string][]string{}
	for _, inst := range a.instances {
		value := absent
		for _, e := range inst.configuration.Entries {
			if e.Key == key {
				value = e.Value
			}
		}
		namesByValue[value] = append(namesByValue[value], inst.name())
	}
	var values []jsonValue
	for value, names := range namesByValue {
		v := jsonValue{Instances: len(names), Who: names}
		if value != absent {
			v.Value = &value
		}
		values = append(values, v)
	}
	slices.SortFunc(values, func(a, b jsonValue) int {
		return cmp.Or(cmp.Compare(b.Instances, a.Instances), cmp.Compare(pushedValue(a.Value), pushedValue(b.Value)))
	})
	return values
}

func pushedValue(v *string) string {
	if v == nil {
		return "(not pushed)"
	}
	return textfmt.Printable(*v)
}

// print writes the config keys whose values differ within an application, as JSON or as tables. If there are
// differences and no broker failed, it returns an error with exit status 1. queryErr holds the errors of the brokers
// that failed.
func (o *clientsDiffOptions) print(env cli.Env, clients []observe.Pusher, queryErr error) error {
	noteNoClients(env, clients, queryErr)
	diffs := []jsonDifference{} // encode an empty list as [], not as null
	for _, a := range o.groupByApplication(clients) {
		diffs = append(diffs, a.differences()...)
	}
	var err error
	if o.format == cli.FormatJSON {
		err = cli.PrintJSON(env.Stdout, struct {
			Differences []jsonDifference `json:"differences"`
			Errors      []cli.JSONError  `json:"errors"`
		}{diffs, cli.JSONErrors(queryErr)})
	} else {
		err = printDifferences(env, diffs)
	}
	if err == nil && queryErr == nil && len(diffs) > 0 {
		return cli.Failed(nil)
	}
	return err
}

// printDifferences prints one table per application. The differences of an application must be adjacent in diffs.
func printDifferences(env cli.Env, diffs []jsonDifference) error {
	for first := 0; first < len(diffs); {
		end := first
		table := [][]string{{"  KEY", "VALUE", "INSTANCES", "WHO"}}
		for ; end < len(diffs) && diffs[end].Application == diffs[first].Application; end++ {
			for i, v := range diffs[end].Values {
				key := "  " + textfmt.Printable(diffs[end].Key)
				if i > 0 {
					key = ""
				}
				table = append(table, []string{key, pushedValue(v.Value), strconv.Itoa(v.Instances), summarizeNames(v.Who)})
			}
		}
		instances := textfmt.Plural(diffs[first].Instances, "instance")
		_, err := fmt.Fprintf(env.Stdout, "%s: %s, %s\n", diffs[first].Application, instances, differingKeysText(end-first))
		if err != nil {
			return err
		}
		const keyColumn, valueColumn, whoColumn = 0, 1, 3 // truncated if the table is too wide
		if err := textfmt.PrintTable(env.Stdout, table, keyColumn, valueColumn, whoColumn); err != nil {
			return err
		}
		first = end
	}
	return nil
}

func differingKeysText(n int) string {
	if n == 1 {
		return "1 key differs"
	}
	return fmt.Sprintf("%d keys differ", n)
}

// summarizeNames lists the first two names, followed by the number of the others.
func summarizeNames(names []string) string {
	const maxShown = 2
	if len(names) <= maxShown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:maxShown], ", "), len(names)-maxShown)
}
