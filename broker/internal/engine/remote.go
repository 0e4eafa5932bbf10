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

// Idle connections to an upstream cluster are limited in number and age, so that a broker whose clients are idle keeps
// no pooled connections open.
const (
	maxIdleUpstreamConns = 128
	upstreamIdleTimeout  = 30 * time.Second
)

// openRemote opens an engine whose backend is an upstream cluster. It waits until the cluster is reachable or ctx ends.
func openRemote(ctx context.Context, o *Options) (*Engine, error) {
	if len(o.Remote.Seeds) == 0 {
		return nil, errors.New("a remote engine needs an address")
	}
	e := &Engine{nodeID: o.NodeID, panics: o.Panics, rules: remoteRules()}
	e.topics.hidden = o.Remote.Hidden
	e.versions.Store(new(map[int16]VersionRange{}))
	cluster := upstream.Start(ctx, o.NodeID, o.Remote, o.Log, o.Panics, upstream.Observer{
		Versions: func(versions *kmsg.ApiVersionsResponse) { e.updateVersions(versions, o.Remote.OnVersionsChanged) },
		Topics:   e.topics.replaceAll,
	})
	e.backend, e.remote = cluster, cluster
	e.pool.open = cluster.Open
	e.pool.linger = lingerTime
	e.pool.maxIdle = maxIdleUpstreamConns
	e.pool.idleTimeout = upstreamIdleTimeout
	if err := cluster.Await(ctx); err != nil {
		return nil, errors.Join(err, e.Close())
	}
	e.opened = true
	return e, nil
}

// updateVersions records the API versions that the engine can serve, given the upstream cluster's ApiVersions response.
// If they differ from the versions recorded before, it calls onChange on a new goroutine, unless onChange is nil or
// this is the first call.
func (e *Engine) updateVersions(versions *kmsg.ApiVersionsResponse, onChange func()) {
	e.remoteVersions.Store(versions)
	current := e.supportedVersions(versions)
	previous := *e.versions.Swap(&current)
	if onChange != nil && len(previous) > 0 && !maps.Equal(previous, current) {
		go onChange()
	}
}

// RemoteAPIVersions returns the upstream node's latest ApiVersions response, or nil for an embedded engine. The caller
// must not modify it.
func (e *Engine) RemoteAPIVersions() *kmsg.ApiVersionsResponse { return e.remoteVersions.Load() }

// IsRemote reports whether the backend is an upstream cluster. Responses then name all of its nodes, not only NodeID.
func (e *Engine) IsRemote() bool { return e.remote != nil }

// IsKafka reports whether the backend is an upstream Apache Kafka cluster, rather than kfake or a brokerlab engine.
func (e *Engine) IsKafka() bool { return e.remote != nil && e.remote.IsKafka() }

// ClusterID returns the ID of the upstream cluster, and "" for an embedded engine.
func (e *Engine) ClusterID() string {
	if e.remote == nil {
		return ""
	}
	return e.remote.ClusterID()
}

// Nodes returns the last known IDs of the backend's nodes.
func (e *Engine) Nodes() []int32 {
	if e.remote == nil {
		return slices.Clone(e.nodes)
	}
	return e.remote.NodeIDs()
}

// LiveKafkaNodes returns the sorted IDs of the nodes in Apache Kafka's latest Metadata response, or nil for another
// backend. The caller must not modify them.
func (e *Engine) LiveKafkaNodes() []int32 {
	if !e.IsKafka() {
		return nil
	}
	return e.remote.LiveNodes()
}

// Available returns an error with the reason while the upstream node is unreachable, and otherwise nil.
func (e *Engine) Available() error {
	if e.remote == nil {
		return nil
	}
	return e.remote.Available()
}

// CachedMetadata responds to a Metadata request from the last known topics while the upstream node is unreachable, as a
// partitioned Kafka broker does. An unknown topic gets LEADER_NOT_AVAILABLE, so that clients retry.
func (e *Engine) CachedMetadata(req *kmsg.MetadataRequest) (*kmsg.MetadataResponse, error) {
	plan, err := e.planRequest(req)
	if err != nil {
		return nil, err
	}
	resp, err := plan.rewriteResponse(e.remote.CachedMetadata(req))
	if err != nil {
		return nil, err
	}
	r, _ := resp.(*kmsg.MetadataResponse)
	return r, nil
}

// CachedCoordinator returns the node that coordinates a key according to the last known metadata, or -1 if there is
// none. It is for use while the upstream node is unreachable.
func (e *Engine) CachedCoordinator(coordinatorType int8, key string) int32 {
	return e.remote.CachedCoordinator(coordinatorType, key)
}

// WhenAvailable calls callback once on a new goroutine: when the upstream node is reachable, when the engine is closed,
// or after timeout. The backend must be an upstream cluster.
func (e *Engine) WhenAvailable(timeout time.Duration, callback func()) {
	e.remote.WhenAvailable(timeout, callback)
}
