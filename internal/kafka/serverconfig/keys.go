package serverconfig

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// DefaultPrincipalBuilder is Kafka's default of principal.builder.class.
const DefaultPrincipalBuilder = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"

// StandardAuthorizer is the class of Kafka's authorizer.
const StandardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

// IsZooKeeperAuthorizer reports whether class is one of the authorizers that Kafka removed together with ZooKeeper.
func IsZooKeeperAuthorizer(class string) bool {
	return class == "kafka.security.authorizer.AclAuthorizer" || class == "kafka.security.auth.SimpleAclAuthorizer"
}

// The keys that decide access.
const (
	keySuperUsers    = "super.users"
	keyAllowEveryone = "allow.everyone.if.no.acl.found"
	keyAuthorizer    = "authorizer.class.name"
	keyListeners     = "listeners"
	keyProtocolMap   = "listener.security.protocol.map"
	keyControllers   = "controller.listener.names"
	keyClientAuth    = "ssl.client.auth"
	keyRules         = "ssl.principal.mapping.rules"
	keyMechanisms    = "sasl.enabled.mechanisms"
)

const (
	keyRoles          = "process.roles"
	keyAdvertised     = "advertised.listeners"
	keyInterBroker    = "inter.broker.listener.name"
	keyAdvertisedHost = "advertised.host.name" // before Kafka 3
	keyBuilder        = "principal.builder.class"
)

// perListener tells whether a property decides access and can have a listener's prefix.
func perListener(name string) bool {
	return name == keyClientAuth || name == keyRules || name == keyMechanisms
}

// decidesAccess tells whether a property, named without a listener's prefix, decides access.
func decidesAccess(name string) bool {
	return slices.Contains(accessKeys(), name)
}

func accessKeys() []string {
	return []string{
		keySuperUsers, keyAllowEveryone, keyAuthorizer, keyListeners, keyProtocolMap, keyControllers, keyClientAuth, keyRules, keyMechanisms,
	}
}

// misspelled is the property deciding access of which name seems to be a misspelling, or "".
func misspelled(name string) string {
	const near = 2 // edits
	if IsBrokerKey(name) {
		return ""
	}
	return textfmt.NearestFold(name, accessKeys(), near)
}

// MeantKey returns the key of a broker of which an unknown key may be a misspelling, or "".
func MeantKey(key string) string {
	_, name, _ := kafkaconfig.SplitListener(key)
	if _, isKafkas := kafkaconfig.Resolve(key); isKafkas || IsBrokerKey(name) {
		return ""
	}
	return textfmt.NearestFold(name, meantKeys(), len(name)/4)
}

//nolint:gochecknoglobals // the list is built once and never modified
var meantKeys = sync.OnceValue(func() []string {
	known := accessKeys()
	for config := range kafkaconfig.All() {
		known = append(known, config.Name)
	}
	return known
})

// IsBrokerKey tells whether a broker knows the key: Apache Kafka, with KRaft or ZooKeeper, or brokerlab.
func IsBrokerKey(key string) bool {
	if _, ok := kafkaconfig.Lookup(key); ok || decidesAccess(key) {
		return true
	}
	others := []string{
		"cluster.id", "metrics.listener", "kernel.accounting", "metadata.version", "metadata.topic", "metadata.bootstrap.servers",
		"metadata.security.protocol", "supported.metadata.version.max", "push.config.api.key", "list.client.connections.api.key",
		"inter.broker.protocol.version", "log.message.format.version", "zookeeper.connect",
	}
	prefixes := []string{
		"listener.name.", "brokerlab.", "client.config.", "engine.", "metadata.ssl.", "metadata.sasl.",
		"plain.", "scram-sha-256.", "scram-sha-512.",
	}
	return slices.Contains(others, key) || slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(key, p) })
}

// onlyBrokerKey tells whether a key is a broker's and not also a client's.
func onlyBrokerKey(key string) bool {
	shared := []string{
		"ssl.", "sasl.", "security.providers", "config.providers", "metric.reporters", "metrics.num.", "metrics.recording.", "metrics.sample.",
		"compression.", "connections.max.idle.ms", "request.timeout.ms", "fetch.max.bytes", "socket.connection.setup.",
		"zookeeper.connect", "message.max.bytes", "errors.", "broker.rack", "queued.max.",
	}
	if perListener(key) || key == keyAdvertisedHost {
		return true
	}
	return IsBrokerKey(key) && !slices.ContainsFunc(shared, func(p string) bool { return strings.HasPrefix(key, p) })
}

// checkKeys warns of keys that look as if they decided access, and that Kafka ignores.
func (r *reading) checkKeys() {
	for _, key := range slices.Sorted(maps.Keys(r.Properties)) {
		listener, name, prefixed := kafkaconfig.SplitListener(key)
		if meant := misspelled(name); meant != "" {
			r.warn(key, "unknown property; did you mean %s?", strings.TrimSuffix(key, name)+meant)
		}
		if !prefixed || r.isController(listener) {
			continue
		}
		// A listener's name may contain dots.
		at := slices.IndexFunc(r.Listeners, func(l Listener) bool { return strings.HasPrefix(strings.ToLower(key), Prefix(l.Name)) })
		switch {
		case at < 0:
			if decidesAccess(name) || name == keyBuilder {
				r.warn(key, "has no effect: there is no listener %s", strings.ToUpper(listener))
			}
		case !strings.HasPrefix(key, Prefix(r.Listeners[at].Name)):
			r.warn(key, "has no effect: the listener's name must be in lower case here (%s)", Prefix(r.Listeners[at].Name))
		case decidesAccess(name) && !perListener(name):
			r.warn(key, "has no effect: %s cannot be set for one listener", name)
		}
	}
}
