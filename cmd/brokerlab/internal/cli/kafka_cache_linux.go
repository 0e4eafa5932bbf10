package cli

import (
	"context"

	"github.com/brokerlab/brokerlab/internal/lab/kafkacache"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// PrepareKafkaCaches is [kafkacache.Prepare] with its progress.
func PrepareKafkaCaches(ctx context.Context, env Env, nodes []*topology.Node) {
	p := NewProgress(env.Stderr)
	defer p.Stop()
	kafkacache.Prepare(ctx, nodes, p.Set)
}
