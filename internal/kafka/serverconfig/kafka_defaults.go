package serverconfig

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig/keyclass"
)

// confluentServerImage matches the images of Confluent's own broker, which has other defaults than Apache's.
var confluentServerImage = regexp.MustCompile(`(^|/)(cp-server|cp-enterprise-kafka)([:@]|$)`)

// IsDefault reports whether the file's broker surely behaves the same with the line key=value as without it. It is
// false in any doubt: for a key with a listener's prefix, an image with its own defaults, or a release outside 3.0 to 4.4.
func (f *File) IsDefault(key, value string) bool {
	config, isKnown := kafkaconfig.Lookup(key)
	if !isKnown || !hasPlainDefault(&config) || !f.runsApacheKafka() || !f.releaseHasDefaultOf(key) {
		return false
	}
	value = javaprops.Trim(value)
	isValid := config.Check(value) == nil && value == strings.TrimSpace(value) // Java trims fewer characters than Go
	return isValid && config.Canonical(value) == config.Canonical(*config.Default)
}

// hasPlainDefault reports whether an unset config acts as its default does. That leaves out free text and the settings
// of a node's place in its cluster or of a plugin, which images and Strimzi's operator supply.
func hasPlainDefault(config *kafkaconfig.Config) bool {
	subject := keyclass.Of(config.Name)
	mayBeSupplied := keyclass.IsFreeText(config) || subject.Class() != keyclass.Clients && subject != keyclass.Replicas
	isDocumented := !config.Internal && !config.OnlyDynamic
	return config.Default != nil && isDocumented && !mayBeSupplied && !slices.Contains(dependentKeys(), config.Name)
}

// dependentKeys returns the configs whose effect depends on another one.
func dependentKeys() []string {
	return []string{
		// They have synonyms.
		"log.retention.hours", "log.roll.hours", "log.roll.jitter.hours", "log.flush.scheduler.interval.ms",
		"log.message.timestamp.before.max.ms", "log.message.timestamp.after.max.ms",
		// Kafka refuses it beside inter.broker.listener.name, whatever its value.
		"security.inter.broker.protocol",
		// A broker that lacks them creates topics with the controller's values.
		"num.partitions", "default.replication.factor",
	}
}

// runsApacheKafka reports whether nothing in the file suggests other defaults than Apache Kafka's.
func (f *File) runsApacheKafka() bool {
	for key := range f.Settings {
		if strings.HasPrefix(key, "confluent.") {
			return false
		}
	}
	isConfluentServer := f.Container != nil && confluentServerImage.MatchString(f.Container.Image.Value)
	return f.HasKafkaDefaults() && !isConfluentServer
}

// minorRelease is the first two numbers of a Kafka release.
type minorRelease [2]int

func (r minorRelease) isBefore(other minorRelease) bool { return slices.Compare(r[:], other[:]) < 0 }

// defaultSince returns the release from which a config has the default of Kafka 4.4. Releases before 3.0 are not
// covered. A release that lacks the config ignores its line, so it does not count.
func defaultSince(key string) minorRelease {
	switch key {
	case "metadata.max.retention.bytes":
		return minorRelease{3, 4}
	case "group.consumer.migration.policy", "group.coordinator.threads", "num.recovery.threads.per.data.dir":
		return minorRelease{4, 0}
	case "group.coordinator.rebalance.protocols", "group.share.partition.max.record.locks":
		return minorRelease{4, 1}
	case "group.coordinator.append.linger.ms", "share.coordinator.append.linger.ms":
		return minorRelease{4, 2}
	}
	return minorRelease{3, 0}
}

// releaseHasDefaultOf reports whether each release that the file may run on has Kafka 4.4's default of a config.
func (f *File) releaseHasDefaultOf(key string) bool {
	oldest, newest := minorRelease{3, 0}, minorRelease{4, 4}
	hasOtherTag := f.Container != nil && !f.hasLatestImage
	if namesRelease := f.Release.Version != "" || hasOtherTag; namesRelease {
		// A release such as 3.x counts as 3.0, and an unreadable one as 0.0.
		oldest = minorRelease{}
		_, _ = fmt.Sscanf(f.Release.Version, "%d.%d", &oldest[0], &oldest[1])
	}
	return !oldest.isBefore(defaultSince(key)) && !newest.isBefore(oldest)
}
