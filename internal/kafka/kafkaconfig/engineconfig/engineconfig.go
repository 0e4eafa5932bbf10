// Package engineconfig selects the broker configs that a lab passes to the engine of a cluster. A broker with a shared
// engine does not apply these configs itself, and the engine has one value of each for all its brokers.
package engineconfig

import (
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// Names returns the sorted names of the configs that "brokerlab engine --set" accepts.
func Names() []string {
	return []string{
		"compression.type",
		"group.consumer.heartbeat.interval.ms",
		"group.consumer.session.timeout.ms",
		"group.max.session.timeout.ms",
		"group.max.size",
		"group.min.session.timeout.ms",
		"group.share.delivery.count.limit",
		"group.share.heartbeat.interval.ms",
		"group.share.max.share.sessions",
		"group.share.max.size",
		"group.share.partition.max.record.locks",
		"group.share.record.lock.duration.ms",
		"group.share.session.timeout.ms",
		"log.cleanup.policy",
		"log.flush.interval.messages",
		"log.message.timestamp.after.max.ms",
		"log.message.timestamp.before.max.ms",
		"log.message.timestamp.type",
		"log.retention.bytes",
		"log.retention.check.interval.ms",
		"log.retention.hours",
		"log.retention.minutes",
		"log.retention.ms",
		"log.roll.hours",
		"log.roll.ms",
		"log.segment.bytes",
		"message.max.bytes",
		"min.insync.replicas",
		"offsets.retention.check.interval.ms",
		"offsets.retention.minutes",
		"transaction.max.timeout.ms",
		"transactional.id.expiration.ms",
	}
}

// Has reports whether key is one of [Names].
func Has(key string) bool { return slices.Contains(Names(), key) }

// Shared returns the configs of [Names] that all brokers set to the same value. Each argument holds the configs of one
// broker. A value that refers to a config provider is left out, because only a broker can resolve it.
func Shared(brokers ...map[string]string) map[string]string {
	shared := map[string]string{}
	if len(brokers) == 0 {
		return shared
	}
	for _, name := range Names() {
		definition, _ := kafkaconfig.Lookup(name)
		value := definition.Canonical(brokers[0][name])
		isLiteral := value != "" && !strings.Contains(value, "${")
		differs := func(config map[string]string) bool { return definition.Canonical(config[name]) != value }
		if isLiteral && !slices.ContainsFunc(brokers, differs) {
			shared[name] = value
		}
	}
	return shared
}
