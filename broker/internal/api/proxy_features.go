package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/kafka/feature"
)

// isKafkaFeature reports whether this broker is a proxy that leaves the named feature to Kafka. A proxy has only its
// own metadata.version.
func (s *Server) isKafkaFeature(name string) bool {
	return s.opts.Engine.IsKafka() && name != feature.MetadataVersion
}

// addKafkaFeatures adds the features that a proxy leaves to Kafka to resp, with Kafka's levels. Clients act on them:
// transaction.version, for example, selects the protocol that a producer uses with Kafka's coordinator.
func (s *Server) addKafkaFeatures(resp *kmsg.ApiVersionsResponse) {
	kafka := s.opts.Engine.RemoteAPIVersions()
	for _, f := range kafka.SupportedFeatures {
		if s.isKafkaFeature(f.Name) {
			resp.SupportedFeatures = append(resp.SupportedFeatures, f)
		}
	}
	for _, f := range kafka.FinalizedFeatures {
		if s.isKafkaFeature(f.Name) {
			resp.FinalizedFeatures = append(resp.FinalizedFeatures, f)
		}
	}
	// Clients keep the levels with the highest epoch, so it must rise with a change on either side.
	resp.FinalizedFeaturesEpoch += max(kafka.FinalizedFeaturesEpoch, 0)
}
