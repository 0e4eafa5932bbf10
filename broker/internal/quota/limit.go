package quota

import "strings"

// Limit identifies a connection limit. The zero value is [None].
type Limit uint8

// The connection limits. Their order has no meaning.
const (
	None                   Limit = iota
	MaxConnections               // connections of the whole broker
	ListenerMaxConnections       // connections of one listener
	MaxSSLConnections            // TLS connections of the broker (KIP-1015)
	MaxConnectionsPerIP          // connections from one address
	ConnectionRate               // new connections per second of the whole broker
	ListenerConnectionRate       // new connections per second of one listener
	IPConnectionRate             // new connections per second from one address (a client quota)
)

// String returns Kafka's config key for the limit, without a listener prefix. It returns "none" for [None].
func (l Limit) String() string {
	switch l {
	case MaxConnections, ListenerMaxConnections:
		return "max.connections"
	case MaxSSLConnections:
		return "max.ssl.connections"
	case MaxConnectionsPerIP:
		return "max.connections.per.ip"
	case ConnectionRate, ListenerConnectionRate:
		return "max.connection.creation.rate"
	case IPConnectionRate:
		return "connection_creation_rate"
	default:
		return "none"
	}
}

// Key returns the property that sets the limit. For a per-listener limit it has the prefix "listener.name.", followed
// by the listener's name in lower case.
func (l Limit) Key(listener string) string {
	if l == ListenerMaxConnections || l == ListenerConnectionRate {
		return "listener.name." + strings.ToLower(listener) + "." + l.String()
	}
	return l.String()
}
