package kafkatools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// configRow is one config in the output of --describe --format json.
type configRow struct {
	EntityType string       `json:"entityType"`
	EntityName *string      `json:"entityName"` // the entity's name, or null for the default entity
	Name       string       `json:"name"`
	Value      *string      `json:"value"`
	Sensitive  bool         `json:"sensitive"`
	Source     string       `json:"source,omitempty"`
	Synonyms   []synonymRow `json:"synonyms,omitempty"`
}

type synonymRow struct {
	Source string  `json:"source"`
	Name   string  `json:"name"`
	Value  *string `json:"value"`
}

// quotaRow is one entity in the output of --describe --format json, with either its quotas or its SCRAM credentials.
type quotaRow struct {
	Entity map[string]*string  `json:"entity"`
	Quotas map[string]float64  `json:"quotas,omitempty"`
	SCRAM  map[string]scramRow `json:"scram,omitempty"`
}

type scramRow struct {
	Iterations int32 `json:"iterations"`
}

func (o *configsOptions) runDescribe(ctx context.Context, env cli.Env, cl *target.Cluster, types, names []string) error {
	switch types[0] {
	case typeUsers, typeClients, typeIPs:
		return o.describeQuotaEntities(ctx, env, cl, types, names)
	}
	if len(names) > 0 {
		missing, err := o.isMissing(ctx, cl, types[0], names[0])
		switch {
		case err != nil:
			return err
		case missing && o.format == cli.FormatJSON:
			return cli.PrintJSON(env.Stdout, []configRow{})
		case missing:
			_, err = fmt.Fprintf(env.Stdout, "The %s '%s' doesn't exist and doesn't have dynamic config.\n", singular(types[0]), names[0])
			return err
		}
		return o.printEntities(ctx, env, cl, types[0], names[:1])
	}
	entities, err := listEntities(ctx, cl, types[0], true)
	if err != nil {
		return err
	}
	return o.printEntities(ctx, env, cl, types[0], entities)
}

// printEntities fetches and prints the configs of entities of one type.
func (o *configsOptions) printEntities(ctx context.Context, env cli.Env, cl *target.Cluster, entityType string, entities []string) error {
	rows := []configRow{}
	for _, name := range entities {
		if o.format != cli.FormatJSON {
			if err := o.printHeading(env, entityType, name); err != nil {
				return err
			}
		}
		configs, err := describeResource(ctx, cl, entityType, name, !o.all)
		if err != nil {
			return err
		}
		for _, c := range configs {
			rows = append(rows, newConfigRow(entityType, name, c))
		}
		if o.format != cli.FormatJSON {
			if err := printConfigs(env, configs); err != nil {
				return err
			}
		}
	}
	if o.format == cli.FormatJSON {
		return cli.PrintJSON(env.Stdout, rows)
	}
	return nil
}

func printConfigs(env cli.Env, configs []kmsg.DescribeConfigsResponseResourceConfig) error {
	for _, c := range configs {
		if _, err := fmt.Fprintf(env.Stdout, "  %s=%s sensitive=%t synonyms={%s}\n", c.Name, valueOrNull(c.Value), c.IsSensitive, synonymsText(c)); err != nil {
			return err
		}
	}
	return nil
}

// printHeading prints the line that Kafka's tool puts above an entity's configs. The name "" stands for the default
// entity.
func (o *configsOptions) printHeading(env cli.Env, entityType, name string) error {
	scope := "Dynamic"
	if o.all {
		scope = "All"
	}
	heading := fmt.Sprintf("%s configs for %s %s are:", scope, singular(entityType), name)
	if name == "" {
		heading = fmt.Sprintf("Default configs for %s in the cluster are:", entityType)
	}
	_, err := fmt.Fprintln(env.Stdout, heading)
	return err
}

// isMissing reports whether the named entity does not exist. It returns an error for an invalid topic name, or if the
// lookup fails. For the default broker entity, and with --all, it returns false without a lookup: as with Kafka's tool,
// any error then comes from the broker.
func (o *configsOptions) isMissing(ctx context.Context, cl *target.Cluster, entityType, name string) (bool, error) {
	if entityType == typeTopics {
		if problem := kafkaconfig.CheckTopicName(name); problem != "" {
			return false, errors.New(problem)
		}
	}
	if o.all || name == "" && entityType == typeBrokers {
		return false, nil
	}
	const withDefault = false
	existing, err := listEntities(ctx, cl, entityType, withDefault)
	return !slices.Contains(existing, name), err
}

// listEntities returns the names of the entities of a type. For brokers and broker loggers, withDefault adds "" for the
// default entity.
func listEntities(ctx context.Context, cl *target.Cluster, entityType string, withDefault bool) ([]string, error) {
	var names []string
	addResources := func(resourceCode int8, ignoreError bool) error {
		req := kmsg.NewPtrListConfigResourcesRequest()
		req.ResourceTypes = []int8{resourceCode}
		resp, err := target.Ask[*kmsg.ListConfigResourcesResponse](ctx, cl, req)
		if err == nil {
			err = javaError(resp.ErrorCode, nil)
		}
		if err != nil {
			if ignoreError {
				// ignore the error: the broker may be too old, or the principal may not list config resources
				return nil
			}
			return err
		}
		for _, r := range resp.ConfigResources {
			names = append(names, r.Name)
		}
		return nil
	}
	var err error
	switch entityType {
	case typeTopics:
		err = cl.Call(ctx, func(ctx context.Context) error {
			topics, listErr := kadm.NewClient(cl.Kgo).ListTopicsWithInternal(ctx)
			names = topics.Names()
			return listErr
		})
	case typeClientMetrics:
		err = addResources(int8(kmsg.ConfigResourceTypeClientMetrics), false)
	case typeGroups:
		err = cl.Call(ctx, func(ctx context.Context) error {
			groups, listErr := kadm.NewClient(cl.Kgo).ListGroups(ctx)
			names = groups.Groups()
			return listErr
		})
		if err == nil {
			err = addResources(int8(kmsg.ConfigResourceTypeGroupConfig), true)
		}
	default:
		names, err = listNodes(ctx, cl)
		if withDefault {
			names = append(names, "")
		}
		return names, err
	}
	slices.Sort(names)
	return slices.Compact(names), err
}

// listNodes returns the IDs of the brokers, or of the controllers with --bootstrap-controller.
func listNodes(ctx context.Context, cl *target.Cluster) ([]string, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	if cl.Controllers {
		req.EndpointType = 2 // controllers instead of brokers
	}
	resp, err := target.Ask[*kmsg.DescribeClusterResponse](ctx, cl, req)
	if err == nil {
		err = javaError(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return nil, err
	}
	slices.SortFunc(resp.Brokers, func(a, b kmsg.DescribeClusterResponseBroker) int { return cmp.Compare(a.NodeID, b.NodeID) })
	var names []string
	for _, b := range resp.Brokers {
		names = append(names, strconv.Itoa(int(b.NodeID)))
	}
	return names, nil
}

// describeResource returns the configs of one resource, sorted by name. If dynamicOnly is set, it returns only those
// that are set dynamically on that resource. Loggers are never filtered.
func describeResource(ctx context.Context, cl *target.Cluster, entityType, name string, dynamicOnly bool) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
	resource := kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = resourceType(entityType), name
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = append(req.Resources, resource)
	req.IncludeSynonyms = true
	resp, err := target.Ask[*kmsg.DescribeConfigsResponse](ctx, cl, req)
	if err != nil {
		return nil, err
	}
	var configs []kmsg.DescribeConfigsResponseResourceConfig
	for _, r := range resp.Resources {
		if err := javaError(r.ErrorCode, r.ErrorMessage); err != nil {
			return nil, err
		}
		configs = append(configs, r.Configs...)
	}
	source := dynamicSource(entityType, name)
	if dynamicOnly && source != 0 {
		configs = slices.DeleteFunc(configs, func(c kmsg.DescribeConfigsResponseResourceConfig) bool { return c.Source != source })
	}
	slices.SortFunc(configs, func(a, b kmsg.DescribeConfigsResponseResourceConfig) int { return cmp.Compare(a.Name, b.Name) })
	return configs, nil
}

// dynamicSource returns the config source that marks the dynamic configs of an entity. It returns 0 for loggers, which
// are always described in full.
func dynamicSource(entityType, name string) kmsg.ConfigSource {
	switch entityType {
	case typeTopics:
		return kmsg.ConfigSourceDynamicTopicConfig
	case typeBrokers:
		if name == "" {
			return kmsg.ConfigSourceDynamicDefaultBrokerConfig
		}
		return kmsg.ConfigSourceDynamicBrokerConfig
	case typeClientMetrics:
		return 7 // DYNAMIC_CLIENT_METRICS_CONFIG
	case typeGroups:
		return 8 // DYNAMIC_GROUP_CONFIG
	default:
		return 0
	}
}

// sourceText returns Kafka's name for a config source (ConfigEntry.ConfigSource).
func sourceText(s kmsg.ConfigSource) string {
	names := []string{
		"UNKNOWN", "DYNAMIC_TOPIC_CONFIG", "DYNAMIC_BROKER_CONFIG", "DYNAMIC_DEFAULT_BROKER_CONFIG", "STATIC_BROKER_CONFIG", "DEFAULT_CONFIG",
		"DYNAMIC_BROKER_LOGGER_CONFIG", "DYNAMIC_CLIENT_METRICS_CONFIG", "DYNAMIC_GROUP_CONFIG",
	}
	if s < 0 || int(s) >= len(names) {
		return names[0]
	}
	return names[s]
}

// valueOrNull returns *value, or "null" as Java prints a missing value.
func valueOrNull(value *string) string {
	if value == nil {
		return "null"
	}
	return *value
}

func synonymsText(c kmsg.DescribeConfigsResponseResourceConfig) string {
	all := make([]string, len(c.ConfigSynonyms))
	for i, s := range c.ConfigSynonyms {
		all[i] = sourceText(s.Source) + ":" + s.Name + "=" + valueOrNull(s.Value)
	}
	return strings.Join(all, ", ")
}

func newConfigRow(entityType, name string, c kmsg.DescribeConfigsResponseResourceConfig) configRow {
	row := configRow{EntityType: entityType, Name: c.Name, Value: c.Value, Sensitive: c.IsSensitive, Source: sourceText(c.Source)}
	if name != "" {
		row.EntityName = &name
	}
	for _, s := range c.ConfigSynonyms {
		row.Synonyms = append(row.Synonyms, synonymRow{sourceText(s.Source), s.Name, s.Value})
	}
	return row
}

// describeQuotas returns the quotas of the entities that have exactly the given types, sorted by entity. names[i] is
// the name for types[i], where "" selects the default entity. A type without a name matches all its entities.
func describeQuotas(ctx context.Context, cl *target.Cluster, types, names []string) ([]kmsg.DescribeClientQuotasResponseEntry, error) {
	if len(names) > len(types) {
		return nil, errors.New("More entity names specified than entity types") //nolint:staticcheck // ST1005: the message is copied from Kafka
	}
	req := kmsg.NewPtrDescribeClientQuotasRequest()
	req.Strict = true
	for i, entityType := range types {
		part := kmsg.NewDescribeClientQuotasRequestComponent()
		part.EntityType = quotaType(entityType)
		switch {
		case i >= len(names):
			part.MatchType = kmsg.QuotasMatchTypeAny
		case names[i] == "":
			part.MatchType = kmsg.QuotasMatchTypeDefault
		default:
			part.MatchType, part.Match = kmsg.QuotasMatchTypeExact, &names[i]
		}
		req.Components = append(req.Components, part)
	}
	resp, err := target.Ask[*kmsg.DescribeClientQuotasResponse](ctx, cl, req)
	if err == nil {
		err = javaError(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return nil, err
	}
	slices.SortFunc(resp.Entries, compareQuotas)
	return resp.Entries, nil
}

// quotaEntityText formats an entity as Kafka's tool does, such as "user-principal 'alice', the default client-id".
func quotaEntityText(e kmsg.DescribeClientQuotasResponseEntry) string {
	var parts []string
	for _, entityType := range []string{"user", "client-id", "ip"} {
		for _, part := range e.Entity {
			if part.Type != entityType {
				continue
			}
			if entityType == "user" {
				entityType = "user-principal"
			}
			if part.Name == nil || *part.Name == "" {
				parts = append(parts, "the default "+entityType)
			} else {
				parts = append(parts, entityType+" '"+*part.Name+"'")
			}
		}
	}
	return strings.Join(parts, ", ")
}

func (o *configsOptions) describeQuotaEntities(ctx context.Context, env cli.Env, cl *target.Cluster, types, names []string) error {
	entries, err := describeQuotas(ctx, cl, types, names)
	if err != nil {
		return err
	}
	rows := []quotaRow{}
	for _, e := range entries {
		if o.format == cli.FormatJSON {
			row := quotaRow{Entity: map[string]*string{}, Quotas: map[string]float64{}}
			for _, part := range e.Entity {
				row.Entity[part.Type] = part.Name
			}
			for _, v := range e.Values {
				row.Quotas[v.Key] = v.Value
			}
			rows = append(rows, row)
			continue
		}
		values := make([]string, len(e.Values))
		for i, v := range e.Values {
			values[i] = v.Key + "=" + kafkaconfig.FormatDouble(v.Value)
		}
		if _, err = fmt.Fprintf(env.Stdout, "Quota configs for %s are %s\n", quotaEntityText(e), strings.Join(values, ", ")); err != nil {
			return err
		}
	}
	if types[0] == typeUsers && len(types) == 1 && !slices.Contains(names, "") {
		if rows, err = o.describeSCRAM(ctx, env, cl, names, rows); err != nil {
			return err
		}
	}
	if o.format == cli.FormatJSON {
		return cli.PrintJSON(env.Stdout, rows)
	}
	return nil
}

// describeSCRAM prints the SCRAM credentials of the named users, or of all users if no names are given. With --format
// json it prints nothing, and returns the rows parameter with the credentials appended.
func (o *configsOptions) describeSCRAM(ctx context.Context, env cli.Env, cl *target.Cluster, names []string, rows []quotaRow) ([]quotaRow, error) {
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	for _, name := range names {
		u := kmsg.NewDescribeUserSCRAMCredentialsRequestUser()
		u.Name = name
		req.Users = append(req.Users, u)
	}
	resp, err := target.Ask[*kmsg.DescribeUserSCRAMCredentialsResponse](ctx, cl, req)
	if err == nil {
		err = javaError(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return nil, err
	}
	slices.SortFunc(resp.Results, func(a, b kmsg.DescribeUserSCRAMCredentialsResponseResult) int { return cmp.Compare(a.User, b.User) })
	for _, r := range resp.Results {
		if r.ErrorCode == kerr.ResourceNotFound.Code {
			continue
		}
		if userErr := javaError(r.ErrorCode, r.ErrorMessage); userErr != nil {
			return nil, userErr
		}
		slices.SortFunc(r.CredentialInfos, func(a, b kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo) int {
			return cmp.Compare(b.Mechanism, a.Mechanism) // Kafka lists SCRAM-SHA-512 first
		})
		row := quotaRow{Entity: map[string]*string{"user": &r.User}, SCRAM: map[string]scramRow{}}
		var texts []string
		for _, info := range r.CredentialInfos {
			mechanism := kadm.ScramMechanism(info.Mechanism).String()
			texts = append(texts, fmt.Sprintf("%s=iterations=%d", mechanism, info.Iterations))
			row.SCRAM[mechanism] = scramRow{info.Iterations}
		}
		if o.format == cli.FormatJSON {
			rows = append(rows, row)
			continue
		}
		if _, err = fmt.Fprintf(env.Stdout, "SCRAM credential configs for user-principal '%s' are %s\n", r.User, strings.Join(texts, ", ")); err != nil {
			return nil, err
		}
	}
	return rows, nil
}
