package kafkatools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// scramIterations is both the default and the minimum iteration count of a SCRAM credential.
const scramIterations = 4096

// configsToSet returns the configs of --add-config and --add-config-file. It rejects keys with characters that Kafka
// does not allow, and prints warnings about the file on standard error.
func (o *configsOptions) configsToSet(env cli.Env) (map[string]string, error) {
	set := map[string]string{}
	for _, file := range o.addFile {
		p, err := javaprops.Load(file)
		if err != nil {
			return nil, fmt.Errorf("--add-config-file: %w", err)
		}
		if i := slices.IndexFunc(p.Entries, func(e javaprops.Entry) bool { return e.IsStrayPEM }); i >= 0 {
			return nil, fmt.Errorf("--add-config-file: %s:%d: %s", file, p.Entries[i].Line, javaprops.StrayPEM)
		}
		for _, w := range p.Warnings {
			fmt.Fprintf(env.Stderr, "brokerlab: warning: %s\n", textfmt.Printable(w))
		}
		maps.Copy(set, p.Map())
	}
	for _, text := range o.add {
		if err := parseConfigs(text, set); err != nil {
			return nil, err
		}
	}
	isInvalid := func(r rune) bool {
		isAlphanumeric := 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9'
		return !isAlphanumeric && !strings.ContainsRune("$._-", r)
	}
	for _, key := range slices.Sorted(maps.Keys(set)) {
		if strings.ContainsFunc(key, isInvalid) {
			return nil, fmt.Errorf("Invalid character found for config key: %s", key) //nolint:staticcheck // ST1005: the message is copied from Kafka
		}
	}
	return set, nil
}

// parseConfigs parses text of the form key=value,key=[a,b] and adds the configs to the set map. Commas and equals signs
// inside brackets belong to the value. All brackets are removed from the value, wherever they are.
func parseConfigs(text string, set map[string]string) error {
	fields := strings.Split(markSeparators(text, ','), "\x00")
	for len(fields) > 1 && fields[len(fields)-1] == "" { // ignore trailing commas
		fields = fields[:len(fields)-1]
	}
	for _, field := range fields {
		keyAndValue := strings.Split(markSeparators(field, '='), "\x00")
		if len(keyAndValue) != 2 {
			return errors.New("Invalid entity config: all configs to be added must be in the format \"key=val\" or  \"key=[val1,val2]\" to group values which contain commas.") //nolint:revive,staticcheck // ST1005: the message is copied from Kafka
		}
		key := strings.TrimSpace(keyAndValue[0])
		value := strings.NewReplacer("[", "", "]", "").Replace(keyAndValue[1])
		set[key] = strings.TrimSpace(value)
	}
	return nil
}

// markSeparators replaces each sep that is outside brackets with a zero byte. A position is inside brackets if the next
// bracket after that position is "]".
func markSeparators(text string, sep byte) string {
	out := []byte(text)
	for i := range out {
		if out[i] != sep {
			continue
		}
		if next := strings.IndexAny(text[i:], "[]"); next < 0 || text[i+next] == '[' {
			out[i] = 0
		}
	}
	return string(out)
}

// alterEntity sets the configs in the set map and deletes the keys in the unset list, for one entity. types and names
// identify the entity. They have two elements for the combination of a user and a client ID, and otherwise one.
func alterEntity(ctx context.Context, cl *target.Cluster, types, names []string, set map[string]string, unset []string) error {
	switch entityType := types[0]; entityType {
	case typeUsers, typeClients:
		return alterUserOrClient(ctx, cl, types, names, set, unset)
	case typeIPs:
		keys := slices.Concat(slices.Sorted(maps.Keys(set)), unset)
		if unknown := removeKnown(keys, isIPQuota); len(unknown) > 0 {
			return fmt.Errorf("Only connection quota configs can be added for 'ips' using --bootstrap-server. Unexpected config names: %s", strings.Join(unknown, ", ")) //nolint:staticcheck // ST1005: the message is copied from Kafka
		}
		return alterQuotas(ctx, cl, types, names, set, unset)
	case typeBrokerLoggers:
		const dynamicOnly = false
		loggers, err := describeResource(ctx, cl, entityType, names[0], dynamicOnly)
		if err != nil {
			return err
		}
		isKnown := func(name string) bool {
			return slices.ContainsFunc(loggers, func(c kmsg.DescribeConfigsResponseResourceConfig) bool { return c.Name == name })
		}
		keys := slices.Concat(unset, slices.Sorted(maps.Keys(set)))
		if unknown := removeKnown(keys, isKnown); len(unknown) > 0 {
			return fmt.Errorf("Invalid broker logger(s): %s", strings.Join(unknown, ",")) //nolint:staticcheck // ST1005: the message is copied from Kafka
		}
		return alterResource(ctx, cl, entityType, names[0], set, unset)
	default:
		return alterResource(ctx, cl, entityType, names[0], set, unset)
	}
}

// removeKnown returns the names for which isKnown returns false. It modifies the names slice in place.
func removeKnown(names []string, isKnown func(string) bool) []string {
	return slices.DeleteFunc(names, isKnown)
}

func isIPQuota(name string) bool { return name == "connection_creation_rate" }

func isQuota(name string) bool {
	return slices.Contains([]string{"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"}, name)
}

func isSCRAM(name string) bool { return scramMechanism(name) != 0 }

func scramMechanism(name string) kadm.ScramMechanism {
	switch name {
	case "SCRAM-SHA-256":
		return kadm.ScramSha256
	case "SCRAM-SHA-512":
		return kadm.ScramSha512
	}
	return 0
}

// alterUserOrClient alters the quotas of a user or client, or the SCRAM credentials of a user. It rejects a mix of
// quotas and credentials.
//
//nolint:revive,staticcheck // ST1005: the error messages are copied from Kafka, with its capitals and full stops
func alterUserOrClient(ctx context.Context, cl *target.Cluster, types, names []string, set map[string]string, unset []string) error {
	addedKeys := slices.Sorted(maps.Keys(set))
	isClient := types[0] == typeClients || len(types) == 2 // two types are a user and a client ID
	configKinds := "quota and SCRAM credential"
	entityType := typeUsers
	isKnown := func(name string) bool { return isQuota(name) || isSCRAM(name) }
	if isClient {
		configKinds = "quota"
		entityType = typeClients
		isKnown = isQuota
	}
	if unknown := removeKnown(slices.Clone(addedKeys), isKnown); len(unknown) > 0 {
		return fmt.Errorf("Only %s configs can be added for '%s' using --bootstrap-server. Unexpected config names: %s", configKinds, entityType, strings.Join(unknown, ","))
	}
	if unknown := removeKnown(slices.Clone(unset), isKnown); len(unknown) > 0 {
		return fmt.Errorf("Only %s configs can be deleted for '%s' using --bootstrap-server. Unexpected config names: %s", configKinds, entityType, strings.Join(unknown, ","))
	}
	keys := slices.Concat(addedKeys, unset)
	hasQuotas, hasSCRAM := slices.ContainsFunc(keys, isQuota), slices.ContainsFunc(keys, isSCRAM)
	switch {
	case hasSCRAM && slices.Contains(names, ""):
		return errors.New("The use of --entity-default or --user-defaults is not allowed with User SCRAM Credentials using --bootstrap-server.")
	case hasSCRAM && hasQuotas:
		return errors.New("Cannot alter both quota and SCRAM credential configs simultaneously for 'users' using --bootstrap-server.")
	case hasSCRAM:
		return alterSCRAM(ctx, cl, names[0], set, unset)
	}
	return alterQuotas(ctx, cl, types, names, set, unset)
}

func alterSCRAM(ctx context.Context, cl *target.Cluster, user string, set map[string]string, unset []string) error {
	var deletes []kadm.DeleteSCRAM
	for _, name := range unset {
		deletes = append(deletes, kadm.DeleteSCRAM{User: user, Mechanism: scramMechanism(name)})
	}
	var upserts []kadm.UpsertSCRAM
	credential := regexp.MustCompile(`^(?:iterations=(-?\d*),)?password=(.*)$`)
	for _, name := range slices.Sorted(maps.Keys(set)) {
		u, err := newSCRAMUpsert(user, name, credential.FindStringSubmatch(set[name]), set[name])
		if err != nil {
			return err
		}
		upserts = append(upserts, u)
	}
	return cl.Call(ctx, func(ctx context.Context) error {
		altered, err := kadm.NewClient(cl.Kgo).AlterUserSCRAMs(ctx, deletes, upserts)
		if err != nil {
			return err
		}
		for _, a := range altered {
			if refused, ok := errors.AsType[*kerr.Error](a.Err); ok {
				var text *string
				if a.ErrMessage != "" {
					text = &a.ErrMessage
				}
				return javaError(refused.Code, text)
			}
		}
		return nil
	})
}

// newSCRAMUpsert validates text, a credential from --add-config, and converts the credential for kadm. match holds the
// regular expression's submatches of text, with the iterations at index 1 and the password at index 2. match is nil if
// text is malformed.
//
//nolint:staticcheck // ST1005: the error messages are copied from Kafka and Java, with their capitals
func newSCRAMUpsert(user, mechanism string, match []string, text string) (u kadm.UpsertSCRAM, err error) {
	if match == nil {
		return u, fmt.Errorf("Invalid credential property %s=%s", strings.ReplaceAll(mechanism, "-", "_"), text)
	}
	if match[2] == "" {
		return u, &javaExceptionError{"org.apache.kafka.common.errors.UnacceptableCredentialException", "Password must not be empty"}
	}
	iterations := int64(scramIterations)
	if match[1] != "" && match[1] != "-1" {
		if iterations, err = strconv.ParseInt(match[1], 10, 32); err != nil {
			return u, fmt.Errorf("For input string: %q", match[1])
		}
	}
	if iterations < scramIterations {
		return u, fmt.Errorf("Iterations %d is less than the minimum %d required for %s", iterations, scramIterations, mechanism)
	}
	// above Kafka's maximum; kadm would refuse to send it, so return the error that a broker would
	if iterations > 16384 {
		return u, &javaExceptionError{"org.apache.kafka.common.errors.UnacceptableCredentialException", "Too many iterations"}
	}
	return kadm.UpsertSCRAM{User: user, Mechanism: scramMechanism(mechanism), Iterations: int32(iterations), Password: match[2]}, nil
}

// quotaType returns the name of an entity type in the client quota APIs.
func quotaType(entityType string) string {
	switch entityType {
	case typeUsers:
		return "user"
	case typeClients:
		return "client-id"
	default:
		return "ip"
	}
}

// alterQuotas sets the quotas in the set map and removes the keys in the unset list, for the entity that types and
// names identify. The name "" selects the default entity. It fails without a change if the entity lacks a quota that is
// to be removed.
func alterQuotas(ctx context.Context, cl *target.Cluster, types, names []string, set map[string]string, unset []string) error {
	currentQuotas, err := describeQuotas(ctx, cl, types, names)
	if err != nil {
		return err
	}
	hasQuota := func(name string) bool {
		hasName := func(v kmsg.DescribeClientQuotasResponseEntryValue) bool { return v.Key == name }
		return len(currentQuotas) > 0 && slices.ContainsFunc(currentQuotas[0].Values, hasName)
	}
	missingKeys := removeKnown(slices.Clone(unset), hasQuota)
	if len(missingKeys) > 0 {
		return fmt.Errorf("Invalid config(s): %s", strings.Join(missingKeys, ",")) //nolint:staticcheck // ST1005: the message is copied from Kafka
	}
	entry := kmsg.NewAlterClientQuotasRequestEntry()
	for i, entityType := range types {
		part := kmsg.NewAlterClientQuotasRequestEntryEntity()
		part.Type = quotaType(entityType)
		if names[i] != "" {
			part.Name = &names[i]
		}
		entry.Entity = append(entry.Entity, part)
	}
	for _, key := range slices.Sorted(maps.Keys(set)) {
		op := kmsg.NewAlterClientQuotasRequestEntryOp()
		op.Key = key
		if op.Value, err = strconv.ParseFloat(set[key], 64); err != nil {
			return fmt.Errorf("Cannot parse quota configuration value for %s: %s", key, set[key]) //nolint:staticcheck // ST1005: the message is copied from Kafka
		}
		entry.Ops = append(entry.Ops, op)
	}
	for _, key := range unset {
		op := kmsg.NewAlterClientQuotasRequestEntryOp()
		op.Key, op.Remove = key, true
		entry.Ops = append(entry.Ops, op)
	}
	req := kmsg.NewPtrAlterClientQuotasRequest()
	req.Entries = append(req.Entries, entry)
	resp, err := target.Ask[*kmsg.AlterClientQuotasResponse](ctx, cl, req)
	if err != nil {
		return err
	}
	for _, e := range resp.Entries {
		if err := javaError(e.ErrorCode, e.ErrorMessage); err != nil {
			return err
		}
	}
	return nil
}

// resourceType returns the config resource type for an entity type that is neither a user, a client nor an IP address.
func resourceType(entityType string) kmsg.ConfigResourceType {
	switch entityType {
	case typeTopics:
		return kmsg.ConfigResourceTypeTopic
	case typeBrokers:
		return kmsg.ConfigResourceTypeBroker
	case typeBrokerLoggers:
		return kmsg.ConfigResourceTypeBrokerLogger
	case typeClientMetrics:
		return kmsg.ConfigResourceTypeClientMetrics
	default:
		return kmsg.ConfigResourceTypeGroupConfig
	}
}

func alterResource(ctx context.Context, cl *target.Cluster, entityType, name string, set map[string]string, unset []string) error {
	resource := kmsg.NewIncrementalAlterConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = resourceType(entityType), name
	for _, key := range unset {
		c := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		c.Name, c.Op, c.Value = key, kmsg.IncrementalAlterConfigOpDelete, new("")
		resource.Configs = append(resource.Configs, c)
	}
	for _, key := range slices.Sorted(maps.Keys(set)) {
		c := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		c.Name, c.Op, c.Value = key, kmsg.IncrementalAlterConfigOpSet, new(set[key])
		resource.Configs = append(resource.Configs, c)
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = append(req.Resources, resource)
	resp, err := target.Ask[*kmsg.IncrementalAlterConfigsResponse](ctx, cl, req)
	if err != nil {
		return err
	}
	for _, r := range resp.Resources {
		if err := javaError(r.ErrorCode, r.ErrorMessage); err != nil {
			return err
		}
	}
	return nil
}

// compareQuotas orders quota entries alphabetically by their entity, as [quotaEntityText] formats it.
func compareQuotas(a, b kmsg.DescribeClientQuotasResponseEntry) int {
	return cmp.Compare(quotaEntityText(a), quotaEntityText(b))
}
