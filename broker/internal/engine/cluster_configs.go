package engine

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// The brokers in front of a [Host] keep dynamic configs in their metadata log, which the host does not read. So each
// broker sends the cluster-wide defaults to the host, at startup and after every change, as an AlterConfigs request for
// the default broker resource. The host saves the defaults, because it applies retention before any broker has
// connected.

const clusterConfigsFile = "engine.cluster_configs.json"

// UsesConfig reports whether a broker config matters to the engine: either the engine acts on the config, or the config
// provides the default of a topic or group config.
func UsesConfig(name string) bool {
	inherits := func(r kafkaconfig.ResourceConfig) bool { return r.Synonym == name }
	return brokerConfigValidators()[name] != nil || slices.ContainsFunc(kafkaconfig.Topic(), inherits) ||
		slices.ContainsFunc(kafkaconfig.Group(), inherits)
}

// sendClusterConfigs sends a remote brokerlab engine the cluster-wide defaults that pass [UsesConfig]. It does nothing
// if the engine has acknowledged the same values before, or if the upstream cluster is Apache Kafka. The caller must
// hold e.configs.changeMu.
func (e *Engine) sendClusterConfigs(ctx context.Context, clusterWide map[string]string) error {
	used := maps.Clone(clusterWide)
	maps.DeleteFunc(used, func(name, _ string) bool { return !UsesConfig(name) })
	alreadySent := e.configs.confirmed != nil && maps.Equal(*e.configs.confirmed, used)
	if e.IsKafka() || alreadySent {
		return nil
	}
	e.configs.confirmed = nil // a request that fails may still have been applied
	req := newAlterBrokerConfigsRequest(used)
	if err := alterConfigsError(e.Request(ctx, req)); err != nil {
		return fmt.Errorf("send the cluster-wide configs to the engine: %w", err)
	}
	e.configs.confirmed = &used
	return nil
}

// handleClusterConfigs applies the cluster-wide defaults that [Engine.sendClusterConfigs] sent to a [Host], and returns
// the response. It returns nil for any other AlterConfigs request, and on an engine that is not a Host's.
func (e *Engine) handleClusterConfigs(req *kmsg.AlterConfigsRequest) kmsg.Response {
	isHost := len(e.nodePools) > 0
	altersBrokerDefaults := len(req.Resources) == 1 &&
		req.Resources[0].ResourceType == kmsg.ConfigResourceTypeBroker && req.Resources[0].ResourceName == ""
	if !isHost || req.ValidateOnly || !altersBrokerDefaults {
		return nil
	}
	values := map[string]string{}
	for _, c := range req.Resources[0].Configs {
		if c.Value != nil && UsesConfig(c.Name) {
			values[c.Name] = *c.Value
		}
	}
	result := kmsg.NewAlterConfigsResponseResource()
	result.ResourceType = kmsg.ConfigResourceTypeBroker
	if err := e.SetDynamicConfigs(context.Background(), DynamicConfigs{ClusterWide: values}); err != nil {
		result.ErrorCode, result.ErrorMessage = kerr.InvalidConfig.Code, new(err.Error())
	}
	resp, _ := req.ResponseKind().(*kmsg.AlterConfigsResponse)
	resp.Resources = append(resp.Resources, result)
	return resp
}
