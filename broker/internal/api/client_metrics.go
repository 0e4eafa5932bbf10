package api

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
	"github.com/brokerlab/brokerlab/broker/internal/metadata"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// clientMetricsSource is Kafka's config source DYNAMIC_CLIENT_METRICS_CONFIG, for a value that is set on a
// subscription.
const clientMetricsSource kmsg.ConfigSource = 7

// clientMetricsConfigs returns the config definitions of a client metrics subscription (KIP-714). Subscriptions are
// stored and described, but clients are never asked for metrics.
func clientMetricsConfigs() []kafkaconfig.Config {
	return []kafkaconfig.Config{
		{
			Name:    "interval.ms",
			Type:    kafkaconfig.Int,
			Default: new("300000"),
			Doc:     "Metrics push interval in milliseconds",
		},
		{Name: "match", Type: kafkaconfig.List, Default: new(""), Doc: "Client match criteria"},
		{Name: "metrics", Type: kafkaconfig.List, Default: new(""), Doc: "Telemetry metric name prefix list"},
	}
}

// subscriptionResource returns the metadata resource of a client metrics subscription.
func subscriptionResource(name string) metadata.Resource {
	return metadata.Resource{Type: metadata.ResourceClientMetrics, Name: name}
}

// alterSubscription validates and stores a change to one client metrics subscription. It sets any error in r.
func (a *alterRequest) alterSubscription(r *resourceChange) {
	s := a.call.server
	err := a.storeSubscription(r)
	var refused *configError
	switch {
	case errors.As(err, &refused):
		r.setError(refused.err, "%s", refused.message)
	case err != nil:
		s.opts.Log.Error("altering a client metrics subscription failed", slog.Any("error", err))
		r.setStoreError(err)
	case !a.validateOnly:
		s.opts.Log.Info("altered client metrics",
			slog.String("subscription", r.name), slog.String("principal", formatPrincipal(a.call.conn.Identity())))
	}
}

// storeSubscription validates a change to a subscription and, without validateOnly, appends it to the metadata log.
func (a *alterRequest) storeSubscription(r *resourceChange) error {
	s := a.call.server
	if err := s.opts.Metadata.CatchUp(a.call.ctx); err != nil {
		return err
	}
	s.configMu.Lock()
	defer s.configMu.Unlock()
	resource := subscriptionResource(r.name)
	return s.opts.Metadata.UpdateConfigs(a.call.ctx, func(write func([]metadata.Record) error) error {
		oldValues := s.opts.Metadata.Image().Configs(resource)
		newValues, err := applySubscriptionChange(r, oldValues, a.replace)
		if err != nil || a.validateOnly {
			return err
		}
		return write(diffConfigs(resource, oldValues, newValues))
	})
}

// applySubscriptionChange returns the configs of a client metrics subscription after a change, and an error if Kafka
// would refuse it.
func applySubscriptionChange(r *resourceChange, oldValues map[string]string, replace bool) (map[string]string, error) {
	newValues := map[string]string{}
	if !replace {
		maps.Copy(newValues, oldValues)
	}
	for _, config := range r.configs {
		switch config.op {
		case kmsg.IncrementalAlterConfigOpSet:
			newValues[config.name] = *config.value
		case kmsg.IncrementalAlterConfigOpDelete:
			delete(newValues, config.name)
		case kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract:
			verb := "APPEND"
			if config.op == kmsg.IncrementalAlterConfigOpSubtract {
				verb = "SUBTRACT"
			}
			return nil, &configError{
				kerr.InvalidConfig, fmt.Sprintf("Can't %s to key %s because its type is not LIST.", verb, config.name),
			}
		default:
			return nil, invalidRequest("Unknown operations type %d", int8(config.op))
		}
	}
	return newValues, checkSubscription(r.name, newValues)
}

// checkSubscription validates a client metrics subscription as Kafka's ClientMetricsConfigs.java does.
func checkSubscription(name string, configs map[string]string) error {
	if name == "" {
		return invalidRequest("Subscription name can't be empty")
	}
	definitions := clientMetricsConfigs()
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		if !slices.ContainsFunc(definitions, func(c kafkaconfig.Config) bool { return c.Name == key }) {
			return invalidRequest("Unknown client metrics configuration: %s", key)
		}
	}
	for i := range definitions {
		value, set := configs[definitions[i].Name]
		if !set {
			continue
		}
		// Duplicate list entries are not an error (Unique), because Kafka's controller removes them before this check.
		definition := kafkaconfig.ResourceConfig{Name: definitions[i].Name, Type: definitions[i].Type, Unique: true}
		if err := definition.Check(value); err != nil {
			return &configError{kerr.InvalidConfig, err.Error()}
		}
	}
	const minInterval, maxInterval = 100, 3_600_000 // milliseconds
	if value, set := configs["interval.ms"]; set {
		// The loop above has checked that the value is a number.
		if ms, err := strconv.Atoi(strings.TrimSpace(value)); err != nil || ms < minInterval || ms > maxInterval {
			return invalidRequest("Invalid value %d for interval.ms, interval must be between %d and %d (1 hour)",
				ms, minInterval, maxInterval)
		}
	}
	for _, pattern := range kafkaconfig.SplitList(configs["match"]) {
		if !isClientPattern(pattern) {
			return &configError{kerr.InvalidConfig, "Illegal client matching pattern: " + pattern}
		}
	}
	return nil
}

// isClientPattern reports whether text has the form selector=regex, with a known client selector and a valid regular
// expression.
func isClientPattern(text string) bool {
	parts := strings.Split(text, "=")
	for len(parts) > 0 && parts[len(parts)-1] == "" { // Java's split drops trailing empty strings
		parts = parts[:len(parts)-1]
	}
	if len(parts) != 2 {
		return false
	}
	selectors := []string{
		"client_instance_id", "client_id", "client_software_name", "client_software_version", "client_source_address",
		"client_source_port",
	}
	return slices.Contains(selectors, strings.TrimSpace(parts[0])) && isJavaPattern(strings.TrimSpace(parts[1]))
}

// isJavaPattern reports whether Java would probably compile a regular expression. Java syntax that Go lacks, such as
// lookahead and possessive quantifiers, is accepted, because the pattern is never used for matching.
func isJavaPattern(text string) bool {
	_, err := regexp.Compile(text)
	invalid, ok := errors.AsType[*syntax.Error](err)
	if !ok {
		return true
	}
	isPerlExtension := invalid.Code == syntax.ErrInvalidPerlOp // such as the lookahead (?=x)
	isPossessive := invalid.Code == syntax.ErrInvalidRepeatOp && strings.HasSuffix(invalid.Expr, "+")
	return isPerlExtension || isPossessive
}

// describeSubscription adds the configs of a client metrics subscription to out, or an error if the name is empty. A
// subscription that does not exist is described with the defaults.
func (s *Server) describeSubscription(
	out *kmsg.DescribeConfigsResponseResource, r *kmsg.DescribeConfigsRequestResource,
	withSynonyms, withDocumentation bool,
) {
	if r.ResourceName == "" {
		out.ErrorCode = kerr.InvalidRequest.Code
		out.ErrorMessage = new("Client metrics subscription name must not be empty")
		return
	}
	overrides := s.opts.Metadata.Image().Configs(subscriptionResource(r.ResourceName))
	definitions := clientMetricsConfigs()
	for i := range definitions {
		definition := &definitions[i]
		if len(r.ConfigNames) > 0 && !slices.Contains(r.ConfigNames, definition.Name) {
			continue
		}
		config := kmsg.NewDescribeConfigsResponseResourceConfig()
		config.Name = definition.Name
		config.ConfigType = dynamicconfig.ConfigType(definition.Type)
		config.Value = definition.Default
		config.Source = kmsg.ConfigSourceDefaultConfig
		config.IsDefault = true
		if value, set := overrides[definition.Name]; set {
			config.Value = new(canonicalSubscriptionValue(*definition, value))
			config.Source = clientMetricsSource
			config.IsDefault = false
			completeSynonyms(&config, withSynonyms)
		}
		if withDocumentation {
			config.Documentation = &definition.Doc
		}
		out.Configs = append(out.Configs, config)
	}
}

// canonicalSubscriptionValue returns a value as Kafka describes it after parsing. A list keeps only the first of any
// duplicate entries.
func canonicalSubscriptionValue(c kafkaconfig.Config, value string) string {
	if c.Type != kafkaconfig.List {
		return c.Canonical(value)
	}
	var entries []string
	for _, e := range kafkaconfig.SplitList(value) {
		if !slices.Contains(entries, e) {
			entries = append(entries, e)
		}
	}
	return strings.Join(entries, ",")
}
