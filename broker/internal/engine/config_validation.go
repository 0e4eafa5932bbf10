package engine

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// configValidator checks a value as Kafka's ConfigDef does. It returns an error message, or "" if the value is valid.
type configValidator func(value string) string

// SupportedConfigNames returns the sorted names of the broker properties that the engine acts on.
func SupportedConfigNames() []string {
	names := make([]string, 0, len(brokerConfigValidators()))
	for name := range brokerConfigValidators() {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// brokerConfigValidators returns a validator for each broker property that the engine acts on. kfake creates tickers
// from some of them, and would panic on a value that is not positive.
func brokerConfigValidators() map[string]configValidator {
	const maxInt = math.MaxInt32
	return map[string]configValidator{
		"message.max.bytes":                      intBetween(0, maxInt),
		"log.message.timestamp.after.max.ms":     intBetween(0, math.MaxInt64),
		"log.message.timestamp.before.max.ms":    intBetween(0, math.MaxInt64),
		"log.message.timestamp.type":             oneOf("CreateTime", "LogAppendTime"),
		"log.retention.bytes":                    intBetween(math.MinInt64, math.MaxInt64),
		"log.retention.ms":                       intBetween(math.MinInt64, math.MaxInt64),
		"log.retention.minutes":                  intBetween(math.MinInt32, maxInt),
		"log.retention.hours":                    intBetween(math.MinInt32, maxInt),
		"log.cleanup.policy":                     likeTopicConfig(policyConfig),
		"log.roll.hours":                         intBetween(1, maxInt),
		"log.segment.bytes":                      intBetween(1<<20, maxInt),
		"log.roll.ms":                            intBetween(1, math.MaxInt64/1_000_000),
		checkIntervalConfig:                      intBetween(1, math.MaxInt64),
		"compression.type":                       anyValue,
		"min.insync.replicas":                    intBetween(1, maxInt),
		"group.min.session.timeout.ms":           intBetween(1, maxInt),
		"group.max.session.timeout.ms":           intBetween(1, maxInt),
		"group.max.size":                         intBetween(1, maxInt),
		"group.consumer.heartbeat.interval.ms":   intBetween(1, maxInt),
		"group.consumer.session.timeout.ms":      intBetween(1, maxInt),
		"group.share.heartbeat.interval.ms":      intBetween(1, maxInt),
		"group.share.session.timeout.ms":         intBetween(1, maxInt),
		"group.share.delivery.count.limit":       intBetween(2, 25),
		"group.share.record.lock.duration.ms":    intBetween(1000, maxInt),
		"group.share.partition.max.record.locks": intBetween(100, 10_000),
		"group.share.max.share.sessions":         intBetween(1, maxInt),
		"group.share.max.size":                   intBetween(1, 1000),
		"offsets.retention.minutes":              intBetween(1, maxInt),
		"offsets.retention.check.interval.ms":    intBetween(1, maxInt),
		"transaction.max.timeout.ms":             intBetween(1, maxInt),
		"transactional.id.expiration.ms":         intBetween(1, maxInt),
	}
}

// topicConfigTable and groupConfigTable return Kafka's topic and group config definitions by name. Configs that the
// engine does not act on are still stored and described.
//
//nolint:gochecknoglobals // the tables are built once and never modified
var (
	topicConfigTable = sync.OnceValue(func() map[string]kafkaconfig.ResourceConfig {
		return configsByName(kafkaconfig.Topic())
	})
	groupConfigTable = sync.OnceValue(func() map[string]kafkaconfig.ResourceConfig {
		return configsByName(kafkaconfig.Group())
	})
)

func configsByName(definitions []kafkaconfig.ResourceConfig) map[string]kafkaconfig.ResourceConfig {
	m := make(map[string]kafkaconfig.ResourceConfig, len(definitions))
	for _, r := range definitions {
		m[r.Name] = r
	}
	return m
}

// anyValue is the [configValidator] that accepts every value.
func anyValue(string) string { return "" }

// likeTopicConfig returns a validator that accepts the same values as the named topic config.
func likeTopicConfig(name string) configValidator {
	return func(value string) string { return checkTopicConfig(name, &value) }
}

// intBetween returns a validator that accepts the integers from low to high, inclusive.
func intBetween(low, high int64) configValidator {
	return func(value string) string {
		n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
		switch {
		case err != nil:
			if high > math.MaxInt32 { // Kafka's message names the Java type of the config
				return "Not a number of type LONG"
			}
			return "Not a number of type INT"
		case n < low:
			return fmt.Sprintf("Value must be at least %d", low)
		case n > high:
			return fmt.Sprintf("Value must be no more than %d", high)
		}
		return ""
	}
}

// oneOf returns a validator that accepts only the given values.
func oneOf(values ...string) configValidator {
	return func(value string) string {
		if slices.Contains(values, value) {
			return ""
		}
		return "String must be one of: " + strings.Join(values, ", ")
	}
}

// checkTopicConfig validates a topic config. It returns Kafka's error message, or "" if the config is valid.
func checkTopicConfig(name string, value *string) string {
	return checkConfig(topicConfigTable(), "topic", name, value)
}

// checkConfig validates one config against the definitions of a resource type. kind is the type's name in messages,
// "topic" or "group". It returns Kafka's error message, or "" if the config is valid.
func checkConfig(configs map[string]kafkaconfig.ResourceConfig, kind, name string, value *string) string {
	config, ok := configs[name]
	if !ok {
		return fmt.Sprintf("Unknown %s config name: %s", kind, name)
	}
	if value == nil {
		return fmt.Sprintf("Null value not supported for %s configs: %s", kind, name)
	}
	if err := config.Check(*value); err != nil {
		return err.Error()
	}
	if name == "remote.storage.enable" && strings.EqualFold(strings.TrimSpace(*value), "true") {
		return "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage."
	}
	return ""
}

// checkOptions validates the node ID, the partition settings and the broker configs of o, and returns all problems in
// one error.
func checkOptions(o *Options) error {
	var errs []error
	if o.NodeID < 0 {
		errs = append(errs, fmt.Errorf("node id %d is negative", o.NodeID))
	}
	if o.MaxPartitions < 0 {
		errs = append(errs, fmt.Errorf("the partition limit %d is negative", o.MaxPartitions))
	}
	if o.DefaultPartitions < 0 || o.DefaultPartitions > maxNewPartitions {
		errs = append(errs, fmt.Errorf("invalid default partition count %d (allowed: 1 to %d)",
			o.DefaultPartitions, maxNewPartitions))
	}
	errs = append(errs, CheckBrokerConfigs(FilterSupportedConfigs(o.BrokerConfigs)))
	return errors.Join(errs...)
}

// interleave merges n results back into request order. The refused map holds the results of the rejected elements, by
// their index in the request. The forwarded slice holds the backend's results for the other elements, in order.
func interleave[T any](n int, refused map[int]T, forwarded []T) []T {
	out := make([]T, 0, n)
	for i := range n {
		if r, ok := refused[i]; ok {
			out = append(out, r)
		} else if len(forwarded) > 0 {
			out = append(out, forwarded[0])
			forwarded = forwarded[1:]
		}
	}
	return out
}
