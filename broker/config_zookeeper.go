package broker

import (
	"slices"
	"strings"
)

// zooKeeperAuthorizer tells whether a class is one of the authorizers that Kafka removed with ZooKeeper.
func zooKeeperAuthorizer(class string) bool {
	return class == "kafka.security.authorizer.AclAuthorizer" || class == "kafka.security.auth.SimpleAclAuthorizer"
}

// zooKeeperEra tells whether Kafka removed a property in 3.0 or, with ZooKeeper, in 4.0. Like Kafka 4, the broker ignores it.
func zooKeeperEra(key string) bool {
	return strings.HasPrefix(key, "zookeeper.") || strings.HasPrefix(key, "password.encoder.") || slices.Contains([]string{
		"inter.broker.protocol.version", "log.message.format.version", "log.message.downconversion.enable",
		"log.message.timestamp.difference.max.ms", "broker.id.generation.enable", "reserved.broker.max.id", "control.plane.listener.name",
		"controlled.shutdown.max.retries", "controlled.shutdown.retry.backoff.ms", "leader.imbalance.per.broker.percentage",
		"offsets.commit.required.acks", "auto.include.jmx.reporter", "port", "host.name", "advertised.port", "advertised.host.name",
	}, key)
}

// zooKeeperSettings warns of the settings of a ZooKeeper-era file whose absence a user would notice.
func (l *loading) zooKeeperSettings() {
	if l.settings["zookeeper.connect"].value != "" {
		l.warnIdle("zookeeper.connect", "has no effect: the ACLs, SCRAM users, topics and dynamic configs in ZooKeeper are not read")
	}
	for key, instead := range map[string]string{
		"port": "listeners", "host.name": "listeners", "advertised.port": "advertised.listeners", "advertised.host.name": "advertised.listeners",
	} {
		if _, replaced := l.settings[instead]; !replaced && l.settings[key].value != "" {
			l.warnIdle(key, "has no effect, as in Kafka since 3.0: set %s=PLAINTEXT://HOST:PORT", instead)
		}
	}
}
