package connbench

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
)

// Limits reads the broker's configs and IP quotas. If only the quotas cannot be read, it returns the other limits
// together with the error.
func (c *Cluster) Limits(ctx context.Context) (*Limits, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	node, err := c.nodeID(ctx)
	if err != nil {
		return nil, err
	}
	return c.limitsOf(ctx, node)
}

// limitsOfAny asks the target for the limits of each of the brokers, until it gets some. A broker describes only its
// own configs. It returns nil if it gets none.
func (c *Cluster) limitsOfAny(ctx context.Context, brokers []kmsg.MetadataResponseBroker) *Limits {
	for _, broker := range brokers {
		bounded, cancel := context.WithTimeout(ctx, c.Timeout)
		limits, _ := c.limitsOf(bounded, broker.NodeID) // nil for another broker
		timedOut := bounded.Err() != nil
		cancel()
		if limits != nil || timedOut {
			return limits
		}
	}
	return nil
}

func (c *Cluster) limitsOf(ctx context.Context, node int32) (*Limits, error) {
	described, err := kafkalimits.ReadConfigs(ctx, c.requestor(), node)
	if err != nil {
		return nil, fmt.Errorf("read the configs of %s: %w", c.Name, err)
	}
	configs := brokerConfigs{described}
	// A proxy's port says nothing about the listener behind it, so the advertised address comes first.
	c.listener = cmp.Or(configs.listenerAdvertisedAt(c.isTarget), configs.listenerAtPort(c.Addr.Port()))
	if c.listener == "" { // the listener may be bound to port 0
		if l := c.describeListener(ctx); l != nil {
			c.listener = l.ListenerName
		}
	}
	limits := configs.limits(c.listener, c.TLS)
	limits.broker = brokerID{c.clusterID, configs.Text("listeners"), configs.Text("advertised.listeners"), node}
	rates, err := kafkalimits.ReadIPRates(ctx, c.requestor())
	if err != nil {
		return limits, fmt.Errorf("read the IP quotas of %s: %w", c.Name, err)
	}
	for _, rate := range rates {
		limits.Apply = append(limits.Apply, LimitValue{
			Name: IPCreationRate, Key: IPCreationRate + " of ip " + cmp.Or(rate.Host, "default"),
			Value: rate.Value, Source: protocol.SourceClientQuota,
		})
	}
	return limits, nil
}

// brokerConfigs are a broker's configs by name.
type brokerConfigs struct{ kafkalimits.Configs }

// limits returns the limits that the configs set for a listener, which uses TLS or not.
func (b brokerConfigs) limits(listener string, tls bool) *Limits {
	l := &Limits{
		Listener: listener, Protected: b.Protects(listener), Windows: b.windows(),
		endpoints: b.Endpoints("listeners"), maxIdle: b.maxIdle(), configs: b,
	}
	if value, ok := b.limit(MaxConnections); ok {
		l.brokerMax = max(value, 1)
	}
	add := func(name, key, listener string) {
		if value, ok := b.limit(key); ok {
			l.Apply = append(l.Apply, LimitValue{
				Name: name, Key: key, Listener: listener, Value: value, Source: b.Source(key),
			})
		}
	}
	for _, name := range []string{MaxConnections, CreationRate} {
		// A listener without its own value inherits the broker's. That matters only if the broker's does not apply.
		key := b.Key(name, listener)
		if hasOwnValue := key != name; hasOwnValue || l.Protected {
			add(name, key, listener)
		}
		if !l.Protected {
			add(name, name, "")
		}
	}
	if tls && !l.Protected {
		add(MaxSSLConnections, MaxSSLConnections, "")
	}
	add(MaxPerIP, MaxPerIP, "")
	for _, override := range b.Overrides() {
		l.Apply = append(l.Apply, LimitValue{
			Name: MaxPerIP, Key: perIPOverrides + " " + override.Host, Value: override.Value, Source: b.Source(perIPOverrides),
		})
	}
	return l
}

// limit returns the value of a config, and whether it limits anything. The largest int32 does not.
func (b brokerConfigs) limit(key string) (value float64, ok bool) {
	value, ok = b.Number(key)
	return value, ok && value < math.MaxInt32
}

// listenerAdvertisedAt returns the name of the listener whose advertised host:port matches, or "".
func (b brokerConfigs) listenerAdvertisedAt(matches func(hostPort string) bool) string {
	for entry := range strings.SplitSeq(b.Text("advertised.listeners"), ",") {
		name, hostPort, _ := strings.Cut(strings.TrimSpace(entry), "://")
		if hostPort != "" && matches(hostPort) {
			return name
		}
	}
	return ""
}

// listenerAtPort returns the name of the listener that is bound to a port, or else advertises it, or "".
func (b brokerConfigs) listenerAtPort(port uint16) (name string) {
	for _, e := range slices.Concat(b.Endpoints("advertised.listeners"), b.Endpoints("listeners")) {
		if e.Port == int(port) {
			name = e.Name // the last match wins
		}
	}
	return name
}

func (b brokerConfigs) windows() Windows {
	w := defaultWindows()
	if n, ok := b.Number("quota.window.num"); ok {
		w.Samples = int(n)
	}
	if seconds, ok := b.Number("quota.window.size.seconds"); ok {
		w.Size = time.Duration(seconds * float64(time.Second))
	}
	return w
}

// maxIdle returns the broker's idle timeout. It is 0 if it is unknown, and negative if it is disabled.
func (b brokerConfigs) maxIdle() time.Duration {
	const longest = 24 * time.Hour // the config can exceed a Duration
	millis, _ := b.Number(maxIdleKey)
	return time.Duration(min(millis, float64(longest.Milliseconds()))) * time.Millisecond
}
