package broker

import (
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/internal/provider"
	"github.com/brokerlab/brokerlab/internal/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafkaconfig"
)

// CheckProperties returns the warnings and problems that [LoadConfig] would, for a broker that is to run elsewhere or later:
// it does not judge key stores, look up host names or resolve config providers. where gives the place of a key for messages,
// such as "lab.yaml:7". The error joins all problems, each a [*PropertyError].
func CheckProperties(properties map[string]string, where func(key string) string) (warnings []string, err error) {
	l := checkOwn(properties, where)
	return l.warnings, l.joined()
}

// IneffectiveProperties returns, by key, the warnings of [CheckProperties] that say that the key is unknown or has no effect at all.
// If kafkaListeners is not nil, they are those of [CheckKafkaProperties].
func IneffectiveProperties(properties map[string]string, kafkaListeners []string, where func(key string) string) map[string]string {
	if kafkaListeners != nil {
		return checkKafka(properties, kafkaListeners, where).idle
	}
	return checkOwn(properties, where).idle
}

func checkOwn(properties map[string]string, where func(key string) string) *loading {
	l := checking(properties, where)
	provided := l.notResolved()
	c := l.load(false)
	l.problems = slices.DeleteFunc(l.problems, func(p *PropertyError) bool { return aboutStore(p.Key) || slices.Contains(provided, p.Key) })
	for _, key := range c.Ignored {
		if invalid := l.invalidInKafka(key); invalid != nil {
			l.warn(key, "%w; brokerlab ignores this property, but Apache Kafka would not start", invalid)
		}
	}
	return l
}

// CheckKafkaProperties is [CheckProperties] for properties of Apache Kafka, which need not be complete. An unknown key may be a
// plugin's or another version's, so it is a warning only if it is close to a known one. listeners are the names of the broker's
// listeners.
func CheckKafkaProperties(properties map[string]string, listeners []string, where func(key string) string) (warnings []string, err error) {
	l := checkKafka(properties, listeners, where)
	return l.warnings, l.joined()
}

func checkKafka(properties map[string]string, listeners []string, where func(key string) string) *loading {
	l := checking(properties, where)
	l.notResolved()
	for _, key := range slices.Sorted(maps.Keys(l.settings)) {
		listener, rest, prefixed := kafkaconfig.SplitListener(key)
		name, _ := withoutMechanism(rest)
		_, known := kafkaconfig.Lookup(name)
		_, read := kafkaconfig.Resolve(key)
		switch {
		case prefixed && listener != strings.ToLower(listener):
			l.warnIdle(key, "has no effect: the listener name must be in lower case")
		case prefixed && !slices.Contains(listeners, strings.ToUpper(listener)):
			l.warnIdle(key, "has no effect: there is no listener %s", strings.ToUpper(listener))
		case prefixed && known && !read:
			l.warnIdle(key, "has no effect: %s cannot be set per listener", name)
		case known:
			if invalid := l.invalidInKafka(key); invalid != nil {
				l.problem(key, "%w", invalid)
			}
		case nearestName(rest) != "" && nearestName(rest) != rest:
			l.warnIdle(key, "%s", unknownText(key))
		}
	}
	return l
}

// checking is a loading that does not use the network.
func checking(properties map[string]string, where func(key string) string) *loading {
	l := &loading{file: where(""), settings: make(map[string]setting, len(properties)), offline: true}
	for key, value := range properties {
		l.settings[key] = setting{value: javaprops.Trim(value), where: where(key), line: afterAllLines}
	}
	return l
}

// notResolved warns of the keys whose values come from config providers, and returns them.
func (l *loading) notResolved() []string {
	keys := provider.ReferringKeys(l.values())
	for _, key := range keys {
		l.warn(key, "not checked: the value is not known until the broker starts and resolves its config provider")
	}
	return keys
}

// invalidInKafka says why every version of Kafka refuses a key's value, or nil. The rules for lists differ between versions, and
// a config provider's value is not known.
func (l *loading) invalidInKafka(key string) error {
	value := l.settings[key].value
	c, known := kafkaconfig.Resolve(key)
	if !known || c.Type == kafkaconfig.List || value == "" || strings.Contains(value, "${") {
		return nil
	}
	return check(c.Name, value)
}

// aboutStore tells whether a key, with any prefix, is about a key store or trust store.
func aboutStore(key string) bool {
	return strings.Contains(key, "ssl.keystore.") || strings.Contains(key, "ssl.truststore.") || strings.HasSuffix(key, "ssl.key.password")
}
