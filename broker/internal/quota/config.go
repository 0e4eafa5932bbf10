package quota

import (
	"maps"
	"math"
	"net/netip"
	"time"
)

// Unlimited turns a limit off. It is Kafka's default for every limit.
const Unlimited = math.MaxInt32

// Config holds the connection limits. A maximum of zero admits no connection, and [Unlimited] turns a limit off.
type Config struct {
	// maximum for the whole broker; a protected listener is exempt from it, but its connections count towards it
	MaxConnections    int
	MaxSSLConnections int // like MaxConnections, for TLS listeners only
	MaxPerIP          int // per address, across all listeners
	CreationRate      int // new connections per second, broker-wide, excluding a protected listener

	// PerIP overrides MaxPerIP for individual addresses.
	PerIP map[netip.Addr]int
	// Listeners holds the limits of each listener, keyed by its upper-case name. The caller resolves any fallback to a
	// broker-wide value. A listener without an entry has no limits of its own.
	Listeners map[string]ListenerConfig
	// InterBroker is the name of the inter-broker listener. While any other listener exists, it is protected: exempt
	// from MaxConnections, MaxSSLConnections and CreationRate.
	InterBroker string
}

// ListenerConfig holds the limits of one listener. They apply to the inter-broker listener too.
type ListenerConfig struct {
	MaxConnections int
	CreationRate   int // new connections per second
}

// clone returns a copy of c that has its own maps, with addresses in canonical form.
func (c Config) clone() Config {
	c.PerIP = canonicalKeys(c.PerIP)
	c.Listeners = maps.Clone(c.Listeners)
	return c
}

// listener returns the limits of the named listener.
func (c Config) listener(name string) ListenerConfig {
	if l, ok := c.Listeners[name]; ok {
		return l
	}
	return ListenerConfig{MaxConnections: Unlimited, CreationRate: Unlimited}
}

// maxForIP returns the maximum number of connections from addr, and whether that is an override.
func (c Config) maxForIP(addr netip.Addr) (maximum int, override bool) {
	if len(c.PerIP) > 0 {
		if maximum, override = c.PerIP[addr]; override {
			return maximum, true
		}
	}
	return c.MaxPerIP, false
}

// Window is the period over which rates are measured: quota.window.num samples of quota.window.size.seconds each. A
// field that is not positive gets Kafka's default: 11 samples, or one second.
type Window struct {
	Samples int
	Size    time.Duration // truncated to whole milliseconds
}

func (w Window) withDefaults() Window {
	if w.Samples <= 0 {
		w.Samples = 11
	}
	if w.Size < time.Millisecond {
		w.Size = time.Second
	}
	return w
}

// canonical returns the form of addr under which connections are counted. It unmaps an IPv4-mapped address and drops
// the zone, which Java ignores in comparisons too.
func canonical(addr netip.Addr) netip.Addr {
	return addr.Unmap().WithZone("")
}

// canonicalKeys returns a copy of m whose addresses are in canonical form.
func canonicalKeys(m map[netip.Addr]int) map[netip.Addr]int {
	c := make(map[netip.Addr]int, len(m))
	for addr, value := range m {
		c[canonical(addr)] = value
	}
	return c
}
