package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/internal/metadata"
)

// listConfigResources lists the resources that can have configs.
//
// Versions: 0-1.
// Needs: DESCRIBE_CONFIGS on CLUSTER.
// Differs from Kafka: nothing known.
func listConfigResources() forwardHooks[*kmsg.ListConfigResourcesRequest, *kmsg.ListConfigResourcesResponse] {
	return forwardHooks[*kmsg.ListConfigResourcesRequest, *kmsg.ListConfigResourcesResponse]{
		permissions: []permission{clusterPermission(acl.DescribeConfigs)},
		after: func(c *call, req *kmsg.ListConfigResourcesRequest, resp *kmsg.ListConfigResourcesResponse) {
			if c.server.isForwardedUnchecked(kmsg.ConfigResourceTypeClientMetrics) {
				return
			}
			// The broker stores client metrics subscriptions, so it adds them unless the request excludes their type.
			const kind = int8(metadata.ResourceClientMetrics)
			filtersByType := req.Version > 0 && len(req.ResourceTypes) > 0
			if resp.ErrorCode != 0 || filtersByType && !slices.Contains(req.ResourceTypes, kind) {
				return
			}
			for _, subscription := range c.server.opts.Metadata.Image().Resources(metadata.ResourceClientMetrics) {
				r := kmsg.NewListConfigResourcesResponseConfigResource()
				r.Name, r.Type = subscription.Name, kind
				resp.ConfigResources = append(resp.ConfigResources, r)
			}
		},
	}
}
