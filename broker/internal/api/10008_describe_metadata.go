package api

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/kafka/feature"
)

// describeClusterMetadata returns this broker's metadata status and the brokers it knows.
//
// Versions: 0.
// Needs: DESCRIBE on CLUSTER.
// Errors: CLUSTER_AUTHORIZATION_FAILED.
// Differs from Kafka: Kafka has no such API.
func describeClusterMetadata(
	_ context.Context, c *call, req *protocol.DescribeMetadataRequest,
) (*protocol.DescribeMetadataResponse, error) {
	opts := &c.server.opts
	image, status := opts.Metadata.Image(), opts.Metadata.Status()
	resp := protocol.NewPtrDescribeMetadataResponse()
	resp.NodeID, resp.ClusterID, resp.Time = opts.NodeID, opts.ClusterID, time.Now().UnixMilli()
	resp.Offset, resp.End = image.Offset(), max(status.End, image.Offset())
	resp.Connected, resp.Fenced = status.Connected, status.Fenced
	if !status.LastContact.IsZero() {
		resp.Since = status.LastContact.UnixMilli()
	}
	resp.Level = image.Feature(feature.MetadataVersion)
	if req.WithHash {
		resp.Hash = new(image.Hash())
	}
	registered := c.registeredBrokers(image)
	resp.Shared = len(registered) > 0
	for i := range registered {
		b := &registered[i]
		row := protocol.DescribeMetadataResponseBroker{
			NodeID: b.ID, Epoch: b.Epoch, Incarnation: b.Incarnation, Rack: nonEmpty(b.Rack),
			MinLevel: b.MinLevel, MaxLevel: b.MaxLevel, Fenced: b.Fenced,
		}
		for _, l := range b.Listeners {
			row.Listeners = append(row.Listeners, protocol.DescribeMetadataResponseListener{
				Name: l.Name, SecurityProtocol: l.Protocol, Host: l.Host, Port: l.Port,
			})
		}
		resp.Brokers = append(resp.Brokers, row)
	}
	if !resp.Shared {
		resp.Connected, resp.Since = true, resp.Time
		resp.Brokers = append(resp.Brokers, c.standaloneBrokerRow())
	}
	return resp, nil
}

// standaloneBrokerRow describes this broker when its metadata log is private and so has no broker registrations.
func (c *call) standaloneBrokerRow() protocol.DescribeMetadataResponseBroker {
	row := protocol.DescribeMetadataResponseBroker{
		NodeID:   c.server.opts.NodeID,
		Epoch:    noNode,
		Rack:     c.rack(),
		MinLevel: feature.Minimum,
		MaxLevel: feature.Latest,
	}
	if supported := c.server.opts.SupportedLevel; supported != 0 {
		row.MaxLevel = supported
	}
	listeners := *c.server.listeners.Load()
	for _, name := range slices.Sorted(maps.Keys(listeners)) {
		l := listeners[name]
		row.Listeners = append(row.Listeners, protocol.DescribeMetadataResponseListener{
			Name: name, SecurityProtocol: l.Protocol, Host: l.Advertised.Host, Port: l.Advertised.Port,
		})
	}
	return row
}
