package engine

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/kafkaconfig"
)

// The brokers in front of a [Host] keep dynamic configs in their metadata log, which the host does not read. So each broker sends it
// the cluster-wide defaults at its start and after every change, as an AlterConfigs request for the default broker resource. The host
// saves them, because it applies retention before any broker has connected.

const clusterConfigsFile = "engine.cluster_configs.json"

// Uses reports whether the engine acts on a broker config, or topics or groups inherit from it.
func Uses(name string) bool {
	inherits := func(r kafkaconfig.ResourceConfig) bool { return r.Synonym == name }
	return brokerConfigRules()[name] != nil || slices.ContainsFunc(kafkaconfig.Topic(), inherits) || slices.ContainsFunc(kafkaconfig.Group(), inherits)
}

// sendClusterConfigs gives a remote brokerlab engine the cluster-wide defaults that it uses. The caller holds e.configs.changing.
func (e *Engine) sendClusterConfigs(ctx context.Context, all map[string]string) error {
	values := maps.Clone(all)
	maps.DeleteFunc(values, func(name, _ string) bool { return !Uses(name) })
	if e.Kafka() || e.configs.sent != nil && maps.Equal(*e.configs.sent, values) {
		return nil
	}
	e.configs.sent = nil
	if err := alteredBroker(e.Request(ctx, alterBroker(values))); err != nil {
		return fmt.Errorf("send the cluster-wide configs to the engine: %w", err)
	}
	e.configs.sent = &values
	return nil
}

// takeClusterConfigs serves the request of [Engine.sendClusterConfigs]. It returns nil for any other AlterConfigs request.
func (e *Engine) takeClusterConfigs(req *kmsg.AlterConfigsRequest) kmsg.Response {
	if len(e.hosted) == 0 || req.ValidateOnly || len(req.Resources) != 1 ||
		req.Resources[0].ResourceType != kmsg.ConfigResourceTypeBroker || req.Resources[0].ResourceName != "" {
		return nil
	}
	values := map[string]string{}
	for _, c := range req.Resources[0].Configs {
		if c.Value != nil && Uses(c.Name) {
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
