package admin

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/serverconfig/identity"
)

// checkOffered returns [ErrNotOffered] unless the broker means brokerlab's request by this key.
func (c *Client) checkOffered(versions *kmsg.ApiVersionsResponse, key int16) error {
	name := c.keys.Names()[key]
	switch {
	case !has(versions, key), usesKafkasKey(versions, key):
		return fmt.Errorf("%s (key %d) is %w%s", name, key, ErrNotOffered, c.alternative(key))
	case c.named(key), identity.IsBrokerlab(versions):
		return nil
	}
	return fmt.Errorf("%s is %w, whose key %d may be another vendor's request%s", name, ErrNotOffered, key, c.alternative(key))
}

// named reports whether the caller has chosen this key for its request, and so vouches for the broker.
func (c *Client) named(key int16) bool {
	if c.listKeyNamed && key == c.keys.ListClientConnections {
		return true
	}
	name, chosen := c.keys.Names()[key]
	return chosen && name != protocol.DefaultKeys().Names()[key]
}

func has(versions *kmsg.ApiVersionsResponse, key int16) bool {
	return slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == key })
}

// usesKafkasKey reports whether the broker means one of Apache Kafka's APIs by a key that brokerlab may use too, as Kafka 4.4 does
// with 93. Such a broker has the streams APIs, which brokerlab does not. It would log the request as an error.
func usesKafkasKey(versions *kmsg.ApiVersionsResponse, key int16) bool {
	const streamsGroupHeartbeat, streamsGroupDescribe = 88, 89
	return key < protocol.DefaultPushConfigKey && has(versions, streamsGroupHeartbeat) && has(versions, streamsGroupDescribe)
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
