package engine

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// defaultSegmentBytes is kfake's default of segment.bytes, which is smaller than Kafka's.
const defaultSegmentBytes = "104857600"

type resourceKey struct {
	kind kmsg.ConfigResourceType
	name string
}

// planDescribeConfigs describes topics and groups as Kafka does. Only the values set on the resource itself are taken
// from kfake, which reports inherited values under the broker's config names or not at all. A request with more than
// 1000 resources is rejected if it repeats any, because a small request could otherwise cause a huge response. Broker
// resources are described by package api.
func planDescribeConfigs(e *Engine, req *kmsg.DescribeConfigsRequest) (requestPlan, error) {
	const maxWithDuplicates = 1000
	distinct := link.Distinct(req.Resources, func(r *kmsg.DescribeConfigsRequestResource) resourceKey {
		return resourceKey{r.ResourceType, r.ResourceName}
	})
	if len(req.Resources) > maxWithDuplicates && len(distinct) < len(req.Resources) {
		return requestPlan{}, refuse(req, kerr.InvalidRequest, "duplicate resources")
	}
	out := *req
	out.Version = max(req.Version, 1) // the first version with config sources
	out.Resources = slices.Clone(req.Resources)
	for i := range out.Resources {
		// an empty list means all configs to Kafka, but none to kfake
		if r := &out.Resources[i]; len(r.ConfigNames) == 0 {
			r.ConfigNames = nil
		}
	}
	return requestPlan{req: &out, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.DescribeConfigsResponse)
		r.Version = req.Version
		for i := range min(len(r.Resources), len(req.Resources)) {
			e.describeResource(&r.Resources[i], req, req.Resources[i].ConfigNames)
		}
		return r, nil
	}}, nil
}

// describeResource replaces kfake's description of a topic or group with Kafka's: every config of the resource type,
// with its own or inherited value. Unless configNames is empty, only those configs are described. For a result with an
// error, it only corrects the error of an illegal topic name.
func (e *Engine) describeResource(
	result *kmsg.DescribeConfigsResponseResource, req *kmsg.DescribeConfigsRequest, configNames []string,
) {
	var (
		definitions    []kafkaconfig.ResourceConfig
		resourceSource kmsg.ConfigSource
	)
	isTopic := result.ResourceType == kmsg.ConfigResourceTypeTopic
	switch {
	case result.ErrorCode != 0:
		if message := kafkaconfig.CheckTopicName(result.ResourceName); isTopic && message != "" {
			result.ErrorCode, result.ErrorMessage = kerr.InvalidTopicException.Code, &message
		}
		return
	case isTopic:
		definitions, resourceSource = kafkaconfig.Topic(), kmsg.ConfigSourceDynamicTopicConfig
	case result.ResourceType == kmsg.ConfigResourceTypeGroupConfig:
		definitions, resourceSource = kafkaconfig.Group(), kmsg.ConfigSourceGroupConfig
		e.groupConfigs.addToDescription(result)
	default:
		return
	}
	resourceValues := map[string]*string{}
	for _, c := range result.Configs {
		if c.Source == resourceSource {
			resourceValues[c.Name] = c.Value
		}
	}
	levels := e.configs.get()
	result.Configs = nil
	for _, definition := range definitions {
		if len(configNames) > 0 && !slices.Contains(configNames, definition.Name) {
			continue
		}
		c := describeInherited(levels, definition)
		if value := resourceValues[definition.Name]; value != nil {
			c.Value, c.Source = new(definition.Canonical(*value)), resourceSource
			c.ConfigSynonyms = slices.Insert(c.ConfigSynonyms, 0, dynamicconfig.Synonym{
				Name: definition.Name, Value: c.Value, Source: resourceSource,
			})
		}
		c.IsDefault = c.Source == kmsg.ConfigSourceDefaultConfig
		if !req.IncludeSynonyms {
			c.ConfigSynonyms = nil
		}
		if req.IncludeDocumentation && definition.Doc != "" {
			c.Documentation = &definition.Doc
		}
		result.Configs = append(result.Configs, c)
	}
}

// describeInherited describes a config that the resource does not set, with the value from the broker's configs or the
// default. As in Kafka, a value that comes from a broker config in hours or minutes, such as log.retention.hours, has
// no synonyms and the source DEFAULT_CONFIG.
func describeInherited(
	levels dynamicconfig.Levels, definition kafkaconfig.ResourceConfig,
) kmsg.DescribeConfigsResponseResourceConfig {
	described := kmsg.NewDescribeConfigsResponseResourceConfig()
	described.Name = definition.Name
	described.ConfigType = dynamicconfig.ConfigType(definition.Type)
	described.Source = kmsg.ConfigSourceDefaultConfig
	described.Value, _ = inheritedValue(levels, definition)
	if definition.Synonym == "" {
		return described
	}
	if described.Value != nil {
		described.Value = new(definition.Canonical(*described.Value))
		// Kafka reports any negative retention as -1
		if definition.Name == "retention.ms" && strings.HasPrefix(*described.Value, "-") {
			described.Value = new("-1")
		}
	}
	described.ConfigSynonyms = levels.Synonyms(definition.Synonym, false)
	// The list of synonyms must end with the default. Add that entry here if Kafka's table of broker configs does not
	// have the synonym, because the list then lacks it.
	if _, known := kafkaconfig.Lookup(definition.Synonym); !known {
		described.ConfigSynonyms = append(described.ConfigSynonyms, dynamicconfig.Synonym{
			Name: definition.Synonym, Value: definition.Default, Source: kmsg.ConfigSourceDefaultConfig,
		})
	}
	if n := len(described.ConfigSynonyms); n > 0 {
		described.Source = described.ConfigSynonyms[0].Source
		if definition.Name == "segment.bytes" {
			// Report kfake's default, which is smaller than Kafka's.
			described.ConfigSynonyms[n-1].Value = new(defaultSegmentBytes)
		}
	}
	return described
}

// inheritedValue returns the value of a config that the resource does not set, and the level that it comes from.
func inheritedValue(levels dynamicconfig.Levels, definition kafkaconfig.ResourceConfig) (*string, kmsg.ConfigSource) {
	value, source, isSet := levels.Inherited(definition.Synonym)
	switch {
	case isSet:
		return &value, source
	case definition.Name == "segment.bytes":
		return new(defaultSegmentBytes), source
	default:
		return definition.Default, source
	}
}

// newTopicConfigs returns all configs of a new topic for the CreateTopics response. requested holds the configs that
// the request set. As in Kafka, their values are returned as they were sent, without normalization.
func (e *Engine) newTopicConfigs(
	requested []kmsg.CreateTopicsResponseTopicConfig,
) []kmsg.CreateTopicsResponseTopicConfig {
	levels := e.configs.get()
	definitions := kafkaconfig.Topic()
	out := make([]kmsg.CreateTopicsResponseTopicConfig, 0, len(definitions))
	for _, definition := range definitions {
		value, source := inheritedValue(levels, definition)
		for _, requestedConfig := range requested {
			if requestedConfig.Name == definition.Name && requestedConfig.Value != nil {
				value, source = requestedConfig.Value, kmsg.ConfigSourceDynamicTopicConfig
			}
		}
		c := kmsg.NewCreateTopicsResponseTopicConfig()
		c.Name, c.Value, c.Source = definition.Name, value, int8(source)
		out = append(out, c)
	}
	return out
}
