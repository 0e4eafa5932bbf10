package api

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// validateGroupConfigs returns Kafka's error message if a group config violates the bounds in the broker's configs, and
// "" otherwise. It also returns "" if any name is unknown or any value is malformed, because the engine's error for
// those takes precedence.
func (b *brokerConfigs) validateGroupConfigs(configs []configChange) string {
	definitions := kafkaconfig.Group()
	values := map[string]string{}
	for _, c := range configs {
		index := slices.IndexFunc(definitions, func(r kafkaconfig.ResourceConfig) bool { return r.Name == c.name })
		if c.op != kmsg.IncrementalAlterConfigOpSet || c.value == nil {
			continue
		}
		if index < 0 || definitions[index].Check(*c.value) != nil {
			return ""
		}
		values[c.name] = strings.TrimSpace(*c.value)
	}
	brokerValues := b.allValues()
	for _, definition := range definitions {
		value, set := values[definition.Name]
		if !set {
			continue
		}
		// The bounds of consumer.session.timeout.ms, for example, are group.consumer.min.session.timeout.ms and
		// group.consumer.max.session.timeout.ms.
		groupType, setting, _ := strings.Cut(definition.Name, ".")
		minKey, maxKey := "group."+groupType+".min."+setting, "group."+groupType+".max."+setting
		_, bounded := kafkaconfig.Lookup(maxKey)
		// The first loop has checked numeric values. The number is not used for other types.
		number, _ := strconv.ParseInt(value, 10, 64)
		switch {
		case bounded && (number < brokerValues.Int(minKey) || number > brokerValues.Int(maxKey)):
			return fmt.Sprintf("%s must be in the range %d to %d inclusive.",
				definition.Name, brokerValues.Int(minKey), brokerValues.Int(maxKey))
		case definition.Name == "streams.num.standby.replicas" &&
			number > brokerValues.Int("group.streams.max.standby.replicas"):
			return fmt.Sprintf("%s must be less than or equal to %d",
				definition.Name, brokerValues.Int("group.streams.max.standby.replicas"))
		case definition.Name == "streams.assignor.name" &&
			!slices.Contains(kafkaconfig.SplitList(brokerValues.Get(definition.Synonym)), value):
			return fmt.Sprintf("%s '%s' is not a registered task assignor. Registered assignors are: [%s].",
				definition.Name, value, strings.Join(kafkaconfig.SplitList(brokerValues.Get(definition.Synonym)), ", "))
		case definition.Name == "streams.rack.aware.assignment.tags":
			tags := kafkaconfig.SplitList(value)
			sortedTags := slices.Sorted(slices.Values(tags))
			if distinctTags := slices.Compact(sortedTags); len(distinctTags) != len(tags) {
				return definition.Name + " must not contain duplicate tag keys."
			}
		}
	}
	return ""
}
