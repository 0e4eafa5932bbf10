package api

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/kafkaconfig"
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
	broker := b.allValues()
	for _, definition := range definitions {
		value, set := values[definition.Name]
		if !set {
			continue
		}
		kind, rest, _ := strings.Cut(definition.Name, ".")
		minKey, maxKey := "group."+kind+".min."+rest, "group."+kind+".max."+rest
		_, bounded := kafkaconfig.Lookup(maxKey)
		n, _ := strconv.ParseInt(value, 10, 64) // validated above
		switch {
		case bounded && (n < broker.Int(minKey) || n > broker.Int(maxKey)):
			return fmt.Sprintf("%s must be in the range %d to %d inclusive.",
				definition.Name, broker.Int(minKey), broker.Int(maxKey))
		case definition.Name == "streams.num.standby.replicas" && n > broker.Int("group.streams.max.standby.replicas"):
			return fmt.Sprintf("%s must be less than or equal to %d",
				definition.Name, broker.Int("group.streams.max.standby.replicas"))
		case definition.Name == "streams.assignor.name" &&
			!slices.Contains(kafkaconfig.SplitList(broker.Get(definition.Synonym)), value):
			return fmt.Sprintf("%s '%s' is not a registered task assignor. Registered assignors are: [%s].",
				definition.Name, value, strings.Join(kafkaconfig.SplitList(broker.Get(definition.Synonym)), ", "))
		case definition.Name == "streams.rack.aware.assignment.tags":
			tags := kafkaconfig.SplitList(value)
			if len(slices.Compact(slices.Sorted(slices.Values(tags)))) != len(tags) {
				return definition.Name + " must not contain duplicate tag keys."
			}
		}
	}
	return ""
}
