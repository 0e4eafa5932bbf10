package api

import (
	"maps"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
)

// In proxy mode, a broker resource is the proxy broker, and never reaches Kafka. The proxy therefore neither accepts
// nor describes a broker config that only Kafka can apply. Its metadata log may still hold some from earlier releases.

// isLeftToKafka reports whether this broker is a proxy that does not apply the named broker config.
func (s *Server) isLeftToKafka(name string) bool {
	return s.opts.Engine.IsKafka() && !s.opts.Properties.AppliedByProxy(name)
}

// isForwardedUnchecked reports whether this broker is a proxy that leaves all configs of a resource type to Kafka,
// including their validation. Topics are not such a type, because some are hidden.
func (s *Server) isForwardedUnchecked(kind kmsg.ConfigResourceType) bool {
	isKafkaResource := kind == kmsg.ConfigResourceTypeGroupConfig || kind == kmsg.ConfigResourceTypeClientMetrics
	return isKafkaResource && s.opts.Engine.IsKafka()
}

// ownValues returns the configs that are set and are not left to Kafka.
func (s *Server) ownValues(configs *brokerConfigs) dynamicconfig.Values {
	values := configs.allValues()
	maps.DeleteFunc(values, func(name, _ string) bool { return s.isLeftToKafka(name) })
	return values
}

// validateForProxy refuses a change to a config that is left to Kafka, except the deletion of a value that the proxy
// has stored. Any other deletion is meant for Kafka's value, such as a replication throttle, which would stay in force.
func (s *Server) validateForProxy(r *resourceChange, current *brokerConfigs) error {
	stored := current.perBroker
	if r.name == "" {
		stored = current.clusterWide
	}
	var refused []string
	for _, config := range r.configs {
		_, isStored := stored[config.name]
		deletesStored := isStored && config.op == kmsg.IncrementalAlterConfigOpDelete
		if s.isLeftToKafka(config.name) && !deletesStored {
			refused = append(refused, config.name)
		}
	}
	if len(refused) == 0 {
		return nil
	}
	return &configError{
		kerr.InvalidConfig,
		"A brokerlab proxy cannot alter Kafka's broker configs. Set or delete these directly on Kafka: " +
			strings.Join(refused, ", "),
	}
}
