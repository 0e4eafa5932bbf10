package kafkalimits

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// The configs and the client quota that limit connections.
const (
	MaxConnections    = "max.connections"
	MaxSSLConnections = "max.ssl.connections"
	MaxPerIP          = "max.connections.per.ip"
	PerIPOverrides    = "max.connections.per.ip.overrides"
	CreationRate      = "max.connection.creation.rate"
	IPCreationRate    = "connection_creation_rate"
)

// Configs are a broker's configs by name.
type Configs map[string]kmsg.DescribeConfigsResponseResourceConfig

// ReadConfigs sends DescribeConfigs to the broker with this ID.
func ReadConfigs(ctx context.Context, broker kmsg.Requestor, node int32) (Configs, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	resource := kmsg.NewDescribeConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(node))
	req.Resources = append(req.Resources, resource)
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	configs := Configs{}
	for _, r := range resp.Resources {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return nil, err
		}
		for _, config := range r.Configs {
			configs[config.Name] = config
		}
	}
	return configs, nil
}

// Text returns a config's value, or "" if it is unset or hidden.
func (c Configs) Text(name string) string {
	if value := c[name].Value; value != nil {
		return *value
	}
	return ""
}

// Number returns a config's value; ok is false if that is not a number.
func (c Configs) Number(name string) (n float64, ok bool) {
	n, err := strconv.ParseFloat(strings.TrimSpace(c.Text(name)), 64)
	return n, err == nil
}

// Source returns where a config was set, as one of the Source constants of package protocol, or "".
func (c Configs) Source(name string) string {
	switch c[name].Source { //nolint:exhaustive // a broker config has none of the other sources
	case kmsg.ConfigSourceDynamicBrokerConfig:
		return protocol.SourceDynamicBroker
	case kmsg.ConfigSourceDynamicDefaultBrokerConfig:
		return protocol.SourceDynamicDefault
	case kmsg.ConfigSourceStaticBrokerConfig:
		return protocol.SourceStatic
	case kmsg.ConfigSourceDefaultConfig:
		return protocol.SourceDefault
	}
	return ""
}

// Brokerlab reports whether the configs are a brokerlab broker's. It has the configs of both KIP-1015 and KIP-1324, and a
// build of Apache Kafka at most one of them. Kafka hides the value of an unknown config that is set anyway.
func (c Configs) Brokerlab() bool {
	_, limitsTLS := c.Number(MaxSSLConnections)
	_, takesPushes := c.Number("client.config.max.bytes")
	return limitsTLS && takesPushes
}

// InterBroker returns the name of the inter-broker listener.
func (c Configs) InterBroker() string {
	return cmp.Or(c.Text("inter.broker.listener.name"), c.Text("security.inter.broker.protocol"), "PLAINTEXT")
}

// Protects reports whether a listener is exempt from the broker-wide limits: the inter-broker listener is, unless it is the only one.
func (c Configs) Protects(listener string) bool {
	return strings.EqualFold(listener, c.InterBroker()) && len(c.Endpoints("listeners")) > 1
}

// Key returns the config that sets a limit of a listener. A listener without a value of its own inherits the broker's.
func (c Configs) Key(name, listener string) string {
	if own := serverconfig.Prefix(listener) + name; listener != "" && c.Text(own) != "" {
		return own
	}
	return name
}

// Endpoints returns the entries of listeners or advertised.listeners, without the controller's, which has limits of its own.
func (c Configs) Endpoints(name string) []serverconfig.Endpoint {
	controllers := kafkaconfig.SplitList(strings.ToUpper(c.Text("controller.listener.names")))
	endpoints, _ := serverconfig.ParseEndpoints(kafkaconfig.SplitList(c.Text(name))) // the broker has validated them
	return slices.DeleteFunc(endpoints, func(e serverconfig.Endpoint) bool { return slices.Contains(controllers, e.Name) })
}

// HostLimit is the limit of one client address.
type HostLimit struct {
	Host  string // an IP address or a host name, as configured; "" for the default of all addresses
	Value float64
}

// Addr returns the host's address, which is invalid for a host name.
func (l HostLimit) Addr() netip.Addr { return addrOf(l.Host) }

// Overrides returns the entries of max.connections.per.ip.overrides.
func (c Configs) Overrides() []HostLimit { return ParseOverrides(c.Text(PerIPOverrides)) }

// ParseOverrides returns the entries in a value of max.connections.per.ip.overrides.
func ParseOverrides(value string) []HostLimit {
	var all []HostLimit
	for entry := range strings.SplitSeq(value, ",") {
		host, limit, _ := strings.CutLast(entry, ":")
		if n, err := strconv.ParseFloat(strings.TrimSpace(limit), 64); host != "" && err == nil {
			all = append(all, HostLimit{Host: strings.TrimSpace(host), Value: n})
		}
	}
	return all
}

// ReadIPRates returns the connection_creation_rate quotas of the cluster.
func ReadIPRates(ctx context.Context, broker kmsg.Requestor) ([]HostLimit, error) {
	component := kmsg.NewDescribeClientQuotasRequestComponent()
	component.EntityType, component.MatchType = "ip", kmsg.QuotasMatchTypeAny
	entries, err := readQuotas(ctx, broker, component)
	var all []HostLimit
	for _, entry := range entries {
		for _, v := range entry.Values {
			if v.Key == IPCreationRate && len(entry.Entity) == 1 {
				all = append(all, HostLimit{Host: *cmp.Or(entry.Entity[0].Name, new(string)), Value: v.Value})
			}
		}
	}
	return all, err
}

func readQuotas(
	ctx context.Context, broker kmsg.Requestor, components ...kmsg.DescribeClientQuotasRequestComponent,
) ([]kmsg.DescribeClientQuotasResponseEntry, error) {
	req := kmsg.NewPtrDescribeClientQuotasRequest()
	req.Components = components
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	return resp.Entries, kerr.ErrorForCode(resp.ErrorCode)
}

var errNoLimits = errors.New("they have no " + MaxConnections)
