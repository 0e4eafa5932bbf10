package engine

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/internal/kafkaconfig"
)

// defaultSegmentBytes is kfake's default of segment.bytes, which is smaller than Kafka's.
const defaultSegmentBytes = "104857600"

type resourceKey struct {
	kind kmsg.ConfigResourceType
	name string
}

// planDescribeConfigs describes topics and groups as Kafka does. Only the values set on the resource itself are taken
// from kfake, which reports inherited values under the broker's config names or not at all. A large request that
// repeats resources is rejected, because the response is much larger than the request. Package api describes broker
// configs.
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
	return requestPlan{req: &out, correct: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.DescribeConfigsResponse)
		r.Version = req.Version
		for i := range min(len(r.Resources), len(req.Resources)) {
			e.describeResource(&r.Resources[i], req, req.Resources[i].ConfigNames)
		}
		return r, nil
	}}, nil
}

// describeResource completes kfake's description of one resource. Unless names is empty, only those configs are
// described.
func (e *Engine) describeResource(
	r *kmsg.DescribeConfigsResponseResource, req *kmsg.DescribeConfigsRequest, names []string,
) {
	var (
		rows      []kafkaconfig.ResourceConfig
		ownSource kmsg.ConfigSource
	)
	switch topic := r.ResourceType == kmsg.ConfigResourceTypeTopic; {
	case r.ErrorCode != 0:
		if message := kafkaconfig.CheckTopicName(r.ResourceName); topic && message != "" {
			r.ErrorCode, r.ErrorMessage = kerr.InvalidTopicException.Code, &message
		}
		return
	case topic:
		rows, ownSource = kafkaconfig.Topic(), kmsg.ConfigSourceDynamicTopicConfig
	case r.ResourceType == kmsg.ConfigResourceTypeGroupConfig:
		rows, ownSource = kafkaconfig.Group(), kmsg.ConfigSourceGroupConfig
		e.groupConfigs.describe(r)
	default:
		return
	}
	values := map[string]*string{}
	for _, c := range r.Configs {
		if c.Source == ownSource {
			values[c.Name] = c.Value
		}
	}
	levels := e.configs.get()
	r.Configs = nil
	for _, row := range rows {
		if len(names) > 0 && !slices.Contains(names, row.Name) {
			continue
		}
		c := describeInherited(levels, row)
		if value := values[row.Name]; value != nil {
			c.Value, c.Source = new(row.Canonical(*value)), ownSource
			c.ConfigSynonyms = slices.Insert(c.ConfigSynonyms, 0, dynamicconfig.Synonym{
				Name: row.Name, Value: c.Value, Source: ownSource,
			})
		}
		c.IsDefault = c.Source == kmsg.ConfigSourceDefaultConfig
		if !req.IncludeSynonyms {
			c.ConfigSynonyms = nil
		}
		if req.IncludeDocumentation && row.Doc != "" {
			c.Documentation = &row.Doc
		}
		r.Configs = append(r.Configs, c)
	}
}

// describeInherited describes a config that the resource does not set. As in Kafka, a value inherited in hours or
// minutes has no synonyms and the source DEFAULT_CONFIG.
func describeInherited(
	levels dynamicconfig.Levels, row kafkaconfig.ResourceConfig,
) kmsg.DescribeConfigsResponseResourceConfig {
	c := kmsg.NewDescribeConfigsResponseResourceConfig()
	c.Name, c.ConfigType, c.Source = row.Name, dynamicconfig.ConfigType(row.Type), kmsg.ConfigSourceDefaultConfig
	c.Value, _ = inheritedValue(levels, row)
	if row.Synonym == "" {
		return c
	}
	if c.Value != nil {
		c.Value = new(row.Canonical(*c.Value))
		// Kafka reports any negative retention as -1
		if row.Name == "retention.ms" && strings.HasPrefix(*c.Value, "-") {
			c.Value = new("-1")
		}
	}
	c.ConfigSynonyms = levels.Synonyms(row.Synonym, false)
	if _, known := kafkaconfig.Lookup(row.Synonym); !known {
		c.ConfigSynonyms = append(c.ConfigSynonyms, dynamicconfig.Synonym{
			Name: row.Synonym, Value: row.Default, Source: kmsg.ConfigSourceDefaultConfig,
		})
	}
	if n := len(c.ConfigSynonyms); n > 0 {
		c.Source = c.ConfigSynonyms[0].Source
		if row.Name == "segment.bytes" {
			c.ConfigSynonyms[n-1].Value = new(defaultSegmentBytes)
		}
	}
	return c
}

// inheritedValue returns the value of a config that the resource does not set, and the level that it comes from.
func inheritedValue(levels dynamicconfig.Levels, row kafkaconfig.ResourceConfig) (*string, kmsg.ConfigSource) {
	value, source, set := levels.Inherited(row.Synonym)
	switch {
	case set:
		return &value, source
	case row.Name == "segment.bytes":
		return new(defaultSegmentBytes), source
	default:
		return row.Default, source
	}
}

// newTopicConfigs returns all configs of a new topic for the CreateTopics response. given holds the configs that the
// request set. As in Kafka, their values are not normalized.
func (e *Engine) newTopicConfigs(given []kmsg.CreateTopicsResponseTopicConfig) []kmsg.CreateTopicsResponseTopicConfig {
	levels, rows := e.configs.get(), kafkaconfig.Topic()
	out := make([]kmsg.CreateTopicsResponseTopicConfig, 0, len(rows))
	for _, row := range rows {
		value, source := inheritedValue(levels, row)
		for _, g := range given {
			if g.Name == row.Name && g.Value != nil {
				value, source = g.Value, kmsg.ConfigSourceDynamicTopicConfig
			}
		}
		c := kmsg.NewCreateTopicsResponseTopicConfig()
		c.Name, c.Value, c.Source = row.Name, value, int8(source)
		out = append(out, c)
	}
	return out
}
