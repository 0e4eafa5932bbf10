// Package protocol defines the Kafka messages that brokerlab uses and franz-go's kmsg lacks, with the same methods as
// kmsg's messages. They are ListClientConnections (KIP-1329), PushConfig (KIP-1324), and brokerlab's own
// DescribeConnections, DescribeKernel, DescribeClosedConnections, DescribeLimits, CloseConnections,
// DescribeConnectionTimeline, DescribeClientConfigs and DescribeMetadata.
//
// Each message lists its fields once, in wire order, in a method named fields, which both encodes and decodes it.
// ReadFrom returns an error for truncated input, and checks each length prefix against the remaining input before it
// allocates. Unknown tagged fields are preserved and encoded again.
//
// Brokers can be configured with other API keys, so every request stores its own key: see [Keys].
//
// This package only encodes and decodes. Package broker/internal/api builds the responses, and broker/admin sends the
// requests. RequestWith does not check that the broker is brokerlab's, and another vendor may use the same keys. Use
// broker/admin to send requests to unknown brokers.
package protocol

//go:generate go run ./internal/methodgen

// Keys holds the API key of each message.
type Keys struct {
	ListClientConnections int16
	PushConfig            int16
	DescribeConnections   int16
	DescribeKernel        int16
	DescribeClosed        int16
	DescribeLimits        int16
	CloseConnections      int16
	DescribeTimeline      int16
	DescribeClientConfigs int16
	DescribeMetadata      int16
}

// The default API keys. KIP-1329 uses key 93 for ListClientConnections. Kafka has since assigned 93 to another API,
// which brokerlab does not serve. KIP-1324 assigns no key to PushConfig, so it gets 95, the first key that Kafka 4.4
// does not use. The broker properties list.client.connections.api.key and push.config.api.key change these two keys.
const (
	DefaultListClientConnectionsKey int16 = 93
	DefaultPushConfigKey            int16 = 95
	DefaultDescribeConnectionsKey   int16 = 10001
	DefaultDescribeKernelKey        int16 = 10002
	DefaultDescribeClosedKey        int16 = 10003
	DefaultDescribeLimitsKey        int16 = 10004
	DefaultCloseConnectionsKey      int16 = 10005
	DefaultDescribeTimelineKey      int16 = 10006
	DefaultDescribeClientConfigsKey int16 = 10007
	DefaultDescribeMetadataKey      int16 = 10008
)

// DefaultKeys returns the API keys of a broker whose configuration overrides none of them.
func DefaultKeys() Keys {
	return Keys{
		ListClientConnections: DefaultListClientConnectionsKey,
		PushConfig:            DefaultPushConfigKey,
		DescribeConnections:   DefaultDescribeConnectionsKey,
		DescribeKernel:        DefaultDescribeKernelKey,
		DescribeClosed:        DefaultDescribeClosedKey,
		DescribeLimits:        DefaultDescribeLimitsKey,
		CloseConnections:      DefaultCloseConnectionsKey,
		DescribeTimeline:      DefaultDescribeTimelineKey,
		DescribeClientConfigs: DefaultDescribeClientConfigsKey,
		DescribeMetadata:      DefaultDescribeMetadataKey,
	}
}

// Names maps each key to the name of its API, for use in errors and logs.
func (k Keys) Names() map[int16]string {
	return map[int16]string{
		k.ListClientConnections: "ListClientConnections",
		k.PushConfig:            "PushConfig",
		k.DescribeConnections:   "DescribeConnections",
		k.DescribeKernel:        "DescribeKernel",
		k.DescribeClosed:        "DescribeClosedConnections",
		k.DescribeLimits:        "DescribeLimits",
		k.CloseConnections:      "CloseConnections",
		k.DescribeTimeline:      "DescribeConnectionTimeline",
		k.DescribeClientConfigs: "DescribeClientConfigs",
		k.DescribeMetadata:      "DescribeMetadata",
	}
}

// keyOr returns key, or defaultKey if key is 0. Zero can mean unset, because API key 0 belongs to Produce and no
// message of this package can use it.
func keyOr(key, defaultKey int16) int16 {
	if key == 0 {
		return defaultKey
	}
	return key
}
