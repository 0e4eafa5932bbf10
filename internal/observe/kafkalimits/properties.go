package kafkalimits

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
)

// FromProperties describes a broker from its effective configs and a listing of its process, without a connection to it. It has no
// quotas. slots, if not nil, has the broker's own count of each listener, which leaves out the sockets that wait for a slot.
// Otherwise a count is capped at its limit before it is added to that of a wider limit.
func FromProperties(properties map[string]string, process *kafkalist.Result, slots map[string]int64) *protocol.DescribeLimitsResponse {
	d := description{configs: Configs{}, filter: admin.LimitsFilter{Addresses: math.MaxInt32}}
	for name, value := range properties {
		d.configs[name] = kmsg.DescribeConfigsResponseResourceConfig{Name: name, Value: &value, Source: kmsg.ConfigSourceStaticBrokerConfig}
	}
	d.usage = count(d.configs.Endpoints("listeners"), process)
	resp := protocol.NewPtrDescribeLimitsResponse()
	resp.Listeners = d.listeners()
	var plain, tls int64
	for i := range resp.Listeners {
		l := &resp.Listeners[i]
		if own, ok := slots[l.ListenerName]; ok {
			l.Connections = own
		}
		if used := max(min(l.Connections, d.limit(MaxConnections, protocol.ScopeListener, l.ListenerName, Unknown).Value), 0); l.TLS {
			tls += used
		} else {
			plain += used
		}
	}
	resp.Limits = d.limits(resp.Listeners)
	if i := slices.IndexFunc(resp.Limits, func(l protocol.DescribeLimitsResponseLimit) bool { return l.Name == MaxSSLConnections }); i >= 0 {
		tls = min(tls, resp.Limits[i].Value)
		resp.Limits[i] = d.limit(MaxSSLConnections, protocol.ScopeBroker, "", tls)
	}
	resp.Limits[0] = d.limit(MaxConnections, protocol.ScopeBroker, "", plain+tls)
	resp.Addresses, resp.AddressCount = d.addresses()
	return resp
}
