package dynamicconfig

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// Levels holds a broker's configs by the level at which they were set. The maps must not be modified.
type Levels struct {
	Static      map[string]string // from the properties file
	ClusterWide map[string]string // dynamic defaults for all brokers
	PerBroker   map[string]string // dynamic configs of this broker
}

// Merged returns every config that is set, with dynamic values overriding static ones.
func (l Levels) Merged() Values { return Merge(l.Static, l.ClusterWide, l.PerBroker) }

// level holds the values of one level and the config source that Kafka reports for it.
type level struct {
	values map[string]string
	source kmsg.ConfigSource
}

// ordered returns the levels, highest precedence first.
func (l Levels) ordered() []level {
	return []level{
		{l.PerBroker, kmsg.ConfigSourceDynamicBrokerConfig},
		{l.ClusterWide, kmsg.ConfigSourceDynamicDefaultBrokerConfig},
		{l.Static, kmsg.ConfigSourceStaticBrokerConfig},
	}
}

// Synonym is one place that a config's value could come from.
type Synonym = kmsg.DescribeConfigsResponseResourceConfigConfigSynonym

// Synonyms lists where a broker config's value could come from, in Kafka's order. The first entry is the reported
// source. If the sensitive parameter is set, the entries have no values.
func (l Levels) Synonyms(name string, sensitive bool) []Synonym {
	var out []Synonym
	add := func(name string, value *string, source kmsg.ConfigSource) {
		if sensitive {
			value = nil
		}
		out = append(out, Synonym{Name: name, Value: value, Source: source})
	}
	for _, from := range l.ordered() {
		for _, synonym := range Synonyms(name) {
			if v, set := from.values[synonym]; set {
				add(synonym, &v, from.source)
			}
		}
	}
	for _, synonym := range Synonyms(name) {
		if c, ok := kafkaconfig.Lookup(synonym); ok && c.Default != nil {
			add(synonym, c.Default, kmsg.ConfigSourceDefaultConfig)
		}
	}
	// Kafka's list starts at the config itself. For example, log.retention.ms is not listed as a synonym of
	// log.retention.hours.
	first := slices.IndexFunc(out, func(s Synonym) bool { return s.Name == name })
	if first < 0 {
		return nil
	}
	return out[first:]
}

// Inherited returns the value that a broker config passes on to topics or groups, and the level that it comes from. A
// value given in hours or minutes is converted to milliseconds. ok is false if no level sets the config.
func (l Levels) Inherited(name string) (value string, source kmsg.ConfigSource, ok bool) {
	for _, from := range l.ordered() {
		for _, synonym := range Synonyms(name) {
			if v, set := from.values[synonym]; set {
				return inMilliseconds(synonym, v), from.source, true
			}
		}
	}
	return "", kmsg.ConfigSourceDefaultConfig, false
}

// inMilliseconds converts the value of a synonym in hours or minutes. Other values are returned unchanged.
func inMilliseconds(name, value string) string {
	var unit time.Duration
	switch name {
	case "log.retention.hours", "log.roll.hours", "log.roll.jitter.hours":
		unit = time.Hour
	case "log.retention.minutes":
		unit = time.Minute
	default:
		return value
	}
	n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 32)
	if err != nil {
		return value
	}
	return strconv.FormatInt(n*unit.Milliseconds(), 10)
}

// ConfigType converts a config's type to the type that DescribeConfigs reports.
func ConfigType(t kafkaconfig.Type) kmsg.ConfigType {
	return map[kafkaconfig.Type]kmsg.ConfigType{
		kafkaconfig.Boolean: kmsg.ConfigTypeBoolean, kafkaconfig.String: kmsg.ConfigTypeString,
		kafkaconfig.Int:   kmsg.ConfigTypeInt,
		kafkaconfig.Short: kmsg.ConfigTypeShort, kafkaconfig.Long: kmsg.ConfigTypeLong,
		kafkaconfig.Double: kmsg.ConfigTypeDouble,
		kafkaconfig.List:   kmsg.ConfigTypeList, kafkaconfig.Class: kmsg.ConfigTypeClass,
		kafkaconfig.Password: kmsg.ConfigTypePassword,
	}[t]
}
