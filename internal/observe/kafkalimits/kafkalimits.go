// Package kafkalimits derives the connection limits of a broker from its configs and client quotas. It is for brokers
// without the DescribeLimits API, such as Apache Kafka. Given the connections of the broker's process, it also computes
// the usage of each limit.
//
// The result has the form of a DescribeLimits response. In it, an unknown count is [Unknown], an unknown rate or share
// is NaN, and an unknown outcome for the next connection is "".
package kafkalimits

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
)

// Unknown is a count that could not be read.
const Unknown = -1

// The values of a source, CountedBy and Exactness that only this package uses.
const (
	SourceUnknown   = "unknown"
	CountedByNobody = "nobody"
	// ExactnessSockets marks the kernel's count of accepted sockets. It exceeds the slots in use by the sockets that wait for one.
	ExactnessSockets = "approximate"
)

// Describe is [admin.Client.DescribeLimits], with the limits from configs for each broker that lacks that request. processes are
// listings of brokers on this machine; one that is not of this cluster is an error.
func Describe(ctx context.Context, cl *admin.Client, f admin.LimitsFilter, processes []kafkalist.Result) ([]*protocol.DescribeLimitsResponse, error) {
	all, err := cl.DescribeLimits(ctx, f)
	var nodes []int32
	var failed []error
	for _, b := range admin.BrokerErrors(err) {
		if errors.Is(b, admin.ErrNotOffered) {
			nodes = append(nodes, b.NodeID)
		} else {
			failed = append(failed, b)
		}
	}
	if len(nodes) == 0 {
		return all, err
	}
	more, err := admin.Each(ctx, cl, nodes, func(ctx context.Context, broker kmsg.Requestor, node int32) (*protocol.DescribeLimitsResponse, error) {
		return fromConfigs(ctx, broker, node, f, processes)
	})
	all = append(all, more...)
	slices.SortFunc(all, func(a, b *protocol.DescribeLimitsResponse) int { return cmp.Compare(a.NodeID, b.NodeID) })
	return all, errors.Join(append(failed, err)...)
}

// FromConfigs reports whether limits are from a broker's configs and not from DescribeLimits.
func FromConfigs(limits *protocol.DescribeLimitsResponse) bool {
	return len(limits.Limits) > 0 && limits.Limits[0].CountedBy != protocol.CountedByBroker
}

// description is one broker while its limits are put together.
type description struct {
	configs Configs
	rates   []HostLimit
	usage   *usage // nil without a listing of its process
	filter  admin.LimitsFilter
}

func fromConfigs(
	ctx context.Context, broker kmsg.Requestor, node int32, f admin.LimitsFilter, processes []kafkalist.Result,
) (_ *protocol.DescribeLimitsResponse, err error) {
	d := description{filter: f}
	if d.configs, err = ReadConfigs(ctx, broker, node); err == nil && d.configs.Text(MaxConnections) == "" {
		err = errNoLimits
	}
	if err != nil {
		return nil, fmt.Errorf("DescribeLimits is %w, and reading its configs (DESCRIBE_CONFIGS on the cluster) failed: %w", admin.ErrNotOffered, err)
	}
	if d.rates, err = ReadIPRates(ctx, broker); err != nil {
		return nil, fmt.Errorf("read the IP quotas: %w", err)
	}
	if d.usage, err = readUsage(ctx, broker, node, d.configs, processes); err != nil {
		return nil, err
	}
	resp := protocol.NewPtrDescribeLimitsResponse()
	resp.NodeID, resp.Time = node, time.Now().UnixMilli()
	if resp.Listeners = d.listeners(); len(resp.Listeners) == 0 && f.Listener != nil {
		return nil, fmt.Errorf("it has no broker listener %q (listeners=%s); a controller's listener is not shown", *f.Listener, d.configs.Text("listeners"))
	}
	resp.Limits = d.limits(resp.Listeners)
	resp.Addresses, resp.AddressCount = d.addresses()
	if resp.ClientQuotas, err = readClientQuotas(ctx, broker, d.configs.Brokerlab()); err != nil {
		return nil, fmt.Errorf("read the client quotas: %w", err)
	}
	return resp, nil
}

func (d *description) listeners() []protocol.DescribeLimitsResponseListener {
	protocols, _ := serverconfig.ParseProtocolMap(d.configs.Text("listener.security.protocol.map")) // the broker has validated it
	endpoints, nan := d.configs.Endpoints("listeners"), math.NaN()
	var all []protocol.DescribeLimitsResponseListener
	for _, e := range endpoints {
		if d.filter.Listener != nil && !strings.EqualFold(*d.filter.Listener, e.Name) {
			continue
		}
		l := protocol.DescribeLimitsResponseListener{
			ListenerName: e.Name, SecurityProtocol: protocols[e.Name], Port: int32(e.Port), TLS: strings.HasSuffix(protocols[e.Name], "SSL"),
			Protected:   d.configs.Protects(e.Name),
			Connections: Unknown, Throttled: Unknown, Queued: Unknown,
			Blocked: nan, BlockedOneMinute: nan, BlockedFiveMinutes: nan, BlockedFifteenMinutes: nan,
			AcceptQueue: protocol.DescribeLimitsResponseQueue{Overflows: Unknown, CountedBy: CountedByNobody, Exactness: protocol.ExactnessUnknown},
		}
		d.usage.fill(&l)
		all = append(all, l)
	}
	return all
}

// limits lists the limits in the order of DescribeLimits.
func (d *description) limits(listeners []protocol.DescribeLimitsResponseListener) []protocol.DescribeLimitsResponseLimit {
	all := []protocol.DescribeLimitsResponseLimit{d.limit(MaxConnections, protocol.ScopeBroker, "", d.usage.total())}
	if _, known := d.configs.Number(MaxSSLConnections); known { // Kafka hides the value of a config that it does not have
		all = append(all, d.limit(MaxSSLConnections, protocol.ScopeBroker, "", Unknown))
	}
	all = append(all, d.limit(CreationRate, protocol.ScopeBroker, "", Unknown))
	for i := range listeners {
		l := &listeners[i]
		all = append(all, d.limit(MaxConnections, protocol.ScopeListener, l.ListenerName, l.Connections),
			d.limit(CreationRate, protocol.ScopeListener, l.ListenerName, Unknown))
	}
	return append(all, d.limit(MaxPerIP, protocol.ScopeAddress, "", d.usage.busiest(d.configs.Overrides())), d.defaultIPRate())
}

// defaultIPRate is the connection rate of an address without a quota of its own.
func (d *description) defaultIPRate() protocol.DescribeLimitsResponseLimit {
	rate := d.limit(IPCreationRate, protocol.ScopeAddress, "", Unknown)
	if i := slices.IndexFunc(d.rates, func(r HostLimit) bool { return r.Host == "" }); i >= 0 {
		rate.Value, rate.Source, rate.SetBy = int64(d.rates[i].Value), protocol.SourceClientQuota, IPCreationRate
	}
	return rate
}

// limit describes one config.
func (d *description) limit(name, scope, listener string, inUse int64) protocol.DescribeLimitsResponseLimit {
	l := protocol.DescribeLimitsResponseLimit{
		Name: name, ListenerName: listener, Scope: scope, Unit: "connections", Value: protocol.NoLimit, Source: protocol.SourceDefault,
		InUse: math.NaN(), CountedBy: CountedByNobody, Exactness: protocol.ExactnessUnknown,
	}
	if name == CreationRate || name == IPCreationRate {
		l.Unit = "connections/s"
	}
	if inUse != Unknown {
		l.InUse, l.CountedBy, l.Exactness = float64(inUse), protocol.CountedByKernel, ExactnessSockets
	}
	key := d.configs.Key(name, listener)
	if value, ok := d.configs.Number(key); ok && d.configs.Source(key) != protocol.SourceDefault {
		l.Value, l.Source, l.SetBy = int64(value), d.configs.Source(key), key
	}
	return l
}
