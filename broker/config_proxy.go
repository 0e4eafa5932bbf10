package broker

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/configpush"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// isProxy reports whether the broker's engine is Apache Kafka. A remote engine must be connected already.
func (b *Broker) isProxy() bool { return b.cfg.Engine != nil && b.engine.IsKafka() }

var errSharedLogin = errors.New(`listeners is not set, and there is no authorizer:
anonymous clients on all addresses would use this proxy's login to Kafka.
Set listeners, for example to PLAINTEXT://127.0.0.1:9092`)

// sharesLoginByDefault reports whether the default listener would let anybody use the broker's credentials for its
// remote engine. c.Engine must not be nil.
func (c *Config) sharesLoginByDefault() bool {
	client := c.Engine.Client
	hasCertificate := client.Security.TLS != nil && len(client.Security.TLS.Certificates) > 0
	hasLogin := client.SASL != nil || hasCertificate
	hasDefaultListener := c.Properties != nil && c.Properties["listeners"] == ""
	return hasLogin && hasDefaultListener && c.Authorizer == ""
}

// isAppliedByProxy reports whether a broker in front of Apache Kafka applies a config itself. All other configs are
// Kafka's, including unknown ones, which may belong to a plugin or to a later version.
func (c *Config) isAppliedByProxy(key string) bool {
	_, unprefixed, _ := kafkaconfig.SplitListener(key)
	name, _ := splitMechanism(unprefixed)
	switch name {
	case "num.partitions", "default.replication.factor", "log.flush.interval.messages":
		return false // the broker reads these only for brokerlab's engine
	case "auto.create.topics.enable":
		return !c.AutoCreateTopics // a proxy can forbid creation, but only Kafka can allow it
	case "delete.topic.enable":
		return c.DisableTopicDeletion // likewise for deletion
	}
	_, readByBroker := lookupProperty(name)
	readByPolicy := slices.Contains(configpush.DeclaredKeys(), key)
	readByProvider := strings.HasPrefix(key, "config.providers")
	return readByBroker || readByPolicy || readByProvider || isRemoteClientKey(key)
}

// warnOfKafkaConfigs warns of a proxy's static and stored configs that only Kafka can apply.
func (b *Broker) warnOfKafkaConfigs() {
	warn := func(configs map[string]string, remedy string) {
		names := slices.DeleteFunc(slices.Sorted(maps.Keys(configs)), b.cfg.isAppliedByProxy)
		if len(names) > 0 {
			b.log.Warn("these configs have no effect on a proxy broker: check their values on Kafka, and remove them here",
				slog.Any("configs", names), slog.String("remedy", remedy))
		}
	}
	static := maps.Clone(b.cfg.Properties)
	maps.DeleteFunc(static, func(key, _ string) bool {
		_, known := kafkaconfig.Resolve(key) // an unknown key may be a piece of a secret
		wasLogged := slices.Contains(b.cfg.Ignored, key)
		return !known || wasLogged
	})
	warn(static, "edit the proxy's properties")

	const deleteCommand = "brokerlab configs --bootstrap-server PROXY --alter --delete-config NAMES --entity-type brokers"
	stored := b.storedConfigs()
	warn(stored.ClusterWide, deleteCommand+" --entity-default")
	warn(stored.PerBroker, fmt.Sprintf("%s --entity-name %d", deleteCommand, b.cfg.NodeID))
}
