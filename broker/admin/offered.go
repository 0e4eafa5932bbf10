package admin

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/serverconfig/identity"
)

// checkOffered returns [ErrNotOffered] unless the broker means this request by its key.
func (c *Client) checkOffered(versions *kmsg.ApiVersionsResponse, req kmsg.Request) error {
	key := req.Key()
	name := c.keys.Names()[key]
	switch {
	case !identity.Lists(versions, key), usesKafkasKey(versions, key):
		return fmt.Errorf("%s (key %d) is %w%s", name, key, ErrNotOffered, c.alternative(key))
	case c.named(req), identity.IsBrokerlab(versions):
		return nil
	}
	return fmt.Errorf("%s is %w, whose key %d may be another vendor's request%s", name, ErrNotOffered, key, c.alternative(key))
}

// named reports whether the caller has chosen the key of this request, and so vouches for the broker. Naming the key of one request
// says nothing about another that has the same key by default.
func (c *Client) named(req kmsg.Request) bool {
	if _, isList := req.(listRequest); isList {
		return c.listKeyNamed || req.Key() != protocol.DefaultListClientConnectionsKey
	}
	_, isDefault := protocol.DefaultKeys().Names()[req.Key()]
	return !isDefault
}

// usesKafkasKey reports whether the broker means one of Apache Kafka's APIs by a key that brokerlab may use too, as Kafka 4.4 does
// with 93. Such a broker has the streams APIs, which brokerlab does not. It would log the request as an error.
func usesKafkasKey(versions *kmsg.ApiVersionsResponse, key int16) bool {
	const streamsGroupHeartbeat, streamsGroupDescribe = 88, 89
	hasStreams := identity.Lists(versions, streamsGroupHeartbeat) && identity.Lists(versions, streamsGroupDescribe)
	return key < protocol.DefaultPushConfigKey && hasStreams
}

// alternative ends the error for a request that a broker does not offer.
func (c *Client) alternative(key int16) string {
	const only = ": only brokerlab brokers have it"
	switch key {
	case c.keys.PushConfig:
		return ""
	case c.keys.ListClientConnections, c.keys.DescribeConnections, c.keys.DescribeClosed, c.keys.DescribeTimeline, c.keys.DescribeKernel:
		return only + ". To list Apache Kafka's open connections, run brokerlab connections list --pid PID on its host"
	}
	return only
}
