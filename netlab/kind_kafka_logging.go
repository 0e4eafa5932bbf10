package netlab

import (
	"errors"
	"net/url"

	"github.com/brokerlab/brokerlab/netlab/kafkahome"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// kafkaServes is what Kafka logs once it serves. Its ports are open before: until then the cluster has no broker that a
// topic could be put on.
const kafkaServes = "Kafka Server started"

// Kafka logs as in a distribution, but to the node's log, and without the list of all configs. Kafka 4 uses Log4j 2, and
// Kafka 3 uses reload4j.
const (
	log4j2File   = "log4j2.properties"
	log4j2Config = `# Made by lab up.
status = error
appender.stdout.type = Console
appender.stdout.name = stdout
appender.stdout.layout.type = PatternLayout
appender.stdout.layout.pattern = [%d] %p %m (%c)%n
rootLogger.level = info
rootLogger.appenderRef.stdout.ref = stdout
logger.config.name = org.apache.kafka.common.config.AbstractConfig
logger.config.level = warn
logger.channel.name = kafka.network.RequestChannel$
logger.channel.level = warn
logger.authorizer.name = kafka.authorizer.logger
logger.authorizer.level = info
`
	reload4jFile   = "log4j.properties"
	reload4jConfig = `# Made by lab up.
log4j.rootLogger=INFO, stdout
log4j.appender.stdout=org.apache.log4j.ConsoleAppender
log4j.appender.stdout.layout=org.apache.log4j.PatternLayout
log4j.appender.stdout.layout.ConversionPattern=[%d] %p %m (%c)%n
log4j.logger.kafka.server.KafkaConfig=WARN
log4j.logger.org.apache.kafka.server.log.remote.storage.RemoteLogManagerConfig=WARN
log4j.logger.kafka.network.RequestChannel$=WARN
log4j.logger.kafka.authorizer.logger=INFO
`
)

// writeKafkaLogging writes both logging configurations, because a restart can change the node's version.
func (h home) writeKafkaLogging(n *topology.Node) error {
	return errors.Join(
		writeSecret(h.path("nodes", n.Name, log4j2File), []byte(log4j2Config)),
		writeSecret(h.path("nodes", n.Name, reload4jFile), []byte(reload4jConfig)))
}

// kafkaLoggingOption returns the Java option that names the logging configuration of a release.
func (h home) kafkaLoggingOption(n *topology.Node, kafka kafkahome.Home) string {
	if kafkahome.Before(kafka.Version, 4, 0) {
		return "-Dlog4j.configuration=" + (&url.URL{Scheme: "file", Path: h.path("nodes", n.Name, reload4jFile)}).String()
	}
	return "-Dlog4j2.configurationFile=" + h.path("nodes", n.Name, log4j2File)
}
