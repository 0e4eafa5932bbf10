package engine

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/upstream"
)

// Idle connections to an upstream cluster are limited in number and age, so that idle clients cost it none.
const (
	maxIdleRemote = 128
	idleLife      = 30 * time.Second
)

// openRemote waits until the upstream cluster was reached, or ctx ends.
func openRemote(ctx context.Context, o *Options) (*Engine, error) {
	if len(o.Remote.Seeds) == 0 {
		return nil, errors.New("a remote engine needs an address")
	}
	e := &Engine{nodeID: o.NodeID, panics: o.Panics, rules: remoteRules()}
	e.topics.hidden = o.Remote.Hidden
	e.versions.Store(new(map[int16]VersionRange{}))
	p := upstream.Start(ctx, o.NodeID, o.Remote, o.Log, o.Panics, upstream.Observer{
		Versions: func(has *kmsg.ApiVersionsResponse) { e.offered(has, o.Remote.Changed) },
		Topics:   e.topics.follow,
	})
	e.plane, e.remote = p, p
	e.leases.open, e.leases.linger, e.leases.maxIdle, e.leases.life = p.Open, linger, maxIdleRemote, idleLife
	if err := p.Await(ctx); err != nil {
		return nil, errors.Join(err, e.Close())
	}
	e.recovered = true
	return e, nil
}

// offered records the API versions that the upstream cluster has now.
func (e *Engine) offered(has *kmsg.ApiVersionsResponse, changed func()) {
	now := e.offer(has)
	before := *e.versions.Swap(&now)
	if changed != nil && len(before) > 0 && !maps.Equal(before, now) {
		go changed()
	}
}

// Remote reports whether the data plane is in another process. Responses then name its nodes, not only NodeID.
func (e *Engine) Remote() bool { return e.remote != nil }

// Kafka reports whether the data plane is Apache Kafka, whose responses are not corrected.
func (e *Engine) Kafka() bool { return e.remote != nil && e.remote.IsKafka() }

// ClusterID returns the ID of the upstream cluster, and "" for an embedded engine.
func (e *Engine) ClusterID() string {
	if e.remote == nil {
		return ""
	}
	return e.remote.ClusterID()
}

// Nodes returns the IDs of the data plane's nodes as they were last seen.
func (e *Engine) Nodes() []int32 {
	if e.remote == nil {
		return slices.Clone(e.nodes)
	}
	return e.remote.NodeIDs()
}

// Available returns nil if requests can be made now, and otherwise the reason.
func (e *Engine) Available() error {
	if e.remote == nil {
		return nil
	}
	return e.remote.Available()
}

// Recall responds to Metadata while the upstream node is unreachable, from the last known topics, as a partitioned Kafka broker
// does. An unknown topic has no leader, so that clients retry.
func (e *Engine) Recall(req *kmsg.MetadataRequest) (*kmsg.MetadataResponse, error) {
	pass, err := e.admit(req)
	if err != nil {
		return nil, err
	}
	resp, err := pass.finish(e.remote.CachedMetadata(req))
	if err != nil {
		return nil, err
	}
	r, _ := resp.(*kmsg.MetadataResponse)
	return r, nil
}

// CachedCoordinator returns the last known coordinator of a key while the upstream node is unreachable, or -1.
func (e *Engine) RecallCoordinator(kind int8, key string) int32 {
	return e.remote.CachedCoordinator(kind, key)
}

// WhenAvailable calls then on its own goroutine when the upstream node is reachable, or after most.
func (e *Engine) WhenBack(most time.Duration, then func()) { e.remote.WhenAvailable(most, then) }
