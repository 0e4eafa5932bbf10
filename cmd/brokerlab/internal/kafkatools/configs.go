package kafkatools

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// Entity types of kafka-configs.sh.
const (
	typeTopics        = "topics"
	typeClients       = "clients"
	typeUsers         = "users"
	typeBrokers       = "brokers"
	typeBrokerLoggers = "broker-loggers"
	typeIPs           = "ips"
	typeClientMetrics = "client-metrics"
	typeGroups        = "groups"
)

// entityTypes returns all entity types, in the order in which Kafka's tool lists them.
func entityTypes() []string {
	return []string{typeBrokerLoggers, typeTopics, typeClients, typeUsers, typeBrokers, typeIPs, typeClientMetrics, typeGroups}
}

// configsOptions holds the flags of kafka-configs.sh (ConfigCommand.java). Flags that take a single value are stored as
// slices, so that a second value can be rejected with Kafka's message.
type configsOptions struct {
	cli.BootstrapOptions

	alter, describe, all bool
	types                []string // the values of --entity-type
	// names holds the values of --entity-name in the order given, with "" for each --entity-default.
	names                           []string
	hasEntityName, hasEntityDefault bool // whether --entity-name and --entity-default, respectively, were given
	add, addFile, deleteKeys        []string
	entityFlags                     []entityFlag
	format                          cli.Format
}

// entityFlag is a shorthand flag that selects an entity, such as --topic or --broker-defaults.
type entityFlag struct {
	name, entityType, usage string
	selectsDefault          bool
	given                   bool
	entityNames             []string
}

// entityFlags returns the definitions of the shorthand flags that select an entity.
func entityFlags() []entityFlag {
	return []entityFlag{
		{name: "topic", entityType: typeTopics, usage: "a topic's `name`"},
		{name: "client", entityType: typeClients, usage: "a client's `id`"},
		{name: "user", entityType: typeUsers, usage: "a user's principal `name`"},
		{name: "broker", entityType: typeBrokers, usage: "a broker's `id`"},
		{name: "broker-logger", entityType: typeBrokerLoggers, usage: "the `id` of a broker, for its loggers"},
		{name: "ip", entityType: typeIPs, usage: "a client's IP `address`"},
		{name: "client-metrics", entityType: typeClientMetrics, usage: "the `name` of a client metrics subscription"},
		{name: "group", entityType: typeGroups, usage: "a group's `id`"},
		{name: "client-defaults", entityType: typeClients, usage: "the defaults for all clients", selectsDefault: true},
		{name: "user-defaults", entityType: typeUsers, usage: "the defaults for all users", selectsDefault: true},
		{name: "broker-defaults", entityType: typeBrokers, usage: "the defaults for all brokers", selectsDefault: true},
		{name: "ip-defaults", entityType: typeIPs, usage: "the defaults for all IP addresses", selectsDefault: true},
	}
}

// NewConfigs is kafka-configs.sh under brokerlab's name.
func NewConfigs(env cli.Env) *cobra.Command {
	c := NewConfigsScript(env)
	c.Use = "configs (--bootstrap-server host:port | --lab LAB) --describe|--alter"
	c.Example = cli.RenameScriptExamples(c.Example)
	return c
}

// NewConfigsScript returns the command kafka-configs.sh. It has the flags of Kafka's script, and also --format.
func NewConfigsScript(env cli.Env) *cobra.Command {
	env.Stdout = cli.Escaping(env.Stdout)
	o := &configsOptions{entityFlags: entityFlags()}
	c := &cobra.Command{
		Use:   "kafka-configs.sh --bootstrap-server host:port --describe|--alter",
		Short: "Describe and alter configs of topics, brokers, users, clients, addresses and groups",
		Long: `Describe and alter the configs of topics, brokers and their loggers, users (SCRAM credentials and quotas), clients,
IP addresses, groups and client metrics, with the flags and output of kafka-configs.sh.

Needs DESCRIBE_CONFIGS and ALTER_CONFIGS on the topic, the group or the cluster. SCRAM credentials need DESCRIBE and
ALTER on the cluster. Exit status: 0 success, 1 failure.`,
		Example: `  kafka-configs.sh --bootstrap-server localhost:9092 --describe --broker 1 --all
  kafka-configs.sh --bootstrap-server localhost:9092 --alter --broker-defaults \
    --add-config max.connections=2000
  kafka-configs.sh --bootstrap-server localhost:9092 --alter --user alice \
    --add-config 'SCRAM-SHA-256=[iterations=8192,password=alice-secret]'
  kafka-configs.sh --bootstrap-server localhost:9092 --alter --client app \
    --add-config consumer_byte_rate=1000000
  kafka-configs.sh --bootstrap-server localhost:9092 --describe --entity-type ips --format json`,
		Args:              cobra.ArbitraryArgs, // ignore stray arguments, as Kafka's parser does
		RunE:              func(c *cobra.Command, _ []string) error { return o.run(c, env) },
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
	}
	addKafkaBootstrap(c, &o.BootstrapOptions, env)
	f := c.Flags()
	f.BoolVar(&o.alter, "alter", false, "alter the configs of the entity")
	f.BoolVar(&o.describe, "describe", false, "list the configs of the entity, or of all entities of the type")
	f.BoolVar(&o.all, "all", false, "with --describe: include static and default values")
	f.StringArrayVar(&o.types, "entity-type", nil, "`type` of the entity: topics, clients, users, brokers, broker-loggers, ips, client-metrics, groups")
	f.Func("entity-name", "`name` of the entity", func(name string) error {
		o.names = append(o.names, name)
		o.hasEntityName = true
		return nil
	})
	f.BoolFunc("entity-default", "select the default entity of clients, users, brokers or ips", func(string) error {
		o.names = append(o.names, "")
		o.hasEntityDefault = true
		return nil
	})
	f.StringArrayVar(&o.add, "add-config", nil, "the configs to set, `key=value,key=[a,b]`; put a value with commas in brackets")
	f.StringArrayVar(&o.addFile, "add-config-file", nil, "a properties `file` with the configs to set")
	f.StringArrayVar(&o.deleteKeys, "delete-config", nil, "the configs to delete, `key,key`")
	for i := range o.entityFlags {
		flag := &o.entityFlags[i]
		if flag.selectsDefault {
			f.BoolFunc(flag.name, flag.usage, func(string) error {
				flag.given = true
				flag.entityNames = []string{""}
				return nil
			})
			continue
		}
		f.Func(flag.name, flag.usage, func(name string) error {
			flag.given = true
			flag.entityNames = append(flag.entityNames, name)
			return nil
		})
	}
	cli.AddFormat(c, &o.format)
	return c
}

// run describes or alters configs. It prints errors on standard error as Kafka's tool does: one line for an error that
// the tool detects itself, and two lines, the arguments and the exception, for an error from the cluster.
func (o *configsOptions) run(c *cobra.Command, env cli.Env) error {
	if len(env.Args) == 0 && c.HasParent() {
		return c.Help()
	}
	if len(env.Args) == 0 {
		return toolError(env, "This tool helps to manipulate and describe entity config for a topic, client, user, broker, ip, client-metrics or group")
	}
	types, names, err := o.parseEntities(c)
	if err == nil {
		var cl *target.Cluster
		if cl, err = o.Open(env); err == nil {
			err = o.execute(c.Context(), env, cl, types, names)
			cl.Kgo.Close()
		}
	}
	if err == nil {
		return nil
	}
	text := err.Error()
	// kgo does not export its "unknown broker" error, so it is recognized by its text. Kafka's tool would report a
	// missing broker only after a minute.
	if text == "unknown broker" {
		text = "there is no broker " + names[0]
	}
	if _, ok := errors.AsType[*javaExceptionError](err); ok {
		text = fmt.Sprintf("Error while executing config command with args '%s'\njava.util.concurrent.ExecutionException: %v", strings.Join(env.Args, " "), err)
	}
	return toolError(env, text)
}

// execute describes or alters the configs of the entity that types and names select. After a change it prints Kafka's
// confirmation.
func (o *configsOptions) execute(ctx context.Context, env cli.Env, cl *target.Cluster, types, names []string) error {
	if o.describe {
		return o.runDescribe(ctx, env, cl, types, names)
	}
	set, err := o.configsToSet(env)
	if err != nil {
		return err
	}
	var unset []string
	for _, list := range o.deleteKeys {
		for key := range strings.SplitSeq(list, ",") {
			unset = append(unset, strings.TrimSpace(key))
		}
	}
	err = alterEntity(ctx, cl, types, names, set, unset)
	if err != nil {
		return err
	}
	if names[0] == "" {
		_, err = fmt.Fprintf(env.Stdout, "Completed updating default config for %s in the cluster.\n", types[0])
	} else {
		_, err = fmt.Fprintf(env.Stdout, "Completed updating config for %s %s.\n", singular(types[0]), names[0])
	}
	return err
}

// singular drops the last letter of an entity type, as Kafka does: even client-metrics becomes client-metric.
func singular(entityType string) string { return entityType[:len(entityType)-1] }

// parseEntities validates the command line, and returns the entity types and names that it selects. The name "" stands
// for the default entity. The checks have the same order and messages as in Kafka's tool.
//
//nolint:gocognit,revive,staticcheck // the checks follow Kafka's order, and the messages are Kafka's (ST1005)
func (o *configsOptions) parseEntities(c *cobra.Command) (types, names []string, err error) {
	isGiven := c.Flags().Changed
	types, names = slices.Clone(o.types), slices.Clone(o.names)
	hasEntityFlag := false
	for i := range o.entityFlags {
		if flag := &o.entityFlags[i]; flag.given {
			hasEntityFlag = true
			types = append(types, flag.entityType)
			names = append(names, flag.entityNames[0])
		}
	}
	selectsName := slices.ContainsFunc(names, func(name string) bool { return name != "" })
	selectsDefault := slices.Contains(names, "")
	hasAnyType := func(kinds ...string) bool {
		return slices.ContainsFunc(kinds, func(entityType string) bool { return slices.Contains(types, entityType) })
	}
	switch {
	case o.alter == o.describe:
		return nil, nil, errors.New("Command must include exactly one action: --describe, --alter")
	case o.describe && isGiven("add-config"):
		return nil, nil, conflictingOptionsError("describe", "add-config")
	case o.describe && isGiven("delete-config"):
		return nil, nil, conflictingOptionsError("describe", "delete-config")
	}
	if duplicateTypes := duplicates(types); len(duplicateTypes) > 0 {
		return nil, nil, fmt.Errorf("Duplicate entity type(s) specified: %s", strings.Join(duplicateTypes, ","))
	}
	if !isGiven("bootstrap-server") && !isGiven("bootstrap-controller") {
		return nil, nil, errors.New("Either --bootstrap-server or --bootstrap-controller must be specified.")
	}
	for _, entityType := range types {
		if !slices.Contains(entityTypes(), entityType) {
			return nil, nil, fmt.Errorf("Invalid entity type %s, the entity type must be one of %s with a --bootstrap-server or --bootstrap-controller argument",
				entityType, strings.Join(entityTypes(), ", "))
		}
	}
	switch {
	case len(types) == 0:
		err = errors.New("At least one entity type must be specified")
	case len(types) > 1 && (len(types) != 2 || !slices.Contains(types, typeUsers) || !slices.Contains(types, typeClients)):
		err = errors.New("Only 'users' and 'clients' entity types may be specified together")
	case hasEntityFlag && (len(o.types) > 0 || o.hasEntityName || o.hasEntityDefault):
		err = errors.New("--entity-{type,name,default} should not be used in conjunction with specific entity flags")
	case isGiven("bootstrap-server") && isGiven("bootstrap-controller"):
		err = errors.New("Only one of --bootstrap-server or --bootstrap-controller can be specified")
	default:
		err = o.checkSingleValues()
	}
	if err != nil {
		return nil, nil, err
	}
	err = checkNames(types, names)
	if err != nil {
		return nil, nil, err
	}
	switch {
	case o.describe && o.hasEntityDefault && !hasAnyType(typeUsers, typeClients, typeBrokers, typeIPs):
		err = fmt.Errorf("--entity-default must not be specified with --describe of %s", strings.Join(types, ","))
	case o.describe && hasAnyType(typeBrokerLoggers) && !selectsName:
		err = fmt.Errorf("An entity name must be specified with --describe of %s", strings.Join(types, ","))
	case o.describe:
	case hasAnyType(typeUsers, typeClients, typeBrokers, typeIPs) && !selectsName && !selectsDefault:
		err = errors.New("An entity-name or default entity must be specified with --alter of users, clients, brokers or ips")
	case !hasAnyType(typeUsers, typeClients, typeBrokers, typeIPs) && !selectsName:
		err = fmt.Errorf("An entity name must be specified with --alter of %s", strings.Join(types, ","))
	case isGiven("add-config") && isGiven("add-config-file"):
		err = errors.New("Only one of --add-config or --add-config-file must be specified")
	case !isGiven("add-config") && !isGiven("add-config-file") && !isGiven("delete-config"):
		err = errors.New("At least one of --add-config, --add-config-file, or --delete-config must be specified with --alter")
	case len(types) != len(names):
		err = errors.New("An entity name must be specified for every entity type")
	}
	return types, names, err
}

// checkSingleValues returns an error if --add-config, --add-config-file or an entity flag such as --topic was repeated.
// Kafka accepts only one value for each.
func (o *configsOptions) checkSingleValues() error {
	checkSingle := func(flag string, values []string) error {
		if len(values) > 1 {
			return fmt.Errorf("Found multiple arguments for option %s, but you asked for only one", flag) //nolint:staticcheck // ST1005: the message is copied from Kafka
		}
		return nil
	}
	problems := []error{checkSingle("add-config", o.add), checkSingle("add-config-file", o.addFile)}
	for _, flag := range o.entityFlags {
		problems = append(problems, checkSingle(flag.name, flag.entityNames))
	}
	return errors.Join(problems...)
}

// checkNames returns an error if the name of a broker is not an integer, or the name of an IP entity is neither an
// address nor a resolvable host.
//
//nolint:staticcheck // ST1005: the error messages are copied from Kafka, with its capitals
func checkNames(types, names []string) error {
	for _, name := range names {
		if name == "" {
			continue
		}
		if slices.Contains(types, typeBrokers) || slices.Contains(types, typeBrokerLoggers) {
			if _, err := strconv.ParseInt(name, 10, 32); err != nil {
				return fmt.Errorf("The entity name for %s must be a valid integer broker id, but it is: %s", types[0], name)
			}
		}
		if slices.Contains(types, typeIPs) {
			if _, err := net.ResolveIPAddr("ip", name); err != nil && !isJavaAddress(name) {
				return fmt.Errorf("The entity name for %s must be a valid IP or resolvable host, but it is: %s", types[0], name)
			}
		}
	}
	return nil
}

// isJavaAddress reports whether name looks like an address notation that Java accepts and Go does not, such as [::1],
// or 127.1 for 127.0.0.1. The check is loose, because the broker validates the name again.
func isJavaAddress(name string) bool {
	if inside, ok := strings.CutPrefix(name, "["); ok {
		inside, ok = strings.CutSuffix(inside, "]")
		return ok && net.ParseIP(inside) != nil
	}
	return strings.Trim(name, "0123456789.") == "" && strings.Count(name, ".") < 3
}

// duplicates returns the values that occur more than once.
func duplicates(values []string) []string {
	var repeated []string
	for i, s := range values {
		if slices.Contains(values[:i], s) && !slices.Contains(repeated, s) {
			repeated = append(repeated, s)
		}
	}
	return repeated
}
