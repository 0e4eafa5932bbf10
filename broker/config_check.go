package broker

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
	"github.com/brokerlab/brokerlab/broker/internal/engine"
	"github.com/brokerlab/brokerlab/broker/internal/provider"
	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// CheckProperties returns the warnings and problems that [LoadConfig] would find, for a broker that will run later or
// on another machine. It therefore reports no problems with key and trust stores, looks up no host names and resolves
// no config providers. It also warns of invalid values of properties that brokerlab ignores, with which Apache Kafka
// would not start. Without a remote engine, it checks the values of the topic and group configs too.
//
// The where function returns the location of a key for messages, such as "lab.yaml:7". The error joins all problems,
// each a [*PropertyError].
func CheckProperties(properties map[string]string, where func(key string) string) (warnings []string, err error) {
	l := checkForBrokerlab(properties, where)
	return l.warnings, l.joinProblems()
}

// IneffectiveProperty says why a key has no effect.
type IneffectiveProperty struct {
	Warning    string
	IsUnknown  bool   // otherwise the key is known, and has no effect as it is written
	Suggestion string // the known key that an unknown one resembles, or ""
}

// IneffectiveProperties returns the keys that are unknown or have no effect, each with its warning from
// [CheckProperties]. If kafkaListeners is not nil, the warnings come from [CheckKafkaProperties] instead.
func IneffectiveProperties(
	properties map[string]string, kafkaListeners []string, where func(key string) string,
) map[string]IneffectiveProperty {
	if kafkaListeners != nil {
		return checkForKafka(properties, kafkaListeners, where).noEffect
	}
	return checkForBrokerlab(properties, where).noEffect
}

// CheckAlteration returns why a running broker, brokerlab's or Apache Kafka, would refuse to go from one set of valid
// properties to the next. For example, a thread count can at most double, and a connection limit cannot become 0.
func CheckAlteration(now, next map[string]string) error {
	return dynamicconfig.Change{Now: now, Next: next}.CheckNumbers()
}

// checkForBrokerlab runs the checks of [CheckProperties] and returns the loader that holds their results.
func checkForBrokerlab(properties map[string]string, where func(key string) string) *configLoader {
	l := newOfflineLoader(properties, where)
	providerKeys := l.warnOfProviderKeys()
	const strict = false
	c := l.load(strict)
	if c.Engine == nil {
		l.checkEngineValues()
	}
	l.problems = slices.DeleteFunc(l.problems, func(p *PropertyError) bool {
		return isStoreKey(p.Key) || slices.Contains(providerKeys, p.Key)
	})
	for _, key := range c.Ignored {
		if valueErr := l.kafkaValueError(key); valueErr != nil {
			l.warn(key, "%w; brokerlab ignores this property, but Apache Kafka would not start", valueErr)
		}
	}
	return l
}

// checkEngineValues records a problem for each topic or group config with which the embedded engine would not start.
func (l *configLoader) checkEngineValues() {
	values := engine.FilterSupportedConfigs(l.values())
	if engine.CheckBrokerConfigs(values) == nil { // some values are valid only together with another config
		return
	}
	for key, value := range values {
		if err := engine.CheckBrokerConfigs(map[string]string{key: value}); err != nil {
			l.addProblem(key, "%s", strings.TrimPrefix(err.Error(), key+"="))
		}
	}
}

// CheckKafkaProperties is like [CheckProperties], for properties of an Apache Kafka broker, which may be incomplete. An
// unknown key may belong to a plugin or to another version, so it causes a warning only if it resembles a known key.
// The listeners parameter holds the names of the broker's listeners, in upper case.
func CheckKafkaProperties(
	properties map[string]string, listeners []string, where func(key string) string,
) (warnings []string, err error) {
	l := checkForKafka(properties, listeners, where)
	return l.warnings, l.joinProblems()
}

// checkForKafka runs the checks of [CheckKafkaProperties] and returns the loader that holds their results.
func checkForKafka(properties map[string]string, listeners []string, where func(key string) string) *configLoader {
	l := newOfflineLoader(properties, where)
	l.warnOfProviderKeys()
	for _, key := range slices.Sorted(maps.Keys(l.settings)) {
		listener, unprefixed, prefixed := kafkaconfig.SplitListener(key)
		name, _ := splitMechanism(unprefixed)
		_, known := kafkaconfig.Lookup(name)
		_, readByKafka := kafkaconfig.Resolve(key)
		switch {
		case prefixed && listener != strings.ToLower(listener):
			l.warnNoEffect(key, "has no effect: the listener name must be in lower case")
		case prefixed && !slices.Contains(listeners, strings.ToUpper(listener)):
			l.warnNoEffect(key, "has no effect: there is no listener %s", strings.ToUpper(listener))
		case prefixed && known && !readByKafka:
			l.warnNoEffect(key, "has no effect: %s cannot be set per listener", name)
		case known:
			limitErr := dynamicconfig.CheckThreadLimit(key, l.settings[key].value)
			if valueErr := cmp.Or(l.kafkaValueError(key), limitErr); valueErr != nil {
				l.addProblem(key, "%w", valueErr)
			}
		case nearestName(unprefixed) != "" && nearestName(unprefixed) != unprefixed:
			suggestion, message := describeUnknownKey(key)
			l.warn(key, "%s", message)
			l.markNoEffect(key, IneffectiveProperty{IsUnknown: true, Suggestion: suggestion})
		}
	}
	return l
}

// newOfflineLoader returns a loader that reads the given properties without looking up host names. The where function
// returns the location of a key for messages, and the file's name for the empty key.
func newOfflineLoader(properties map[string]string, where func(key string) string) *configLoader {
	l := &configLoader{file: where(""), settings: make(map[string]setting, len(properties)), offline: true}
	for key, value := range properties {
		l.settings[key] = setting{value: javaprops.Trim(value), location: where(key), line: afterAllLines}
	}
	return l
}

// warnOfProviderKeys warns that the keys whose values come from config providers are not checked, and returns these
// keys.
func (l *configLoader) warnOfProviderKeys() []string {
	keys := provider.ReferringKeys(l.values())
	for _, key := range keys {
		l.warn(key, "not checked: the value is not known until the broker starts and resolves its config provider")
	}
	return keys
}

// kafkaValueError returns the error with which every version of Kafka refuses a key's value, or nil. It returns nil for
// unknown keys and empty values. It also skips lists, whose rules differ between versions, and values from config
// providers, which are not known.
func (l *configLoader) kafkaValueError(key string) error {
	value := l.settings[key].value
	c, known := kafkaconfig.Resolve(key)
	if !known || c.Type == kafkaconfig.List || value == "" || strings.Contains(value, "${") {
		return nil
	}
	return checkKafkaValue(c.Name, value)
}

// isStoreKey reports whether a key, with any prefix, configures a key store or trust store.
func isStoreKey(key string) bool {
	return strings.Contains(key, "ssl.keystore.") || strings.Contains(key, "ssl.truststore.") ||
		strings.HasSuffix(key, "ssl.key.password")
}
