package kafkatools

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/software"
	"github.com/brokerlab/brokerlab/internal/kafka/identity"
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

// isBrokerlab asks the cluster for its ApiVersions. The change has been made by now, so an error only costs the warning.
func isBrokerlab(ctx context.Context, cl *target.Cluster) bool {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = software.Name, software.Version
	resp, err := target.Ask[*kmsg.ApiVersionsResponse](ctx, cl, req)
	return err == nil && identity.IsBrokerlab(resp)
}
