package dynamicconfig

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// RefusedError is the error for a change that Kafka would refuse. Text is Kafka's message.
type RefusedError struct {
	Text string
}

func (r *RefusedError) Error() string { return r.Text }

// Inapplicable returns the error for a change that a component of the broker refuses. The odd wording is Kafka's, which
// mixes up the arguments of an exception's constructor.
func Inapplicable(text string) *RefusedError {
	return &RefusedError{
		"Invalid value org.apache.kafka.common.config.ConfigException: " + text +
			" for configuration Invalid dynamic configuration",
	}
}

// Values maps full config names to their values.
type Values map[string]string

// Merge combines the three levels. Per-broker values override cluster-wide ones, which override static ones. A value
// also overrides its synonyms at lower levels, whatever their unit.
func Merge(static, clusterWide, perBroker map[string]string) Values {
	merged := Values(maps.Clone(static))
	if merged == nil {
		merged = Values{}
	}
	for _, overrides := range []map[string]string{clusterWide, perBroker} {
		for name := range overrides {
			for _, synonym := range overriddenSynonyms(name) {
				delete(merged, synonym)
			}
		}
		maps.Copy(merged, overrides)
	}
	return merged
}

// unitGroups returns the groups of configs that express one setting in different units, highest precedence first.
func unitGroups() [][]string {
	return [][]string{
		{"log.roll.ms", "log.roll.hours"},
		{"log.roll.jitter.ms", "log.roll.jitter.hours"},
		{"log.retention.ms", "log.retention.minutes", "log.retention.hours"},
	}
}

// overriddenSynonyms returns the configs that a dynamic value of the named config overrides at lower levels, including
// the config itself. It returns nil if the config has no such synonyms.
func overriddenSynonyms(name string) []string {
	for _, names := range append(unitGroups(), []string{"log.flush.interval.ms", "log.flush.scheduler.interval.ms"}) {
		// log.flush.interval.ms overrides the scheduler's interval, but not the other way round.
		if slices.Contains(names, name) && (name != "log.flush.scheduler.interval.ms") {
			return names
		}
	}
	return nil
}

// Synonyms returns name and the configs that can supply its value, highest precedence first. These are the same setting
// in other units, or the config without its listener prefix.
func Synonyms(name string) []string {
	if names := overriddenSynonyms(name); names != nil {
		return names
	}
	if _, baseName, ok := kafkaconfig.SplitListener(name); ok {
		// These configs can also have a mechanism prefix, such as "plain.", which is removed too.
		for _, mechanismConfig := range []string{
			"sasl.jaas.config", "sasl.login.callback.handler.class", "sasl.login.class",
			"sasl.server.callback.handler.class",
			"connections.max.reauth.ms",
		} {
			if strings.HasSuffix(baseName, mechanismConfig) {
				baseName = mechanismConfig
			}
		}
		return []string{name, baseName}
	}
	return []string{name}
}

// Get returns the value of a config, or else Kafka's default. It returns "" if that default is null.
func (v Values) Get(name string) string {
	if value, ok := v[name]; ok {
		return value
	}
	if c, ok := kafkaconfig.Lookup(name); ok && c.Default != nil {
		return *c.Default
	}
	return ""
}

// GetForListener returns the value of a config for a listener (upper case). A value with the listener's prefix
// overrides the one without.
func (v Values) GetForListener(listener, name string) string {
	if value, ok := v[Prefix(listener)+name]; ok {
		return value
	}
	return v.Get(name)
}

// Prefix returns the prefix of a listener's configs, such as "listener.name.internal.".
func Prefix(listener string) string { return "listener.name." + strings.ToLower(listener) + "." }

// Int returns the value of a validated numeric config, or 0 if it is not a number.
func (v Values) Int(name string) int64 { return parseInt(v.Get(name)) }

// IntForListener is [Values.GetForListener] for a validated numeric config.
func (v Values) IntForListener(listener, name string) int64 {
	return parseInt(v.GetForListener(listener, name))
}

// parseInt returns the decimal number in text, or 0 if text is not a number.
func parseInt(text string) int64 {
	// The value was validated earlier, so the error is ignored.
	n, _ := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	return n
}

// retentionMillis returns the log retention in milliseconds, from whichever unit is set. It returns -1 for unlimited
// retention.
func (v Values) retentionMillis() int64 {
	const minute = 60_000 // milliseconds
	var millis int64
	switch {
	case v["log.retention.ms"] != "":
		millis = v.Int("log.retention.ms")
	case v["log.retention.minutes"] != "":
		millis = v.Int("log.retention.minutes") * minute
	default:
		millis = v.Int("log.retention.hours") * 60 * minute
	}
	if millis < 0 {
		return -1
	}
	return millis
}

// JavaSet formats names as Java prints a HashSet of them, such as "[a, b]".
func JavaSet(names []string) string {
	const capacity = 16 // the default capacity of a Java HashSet
	sorted := slices.Sorted(slices.Values(names))
	return "[" + strings.Join(JavaOrder(sorted, capacity), ", ") + "]"
}

// JavaOrder returns a copy of names in the iteration order of a Java HashMap or HashSet with the given initial
// capacity. It sorts by the bucket of each name's String.hashCode. Names in the same bucket keep their order.
func JavaOrder(names []string, capacity int) []string {
	// Java's table size is a power of two, and doubles when the load factor is exceeded.
	const loadFactor = 0.75
	buckets := uint32(1)
	for int(buckets) < capacity || float64(len(names)) > float64(buckets)*loadFactor {
		buckets *= 2
	}
	bucket := func(name string) uint32 {
		var h uint32
		for _, c := range name {
			h = 31*h + uint32(c) // String.hashCode
		}
		return (h ^ h>>16) & (buckets - 1) // HashMap mixes the high bits into the bucket index
	}
	names = slices.Clone(names)
	slices.SortStableFunc(names, func(a, b string) int { return int(bucket(a)) - int(bucket(b)) })
	return names
}
