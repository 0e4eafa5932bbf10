package admin

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/kafka/identity"
)

// checkOffered returns nil if req may be sent to the broker whose ApiVersions response is versions. The broker must
// list the key of req, and must not be Apache Kafka using that key for its own API. The broker must also be a brokerlab
// broker, unless the caller set the key explicitly. Otherwise the error wraps [ErrNotOffered].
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

// hasExplicitKey reports whether the caller chose the key of req, and so confirmed that the broker uses the key for
// this API. The key of ListClientConnections counts as chosen if [WithListKey] set it or if it differs from its
// default. The key of another API counts as chosen if it is not the default of any API.
func (c *Client) hasExplicitKey(req kmsg.Request) bool {
	if _, isList := req.(listRequest); isList {
		return c.listKeyExplicit || req.Key() != protocol.DefaultListClientConnectionsKey
	}
	_, isDefault := protocol.DefaultKeys().Names()[req.Key()]
	return !isDefault
}

// usesKafkasKey reports whether the broker appears to use key for one of Apache Kafka's own APIs, as Kafka 4.4 does
// with 93. Such a broker would log brokerlab's request as an error. Kafka is recognized by its Streams APIs, which
// brokerlab lacks, and Kafka's keys are all below the default key of PushConfig.
func usesKafkasKey(versions *kmsg.ApiVersionsResponse, key int16) bool {
	const streamsGroupHeartbeat, streamsGroupDescribe = 88, 89
	hasStreams := identity.Lists(versions, streamsGroupHeartbeat) && identity.Lists(versions, streamsGroupDescribe)
	return key < protocol.DefaultPushConfigKey && hasStreams
}

// notOfferedHint returns the advice to append to the error for an API that a broker does not offer. There is no advice
// for PushConfig.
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
