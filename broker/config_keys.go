package broker

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/brokerlab/brokerlab/broker/configpush"
	"github.com/brokerlab/brokerlab/broker/internal/engine"
	"github.com/brokerlab/brokerlab/broker/internal/sasl"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// classifyKeys checks every key that is set. An unsupported key that would change who can connect is an error. A known
// key that has no effect as written gives a warning. Other Kafka keys that brokerlab does not read go to c.Ignored. An
// unknown key gives a warning, or an error if strict is set, unless a config push policy has declared it.
func (l *configLoader) classifyKeys(c *Config, controllers []string, strict bool) {
	var listenerNames []string
	for i := range c.Listeners {
		listenerNames = append(listenerNames, c.Listeners[i].Name)
	}
	for _, key := range slices.Sorted(maps.Keys(l.settings)) {
		value := l.settings[key].value
		listener, unprefixed, prefixed := kafkaconfig.SplitListener(key)
		if reason := refusalReason(unprefixed, value); reason != "" {
			l.addProblem(key, "%s", reason)
			continue
		}
		usage, warning := classifyKey(key, value, unprefixed, listener, prefixed, listenerNames, controllers)
		switch {
		case warning != "":
			l.warnNoEffect(key, "%s", warning)
		case usage == keyIgnored:
			c.Ignored = append(c.Ignored, key)
		case usage == keyUnknown && !slices.Contains(configpush.DeclaredKeys(), key):
			l.reportUnknownKey(key, strict)
		}
	}
}

// reportUnknownKey records a warning about an unknown key, or a problem if strict is set. A key from the file that does
// not look like a property name is reported as a syntax error and is not quoted, because it may be a piece of a secret
// value from the previous line.
func (l *configLoader) reportUnknownKey(key string, strict bool) {
	s := l.settings[key]
	suggestion, message := describeUnknownKey(key)
	e := &PropertyError{Where: s.location, Key: key, Err: errors.New(message)}
	isFromFile := s.line < afterAllLines
	if isFromFile && !javaprops.Printable(key) {
		e.Key = "syntax"
		e.Err = errors.New("not a key=value line; is a backslash missing at the end of the previous line?")
	}
	if strict {
		l.problems = append(l.problems, e)
	} else {
		l.warnings = append(l.warnings, e.Error())
		l.markNoEffect(key, IneffectiveProperty{IsUnknown: true, Suggestion: suggestion})
	}
}

// keyUse classifies a key as unknown, ignored or used.
type keyUse uint8

const (
	keyUnknown keyUse = iota
	keyIgnored        // a Kafka property that brokerlab does not read
	keyUsed
)

// classifyKey returns how the broker uses a key. If the key is known but has no effect as it is written, the warning
// result gives the reason. The listener, unprefixed and prefixed parameters are the results of
// [kafkaconfig.SplitListener] for the key. The listeners and controllers parameters hold the upper-case names of the
// client and controller listeners.
func classifyKey(
	key, value, unprefixed, listener string, prefixed bool, listeners, controllers []string,
) (usage keyUse, warning string) {
	name, mechanism := splitMechanism(unprefixed)
	perListener, readByBroker := lookupProperty(name)
	if !prefixed {
		switch {
		case name == "sasl.jaas.config" && mechanism == "":
			return keyUsed, "has no effect without a mechanism prefix, as in plain.sasl.jaas.config"
		case readByBroker, slices.Contains(engine.SupportedConfigNames(), key), isRemoteClientKey(key),
			strings.HasPrefix(key, "config.providers"):
			return keyUsed, ""
		}
		return classifyUnreadKey(key), unenforcedWarning(key, value)
	}
	listenerName := strings.ToUpper(listener)
	_, kafkaReadsKey := kafkaconfig.Resolve(key)
	_, kafkaHasName := kafkaconfig.Lookup(name)
	switch {
	case slices.Contains(controllers, listenerName):
		return keyIgnored, ""
	case !kafkaHasName && !readByBroker:
		return keyUnknown, ""
	case !slices.Contains(listeners, listenerName):
		return keyUsed, "has no effect: there is no listener " + listenerName
	case listener != strings.ToLower(listener):
		return keyUsed, "has no effect: the listener name must be in lower case"
	case !kafkaReadsKey:
		return keyUsed, fmt.Sprintf("has no effect: %s cannot be set per listener", name)
	case name == "sasl.jaas.config" && mechanism == "":
		return keyUsed, "has no effect without a mechanism prefix, as in listener.name." + listener +
			".plain.sasl.jaas.config"
	case readByBroker && perListener:
		return keyUsed, ""
	}
	return keyIgnored, ""
}

// unenforcedWarning returns a warning if a property sets a restriction that Kafka enforces and brokerlab does not.
// Otherwise it returns "".
func unenforcedWarning(name, value string) string {
	isPolicy := name == "create.topic.policy.class.name" || name == "alter.config.policy.class.name"
	if isPolicy && value != "" {
		return "has no effect: Java classes cannot be loaded, so the policy is not enforced"
	}
	return ""
}

// splitMechanism splits a key such as plain.sasl.jaas.config into the property's name and the SASL mechanism, in lower
// case. If the key has no mechanism prefix, or its property cannot be set per mechanism, it returns the whole key and
// "".
func splitMechanism(key string) (name, mechanism string) {
	for _, m := range append(sasl.Supported(), "GSSAPI", "OAUTHBEARER") {
		lower := strings.ToLower(m)
		name, hasPrefix := strings.CutPrefix(key, lower+".")
		definition, known := kafkaconfig.Lookup(name)
		if hasPrefix && known && definition.PerMechanism() {
			return name, lower
		}
	}
	return key, ""
}

// classifyUnreadKey classifies a key that has no listener prefix and that brokerlab does not read. It returns
// keyIgnored for a current or removed Kafka property and for keys with the prefix of a Kafka plugin or subsystem, and
// keyUnknown otherwise.
func classifyUnreadKey(key string) keyUse {
	if _, ok := kafkaconfig.Resolve(key); ok || isZooKeeperEraKey(key) {
		return keyIgnored
	}
	if name, mechanism := splitMechanism(key); mechanism != "" && name != "" {
		return keyIgnored
	}
	for _, prefix := range []string{"rsm.config.", "rlmm.config.", "group.coordinator.new.", "kafka.metrics."} {
		if strings.HasPrefix(key, prefix) {
			return keyIgnored
		}
	}
	return keyUnknown
}

// refusalReason returns the reason why the broker refuses to start with a property, or "". It refuses the unsupported
// Kafka properties that affect who can connect, because ignoring them would admit different clients than Kafka does.
func refusalReason(name, value string) string {
	if unprefixed, mechanism := splitMechanism(name); mechanism != "" {
		name = unprefixed
	}
	switch name {
	case "principal.builder.class":
		if value != serverconfig.DefaultPrincipalBuilder {
			return "custom principal builders are not supported (allowed: " + serverconfig.DefaultPrincipalBuilder + ")"
		}
	case "delegation.token.secret.key", "delegation.token.master.key":
		if value != "" {
			return "delegation tokens are not supported"
		}
	case "sasl.server.callback.handler.class", "ssl.engine.factory.class", "security.providers":
		if value != "" {
			return "Java classes cannot be loaded, and ignoring this one would change who can connect"
		}
	case "ssl.trustmanager.algorithm":
		if !slices.Contains([]string{"PKIX", "SunX509"}, value) {
			return fmt.Sprintf("trust manager %q is not supported (allowed: PKIX, SunX509)", value)
		}
	}
	return ""
}

// describeUnknownKey returns the known key that an unknown one resembles, or "", and the message for the unknown key.
func describeUnknownKey(key string) (suggestion, message string) {
	_, unprefixed, _ := kafkaconfig.SplitListener(key)
	nearest := nearestName(unprefixed)
	if nearest == "" {
		return "", "unknown property"
	}
	suggestion = strings.TrimSuffix(key, unprefixed) + nearest
	return suggestion, fmt.Sprintf("unknown property; did you mean %s?", suggestion)
}

// nearestName returns the known property whose name has the smallest edit distance from the given name, or "" if none
// is close enough.
func nearestName(name string) string {
	maxDistance := len(name) / 3
	return textfmt.Nearest(name, slices.Concat(configpush.DeclaredKeys(), builtInNames()), maxDistance)
}

//nolint:gochecknoglobals // the list is built once and never modified
var builtInNames = sync.OnceValue(func() (candidates []string) {
	for _, t := range []reflect.Type{reflect.TypeFor[properties](), reflect.TypeFor[listenerProperties]()} {
		for _, p := range listProperties(t) {
			candidates = append(candidates, p.name)
		}
	}
	for c := range kafkaconfig.All() {
		candidates = append(candidates, c.Name)
	}
	return candidates
})
