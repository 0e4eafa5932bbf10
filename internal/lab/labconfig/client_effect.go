package labconfig

import (
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// isUnenforced reports whether a config has a value that brokerlab's broker accepts and describes, but does not act on.
func isUnenforced(config map[string]string, key string) bool {
	value := config[key]
	switch key {
	case "compression.type", "min.insync.replicas", "create.topic.policy.class.name", "alter.config.policy.class.name":
		return !isDefault(key, value)
	case "log.cleanup.policy":
		return slices.Contains(kafkaconfig.SplitList(value), "compact")
	case "log.segment.bytes": // Kafka refuses a batch that is larger than a segment
		segment, _ := strconv.Atoi(value) // [Check] reports an invalid value
		batch, _ := strconv.Atoi(config["message.max.bytes"])
		return segment < batch
	}
	return false
}

func isDefault(key, value string) bool {
	return valueOrDefault(map[string]string{key: value}, key) == valueOrDefault(nil, key)
}

// mayAffectClients reports whether clients could notice that a config of a node is not applied. That is assumed of
// every config that is not known to be harmless.
func mayAffectClients(n *topology.Node, key string) bool {
	config, known := kafkaconfig.Resolve(key)
	if !known { // Kafka has removed it, or only a plugin reads it
		return false
	}
	isItsListener := func(name string) bool { return strings.EqualFold(name, config.Listener) }
	isForControllers := slices.ContainsFunc(kafkaconfig.SplitList(n.Config["controller.listener.names"]), isItsListener)
	return !isForControllers && !isInternal(config.Name)
}

// isInternal reports whether a config concerns only the inside of a Kafka cluster, or a feature that another config has
// to turn on. The configs of leader elections are not internal, because they decide how long clients wait for a leader.
func isInternal(name string) bool {
	prefixes := []string{
		// controllers and the metadata log
		"controller.", "metadata.", "internal.metadata.", "early.start.listeners", "server.max.startup.time.ms",
		// connections between brokers
		"replica.fetch.", "replica.socket.", "replica.high.watermark.", "replica.alter.", "replication.quota.",
		"num.replica.", "alter.log.dirs.", "follower.", "leader.replication.", "request.timeout.ms",
		"socket.connection.setup.", "sasl.mechanism.", "sasl.login.", "sasl.client.", "ssl.endpoint.identification.",
		// storage
		"cordoned.log.dirs", "log.cleaner.", "log.dir.", "log.flush.", "log.index.", "log.initial.", "log.preallocate",
		"log.roll.jitter.", "log.segment.delete.", "log.local.", "log.remote.", "remote.",
		// internal topics
		"offsets.topic.", "offsets.load.", "transaction.state.log.", "share.coordinator.",
		// threads, buffers and monitoring
		"background.threads", "num.recovery.threads.", "group.coordinator.threads", "group.coordinator.background.",
		"group.coordinator.cached.", "metric.reporters", "metrics.", "kafka.metrics.",
		// these need a compression.type, or a kind of login that the broker refuses to start with
		"compression.gzip.", "compression.lz4.", "compression.zstd.",
		"sasl.kerberos.", "sasl.oauthbearer.", "delegation.token.",
		// the JVM's implementation of TLS
		"ssl.keymanager.", "ssl.trustmanager.", "ssl.secure.random.",
	}
	return hasAnyPrefix(name, prefixes...) || strings.Contains(name, ".purgatory.")
}

func hasAnyPrefix(text string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(text, prefix) })
}
