package broker

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/configpush"
	"github.com/brokerlab/brokerlab/broker/internal/engine"
	"github.com/brokerlab/brokerlab/broker/internal/sasl"
	"github.com/brokerlab/brokerlab/internal/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/serverconfig"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// classify goes through the keys that nothing has read. Those of Kafka without
// a use here are listed; those that would change who gets in are problems; those
// that nobody knows are warnings, or problems when strict.
func (l *loading) classify(c *Config, controllers []string, strict bool) {
	var names []string
	for i := range c.Listeners {
		names = append(names, c.Listeners[i].Name)
	}
	keys := make([]string, 0, len(l.settings))
	for key := range l.settings {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	for _, key := range keys {
		value := l.settings[key].value
		listener, rest, prefixed := kafkaconfig.SplitListener(key)
		if reason := refusal(rest, value); reason != "" {
			l.problem(key, "%s", reason)
			continue
		}
		known, note := useOf(key, value, rest, listener, prefixed, names, controllers)
		switch {
		case note != "":
			l.warnIdle(key, "%s", note)
		case known == useless:
			c.Ignored = append(c.Ignored, key)
		case known == unknown && !slices.Contains(configpush.DeclaredKeys(), key):
			l.unknown(key, strict)
		}
	}
}

// unknown reports a key that nobody knows.
func (l *loading) unknown(key string, strict bool) {
	s := l.settings[key]
	e := &PropertyError{Where: s.where, Key: key, Err: errors.New(unknownText(key))}
	if s.line < afterAllLines && !javaprops.Printable(key) {
		e.Key, e.Err = "syntax", errors.New("not a key=value line; is a backslash missing at the end of the previous line?")
	}
	if strict {
		l.problems = append(l.problems, e)
	} else {
		l.warnings = append(l.warnings, e.Error())
		l.markIdle(key)
	}
}

// use is what a key is good for.
type use uint8

const (
	unknown use = iota
	useless     // Kafka's, and nothing here reads it
	used
)

// useOf judges a key. A note says why a known one has no effect as it is written.
func useOf(key, value, rest, listener string, prefixed bool, listeners, controllers []string) (kind use, note string) {
	name, mechanism := withoutMechanism(rest)
	perListener, ours := obeyed(name)
	if !prefixed {
		switch {
		case name == "sasl.jaas.config" && mechanism == "":
			return used, "has no effect without a mechanism prefix, as in plain.sasl.jaas.config"
		case ours, slices.Contains(engine.Obeys(), key), ofClient(key), strings.HasPrefix(key, "config.providers"):
			return used, ""
		}
		return kafkas(key), unenforced(key, value)
	}
	upper := strings.ToUpper(listener)
	_, kafkaKnows := kafkaconfig.Resolve(key)
	_, kafkaHasName := kafkaconfig.Lookup(name)
	switch {
	case slices.Contains(controllers, upper):
		return useless, ""
	case !kafkaHasName && !ours:
		return unknown, ""
	case !slices.Contains(listeners, upper):
		return used, "has no effect: there is no listener " + upper
	case listener != strings.ToLower(listener):
		return used, "has no effect: the listener name must be in lower case"
	case !kafkaKnows:
		return used, fmt.Sprintf("has no effect: %s cannot be set per listener", name)
	case name == "sasl.jaas.config" && mechanism == "":
		return used, "has no effect without a mechanism prefix, as in listener.name." + listener + ".plain.sasl.jaas.config"
	case ours && perListener:
		return used, ""
	}
	return useless, ""
}

// unenforced warns of a property that forbids something in Kafka, and nothing
// here.
func unenforced(name, value string) string {
	switch name {
	case "delete.topic.enable":
		if strings.EqualFold(value, "false") {
			return "has no effect: topics can be deleted"
		}
	case "create.topic.policy.class.name", "alter.config.policy.class.name":
		if value != "" {
			return "has no effect: Java classes cannot be loaded, so the policy is not enforced"
		}
	}
	return ""
}

// withoutMechanism takes a SASL mechanism off a key.
func withoutMechanism(key string) (name, mechanism string) {
	for _, m := range append(sasl.Supported(), "GSSAPI", "OAUTHBEARER") {
		lower := strings.ToLower(m)
		name, ok := strings.CutPrefix(key, lower+".")
		if c, known := kafkaconfig.Lookup(name); ok && known && c.PerMechanism() {
			return name, lower
		}
	}
	return key, ""
}

// kafkas judges whether a key without prefix is one of Kafka's.
func kafkas(key string) use {
	if _, ok := kafkaconfig.Resolve(key); ok || zooKeeperEra(key) {
		return useless
	}
	if name, mechanism := withoutMechanism(key); mechanism != "" && name != "" {
		return useless
	}
	for _, prefix := range []string{"rsm.config.", "rlmm.config.", "group.coordinator.new.", "kafka.metrics."} {
		if strings.HasPrefix(key, prefix) {
			return useless
		}
	}
	return unknown
}

// refusal says why the start is refused with a property, "" when it is not:
// those of Kafka's that would let in others than Kafka does.
func refusal(name, value string) string {
	if bare, mechanism := withoutMechanism(name); mechanism != "" {
		name = bare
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

// unknownText suggests the nearest name.
func unknownText(key string) string {
	listener, rest, prefixed := kafkaconfig.SplitListener(key)
	prefix := ""
	if prefixed {
		prefix = "listener.name." + listener + "."
	}
	if nearest := nearestName(rest); nearest != "" {
		return fmt.Sprintf("unknown property; did you mean %s%s?", prefix, nearest)
	}
	return "unknown property"
}

// nearestName is the known property whose name is closest to this one, or "" if none is close.
func nearestName(name string) string {
	candidates := configpush.DeclaredKeys()
	for _, t := range []reflect.Type{reflect.TypeFor[properties](), reflect.TypeFor[listenerProperties]()} {
		for _, p := range propertiesOf(t) {
			candidates = append(candidates, p.name)
		}
	}
	for c := range kafkaconfig.All() {
		candidates = append(candidates, c.Name)
	}
	return textfmt.Nearest(name, candidates, len(name)/3)
}
