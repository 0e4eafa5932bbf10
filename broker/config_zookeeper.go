package broker

import (
	"slices"
	"strings"
)

// isZooKeeperEraKey reports whether key is one of the properties that Kafka removed in 3.0, or in 4.0 together with
// ZooKeeper. Like Kafka 4, the broker ignores such properties.
func isZooKeeperEraKey(key string) bool {
	return strings.HasPrefix(key, "zookeeper.") || strings.HasPrefix(key, "password.encoder.") ||
		slices.Contains([]string{
			"inter.broker.protocol.version", "log.message.format.version", "log.message.downconversion.enable",
			"log.message.timestamp.difference.max.ms", "broker.id.generation.enable", "reserved.broker.max.id",
			"control.plane.listener.name",
			"controlled.shutdown.max.retries", "controlled.shutdown.retry.backoff.ms",
			"leader.imbalance.per.broker.percentage",
			"offsets.commit.required.acks", "auto.include.jmx.reporter", "port", "host.name", "advertised.port",
			"advertised.host.name",
		}, key)
}

// warnOfZooKeeperSettings warns of the ZooKeeper-era settings that a user would expect to have an effect.
func (l *configLoader) warnOfZooKeeperSettings() {
	if l.settings["zookeeper.connect"].value != "" {
		l.warnNoEffect("zookeeper.connect",
			"has no effect: the ACLs, SCRAM users, topics and dynamic configs in ZooKeeper are not read")
	}
	for key, replacement := range map[string]string{
		"port": "listeners", "host.name": "listeners", "advertised.port": "advertised.listeners",
		"advertised.host.name": "advertised.listeners",
	} {
		if _, replacementSet := l.settings[replacement]; !replacementSet && l.settings[key].value != "" {
			l.warnNoEffect(key, "has no effect, as in Kafka since 3.0: set %s=PLAINTEXT://HOST:PORT", replacement)
		}
	}
}
