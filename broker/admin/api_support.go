package admin

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/serverconfig/identity"
)

// checkOffered returns an error that wraps [ErrNotOffered] unless the broker lists the key of req and can be assumed to
// use it for the same API.
func (c *Client) checkOffered(versions *kmsg.ApiVersionsResponse, req kmsg.Request) error {
	key := req.Key()
	name := c.keys.Names()[key]
	switch {
	case !identity.Lists(versions, key), usesKafkasKey(versions, key):
		return fmt.Errorf("%s (key %d) is %w%s", name, key, ErrNotOffered, c.notOfferedHint(key))
	case c.hasExplicitKey(req), identity.IsBrokerlab(versions):
		return nil
	}
	return fmt.Errorf("%s is %w, whose key %d may be another vendor's request%s",
		name, ErrNotOffered, key, c.notOfferedHint(key))
}

// hasExplicitKey reports whether the caller set the key of req, and so confirmed that the broker uses it for this API.
// Setting the key of one API does not affect another API that has the same key by default.
func (c *Client) hasExplicitKey(req kmsg.Request) bool {
	if _, isList := req.(listRequest); isList {
		return c.listKeyExplicit || req.Key() != protocol.DefaultListClientConnectionsKey
	}
	_, isDefault := protocol.DefaultKeys().Names()[req.Key()]
	return !isDefault
}

// usesKafkasKey reports whether the broker uses key for one of Apache Kafka's own APIs, as Kafka 4.4 does with 93. Such
// a broker is recognized by its Streams APIs, which brokerlab lacks. It would log brokerlab's request as an error.
func usesKafkasKey(versions *kmsg.ApiVersionsResponse, key int16) bool {
	const streamsGroupHeartbeat, streamsGroupDescribe = 88, 89
	hasStreams := identity.Lists(versions, streamsGroupHeartbeat) && identity.Lists(versions, streamsGroupDescribe)
	return key < protocol.DefaultPushConfigKey && hasStreams
}

// notOfferedHint returns the advice to append to the error for an API that a broker does not offer.
func (c *Client) notOfferedHint(key int16) string {
	const onlyBrokerlab = ": only brokerlab brokers have it"
	switch key {
	case c.keys.PushConfig:
		return ""
	case c.keys.ListClientConnections, c.keys.DescribeConnections, c.keys.DescribeClosed, c.keys.DescribeTimeline,
		c.keys.DescribeKernel:
		return onlyBrokerlab +
			". To list Apache Kafka's open connections, run brokerlab connections list --pid PID on its host"
	}
	return onlyBrokerlab
}
