package api

import (
	"maps"
	"slices"

	"github.com/brokerlab/brokerlab/broker/internal/metadata"
	"github.com/brokerlab/brokerlab/internal/kafka/feature"
)

// Names of the feature for eligible leader replicas (KIP-966), and of the config that can be set only cluster-wide
// while that feature is enabled.
const (
	eligibleLeaderReplicas = "eligible.leader.replicas.version"
	minInsyncReplicas      = "min.insync.replicas"
)

// supportedFeatures returns the features of this broker with their supported levels. Options.SupportedLevel caps
// metadata.version.
func (s *Server) supportedFeatures() []feature.Feature {
	features := feature.Supported()
	for i := range features {
		if features[i].Name == feature.MetadataVersion && s.opts.SupportedLevel != 0 {
			features[i].Max = min(features[i].Max, s.opts.SupportedLevel)
		}
	}
	return features
}

// Bootstrap returns the initial metadata records of a new cluster, as Kafka's format tool writes them. They set
// metadata.version to level and the other features to their defaults. If that enables eligible leader replicas, they
// also set the cluster-wide min.insync.replicas to minISR.
func Bootstrap(level int16, minISR string) []metadata.Record {
	records := []metadata.Record{metadata.SetFeature{Name: feature.MetadataVersion, Level: level}}
	defaults := feature.Defaults(level)
	for _, name := range slices.Sorted(maps.Keys(defaults)) {
		records = append(records, metadata.SetFeature{Name: name, Level: defaults[name]})
	}
	if defaults[eligibleLeaderReplicas] > 0 {
		records = append(records, metadata.SetConfig{
			Resource: metadata.Resource{Type: metadata.ResourceBroker}, Name: minInsyncReplicas, Value: &minISR,
		})
	}
	return records
}
