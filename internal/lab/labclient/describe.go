package labclient

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

// hiddenValue stands for the value of a sensitive config, which a broker does not return.
const hiddenValue = "[hidden]"

// DynamicConfigs returns the dynamic configs that are in effect on a broker: its own, and the cluster's defaults.
func DynamicConfigs(ctx context.Context, to kmsg.Requestor, node *topology.Node) (map[string]string, error) {
	configs, err := describeConfigs(ctx, to, node)
	dynamic := map[string]string{}
	for _, c := range configs {
		if c.Source != kmsg.ConfigSourceDynamicBrokerConfig && c.Source != kmsg.ConfigSourceDynamicDefaultBrokerConfig {
			continue
		}
		dynamic[c.Name] = hiddenValue
		if c.Value != nil {
			dynamic[c.Name] = *c.Value
		}
	}
	return dynamic, err
}

func describeConfigs(ctx context.Context, to kmsg.Requestor, node *topology.Node) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: node.Config["node.id"]}}
	resp, err := req.RequestWith(ctx, to)
	if err != nil {
		return nil, err
	}
	if len(resp.Resources) != 1 {
		return nil, errResults
	}
	return resp.Resources[0].Configs, refusal(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage).Err()
}

// Quotas returns the quotas of all entities, each as the change that would set them.
func Quotas(ctx context.Context, to kmsg.Requestor) ([]topology.Quota, error) {
	resp, err := kmsg.NewPtrDescribeClientQuotasRequest().RequestWith(ctx, to)
	if err != nil {
		return nil, err
	}
	var all []topology.Quota
	for _, entry := range resp.Entries {
		q := topology.Quota{Entity: map[string]string{}, Set: map[string]float64{}}
		for _, part := range entry.Entity {
			q.Entity[part.Type] = topology.DefaultEntity
			if part.Name != nil {
				q.Entity[part.Type] = *part.Name
			}
		}
		for _, v := range entry.Values {
			q.Set[v.Key] = v.Value
		}
		all = append(all, q)
	}
	return all, refusal(resp.ErrorCode, resp.ErrorMessage).Err()
}
