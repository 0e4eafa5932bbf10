package kafkatools

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// warnUnenforced warns of each quota in set that a brokerlab broker has stored but does not enforce.
func warnUnenforced(ctx context.Context, env cli.Env, cl *target.Cluster, set map[string]string) {
	names := slices.DeleteFunc(kafkalimits.KafkaOnlyQuotas(), func(name string) bool { return set[name] == "" })
	if len(names) == 0 || !isBrokerlab(ctx, cl) {
		return
	}
	for _, name := range names {
		fmt.Fprintf(env.Stderr, "brokerlab: warning: a brokerlab broker stores %s but does not enforce it; test it on Apache Kafka\n", name)
	}
}

// isBrokerlab tells a brokerlab broker by its own requests or, if they are disabled, by its configs. The change has been
// made by now, so an error only costs the warning.
func isBrokerlab(ctx context.Context, cl *target.Cluster) bool {
	return offersOwnRequests(ctx, cl) || !cl.Controllers && hasOwnConfigs(ctx, cl)
}

func hasOwnConfigs(ctx context.Context, cl *target.Cluster) bool {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{} // null would be all topics
	resp, err := target.Ask[*kmsg.MetadataResponse](ctx, cl, req)
	if err != nil || len(resp.Brokers) == 0 {
		return false
	}
	var configs kafkalimits.Configs
	err = cl.Call(ctx, func(ctx context.Context) (err error) {
		configs, err = kafkalimits.ReadConfigs(ctx, cl.Kgo, resp.Brokers[0].NodeID)
		return err
	})
	return err == nil && configs.Brokerlab()
}

func offersOwnRequests(ctx context.Context, cl *target.Cluster) bool {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = target.SoftwareName, target.SoftwareVersion
	resp, err := target.Ask[*kmsg.ApiVersionsResponse](ctx, cl, req)
	return err == nil && slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == protocol.DefaultDescribeLimitsKey
	})
}
