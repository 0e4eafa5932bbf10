package kafkahome

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
)

// The logging configurations follow those of a Kafka distribution, but write to standard output and omit the dump of
// all configs. Kafka 4 uses Log4j 2, and Kafka 3 uses reload4j.
const (
	log4j2File   = "log4j2.properties"
	log4j2Config = `# Written by brokerlab.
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
	reload4jConfig = `# Written by brokerlab.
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

// WriteLogging writes the logging configurations of all versions into a directory, which it creates if necessary.
func WriteLogging(dir string) error { return WriteDebugLogging(dir, nil) }

// WriteDebugLogging is like [WriteLogging], but sets kafka.NAME.logger to DEBUG for each of the given names. The
// supported names are "authorizer" and "request".
func WriteDebugLogging(dir string, names []string) error {
	log4j2, reload4j := []byte(log4j2Config), []byte(reload4jConfig)
	for _, name := range names { // Appending overrides an earlier level, because the last value of a key wins.
		log4j2 = fmt.Appendf(log4j2, "logger.%[1]s.name = kafka.%[1]s.logger\nlogger.%[1]s.level = debug\n", name)
		reload4j = fmt.Appendf(reload4j, "log4j.logger.kafka.%s.logger=DEBUG\n", name)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return errors.Join(
		os.WriteFile(filepath.Join(dir, log4j2File), log4j2, 0o600),
		os.WriteFile(filepath.Join(dir, reload4jFile), reload4j, 0o600))
}

// LoggingOption returns the Java option that selects this version's configuration from those that [WriteLogging] wrote.
// Without a configuration, Kafka 3 logs nothing, not even why it exits.
func (h Home) LoggingOption(dir string) string {
	if Before(h.Version, 4, 0) {
		fileURL := url.URL{Scheme: "file", OmitHost: true, Path: filepath.Join(dir, reload4jFile)}
		return "-Dlog4j.configuration=" + fileURL.String()
	}
	return "-Dlog4j2.configurationFile=" + filepath.Join(dir, log4j2File)
}
