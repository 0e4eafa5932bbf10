package api

import (
	"cmp"
	"context"
	"maps"
	"math"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
	"github.com/brokerlab/brokerlab/broker/internal/network"
	"github.com/brokerlab/brokerlab/broker/internal/quota"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// Limits provides the connection limits and their usage. *quota.Connections implements it.
type Limits interface {
	State() quota.State
	Forecast(listener string, addr netip.Addr) (quota.Forecast, error)
	IP(addr netip.Addr) quota.IPState
	EachIP(f func(addr netip.Addr, connections int) bool)
	EachIPRate(f func(addr netip.Addr, perSecond float64) bool)
}

// The default and the maximum number of client addresses in a DescribeLimits response.
const (
	defaultAddressRows = 10
	maxAddressRows     = 1_000
)

// perIPOverrides is the name of the config that sets connection limits for individual addresses. The other limit
// configs get their names from [quota.Limit], which has no value for this config.
const perIPOverrides = "max.connections.per.ip.overrides"

// describeLimits returns each connection limit with its source, usage and waiting connections, and what would happen to
// the next connection. It also returns the client quotas with their usage, and the throttled clients.
//
// Versions: 0.
// Needs: DESCRIBE on CLUSTER.
// Errors: CLUSTER_AUTHORIZATION_FAILED; INVALID_REQUEST for an address filter that is not an IP address or CIDR range,
// or a negative number of addresses. ErrorMessage gives the cause.
// Differs from Kafka: Kafka has no such API.
func describeLimits(
	ctx context.Context, c *call, req *protocol.DescribeLimitsRequest,
) (*protocol.DescribeLimitsResponse, error) {
	resp := protocol.NewPtrDescribeLimitsResponse()
	resp.NodeID, resp.Time = c.server.opts.NodeID, time.Now().UnixMilli()
	filter, errMsg := parseFilter(connFilter{}, req.AddressFilter, req.ListenerFilter, nil)
	if req.AddressLimit < 0 {
		errMsg = "the number of addresses must not be negative"
	}
	if errMsg != "" {
		resp.ErrorCode, resp.ErrorMessage = kerr.InvalidRequest.Code, &errMsg
		return resp, nil
	}
	if c.server.opts.Limits == nil { // the broker has no connection limits
		return resp, nil
	}
	describer := limitsDescriber{
		server: c.server, state: c.server.opts.Limits.State(), configs: c.server.brokerConfigs(),
	}
	describer.addAddressRows(resp, &filter, int(req.AddressLimit))
	resp.Limits = describer.limitRows(filter.listener)
	resp.Listeners = describer.listenerRows(ctx, filter.listener)
	resp.ClientQuotas = c.server.describeQuotas(&filter)
	c.logListing("DescribeLimits", len(resp.Addresses))
	return resp, nil
}

// limitsDescriber builds a DescribeLimits response from one snapshot of the limits and the configs.
type limitsDescriber struct {
	server           *Server
	state            quota.State
	configs          *brokerConfigs
	maxIPConnections int     // highest connection count of any address without an override
	maxIPRate        float64 // highest rate of any address without its own quota, in connections per second
}

// limitRows returns the broker-wide limits, the limits of each listener that matches listenerFilter, and the per-IP
// limits. [limitsDescriber.addAddressRows] must run first, because it computes the usage of the per-IP limits.
func (d *limitsDescriber) limitRows(listenerFilter *string) []protocol.DescribeLimitsResponseLimit {
	config := &d.state.Config
	rows := []protocol.DescribeLimitsResponseLimit{
		d.limitRow(quota.MaxConnections, "", config.MaxConnections, float64(d.state.Connections)),
		d.limitRow(quota.MaxSSLConnections, "", config.MaxSSLConnections, float64(d.state.SSL)),
		d.limitRow(quota.ConnectionRate, "", config.CreationRate, d.state.CreationRate),
	}
	for i := range d.state.Listeners {
		listener := &d.state.Listeners[i]
		if listenerFilter != nil && listener.Name != *listenerFilter {
			continue
		}
		listenerConfig, ok := config.Listeners[listener.Name]
		if !ok {
			listenerConfig = quota.ListenerConfig{MaxConnections: quota.Unlimited, CreationRate: quota.Unlimited}
		}
		rows = append(rows,
			d.limitRow(quota.ListenerMaxConnections, listener.Name, listenerConfig.MaxConnections,
				float64(listener.Connections)),
			d.limitRow(quota.ListenerConnectionRate, listener.Name, listenerConfig.CreationRate, listener.CreationRate))
	}
	ipRateRow := d.limitRow(quota.IPConnectionRate, "", d.state.IPDefaultRate, d.maxIPRate)
	ipRateRow.Source, ipRateRow.SetBy = quotaSource(d.state.IPDefaultRate != quota.Unlimited)
	ipConnectionsRow := d.limitRow(quota.MaxConnectionsPerIP, "", config.MaxPerIP, float64(d.maxIPConnections))
	return append(rows, ipConnectionsRow, ipRateRow)
}

// limitRow returns the response row of one limit, with the configured value and the current usage. listener is ""
// unless the limit belongs to a listener.
func (d *limitsDescriber) limitRow(
	limit quota.Limit, listener string, value int, inUse float64,
) protocol.DescribeLimitsResponseLimit {
	row := protocol.DescribeLimitsResponseLimit{
		Name: limit.String(), ListenerName: listener, Unit: limitUnit(limit), Scope: limitScope(limit),
		Value: int64(value),
		InUse: inUse, CountedBy: protocol.CountedByBroker, Exactness: protocol.ExactnessExact,
	}
	row.Source, row.SetBy = d.configs.valueSource(listener, limit.String())
	return row
}

// limitUnit returns the unit of a limit's value, as responses show it.
func limitUnit(l quota.Limit) string {
	switch l {
	case quota.ConnectionRate, quota.ListenerConnectionRate, quota.IPConnectionRate:
		return "connections/s"
	default:
		return "connections"
	}
}

// limitScope returns whether a limit applies to the broker, a listener or an address, or "" for [quota.None].
func limitScope(l quota.Limit) string {
	switch l {
	case quota.None:
		return ""
	case quota.ListenerMaxConnections, quota.ListenerConnectionRate:
		return protocol.ScopeListener
	case quota.MaxConnectionsPerIP, quota.IPConnectionRate:
		return protocol.ScopeAddress
	default:
		return protocol.ScopeBroker
	}
}

// limitName returns the name that responses use for a limit, or "" for quota.None.
func limitName(l quota.Limit) string {
	if l == quota.None {
		return ""
	}
	return l.String()
}

// valueSource returns the level that a config's value comes from, and the name of the config that sets it. If listener
// (upper case) is not "", a config with that listener's prefix at any level takes precedence over the config without a
// prefix.
func (b *brokerConfigs) valueSource(listener, name string) (source, config string) {
	const sensitive = false
	var synonyms []dynamicconfig.Synonym
	if listener != "" {
		synonyms = b.levels().Synonyms(dynamicconfig.Prefix(listener)+name, sensitive)
	}
	if len(synonyms) == 0 {
		synonyms = b.levels().Synonyms(name, sensitive)
	}
	if len(synonyms) == 0 {
		return protocol.SourceDefault, ""
	}
	switch synonyms[0].Source {
	case kmsg.ConfigSourceDynamicBrokerConfig:
		return protocol.SourceDynamicBroker, synonyms[0].Name
	case kmsg.ConfigSourceDynamicDefaultBrokerConfig:
		return protocol.SourceDynamicDefault, synonyms[0].Name
	case kmsg.ConfigSourceStaticBrokerConfig:
		return protocol.SourceStatic, synonyms[0].Name
	default:
		return protocol.SourceDefault, ""
	}
}

// quotaSource is like [brokerConfigs.valueSource] for the per-IP connection rate, which is a client quota rather than a
// broker config.
func quotaSource(quotaExists bool) (source, config string) {
	if quotaExists {
		return protocol.SourceClientQuota, quota.IPConnectionRate.String()
	}
	return protocol.SourceDefault, ""
}

// listenerRows returns a row for each listener, or only for the listener that listenerFilter names. A row has the
// listener's connections, any connection that waits for a limit, and the accept queue.
func (d *limitsDescriber) listenerRows(
	ctx context.Context, listenerFilter *string,
) []protocol.DescribeLimitsResponseListener {
	var rows []protocol.DescribeLimitsResponseListener
	// The kernel's report lists every socket, so it is requested at most once.
	kernelPorts := sync.OnceValue(func() map[string]*protocol.DescribeKernelResponsePort { return d.kernelPorts(ctx) })
	counts := d.server.opts.Counts()
	for i := range d.state.Listeners {
		listener := &d.state.Listeners[i]
		if listenerFilter != nil && listener.Name != *listenerFilter {
			continue
		}
		row := protocol.DescribeLimitsResponseListener{
			ListenerName: listener.Name, TLS: listener.TLS, Protected: listener.Protected,
			Connections: int64(listener.Connections),
			Blocked:     listener.Blocked.Mean, BlockedOneMinute: listener.Blocked.OneMinute,
			BlockedFiveMinutes:    listener.Blocked.FiveMinute,
			BlockedFifteenMinutes: listener.Blocked.FifteenMinute,
			Next:                  d.forecastNext(listener),
		}
		if waiter := listener.Waiting; waiter != nil {
			row.Held = &protocol.DescribeLimitsResponseHeld{
				Address: network.JavaAddr(waiter.Addr), Since: waiter.Since.UnixMilli(),
				WaitsFor: limitName(waiter.Limit), Scope: limitScope(waiter.Limit),
				DelayMillis: waiter.Delay.Milliseconds(),
			}
		}
		index := slices.IndexFunc(counts, func(count network.ListenerCounts) bool {
			return count.Listener.Name == listener.Name
		})
		if index >= 0 {
			count := &counts[index]
			row.SecurityProtocol, row.Port = count.Listener.Protocol.String(), int32(count.Bound.Port())
			row.Throttled, row.Queued = count.Throttled, count.Queued
			row.AcceptQueue = d.acceptQueue(listener.Name, kernelPorts()[listener.Name])
		}
		rows = append(rows, row)
	}
	return rows
}

// kernelPorts returns the ports of the kernel's report, keyed by listener name. The map is empty if kernel accounting
// is off or the report fails.
func (d *limitsDescriber) kernelPorts(ctx context.Context) map[string]*protocol.DescribeKernelResponsePort {
	ports := map[string]*protocol.DescribeKernelResponsePort{}
	if d.server.opts.Kernel == nil {
		return ports
	}
	report, err := d.server.opts.Kernel.Report(ctx)
	if err != nil {
		return ports
	}
	for i := range report.Ports {
		ports[report.Ports[i].ListenerName] = &report.Ports[i]
	}
	return ports
}

// acceptQueue describes a listener's accept queue. It reads the length and the backlog from the listening socket, which
// needs no privileges. If that read fails, both numbers come from kernelPort. The number of overflows is known only
// from kernelPort, and is -1 otherwise. kernelPort is nil if kernel accounting has no report for the listener.
func (d *limitsDescriber) acceptQueue(
	listener string, kernelPort *protocol.DescribeKernelResponsePort,
) protocol.DescribeLimitsResponseQueue {
	row := protocol.DescribeLimitsResponseQueue{
		Overflows: -1, CountedBy: protocol.CountedByKernel, Exactness: protocol.ExactnessExact,
	}
	queue, err := d.server.opts.AcceptQueue(listener)
	row.Length, row.Backlog = queue.Length, queue.Backlog
	if kernelPort != nil {
		row.Overflows = kernelPort.Overflows
	}
	if row.Overflows > 0 {
		row.Why = "only its count of overflows is an upper bound"
	}
	switch {
	case err == nil:
	case kernelPort != nil:
		row.Length, row.Backlog = kernelPort.AcceptQueue, kernelPort.Backlog
	default:
		row.Exactness, row.Why = protocol.ExactnessUnknown, err.Error()
	}
	return row
}

// forecastNext predicts what would happen if a client whose address has no connections yet connected to the listener
// now. In the forecast, Rate names the rate limit that would delay the connection, and Slot names the connection limit
// that has no room.
func (d *limitsDescriber) forecastNext(listener *quota.ListenerState) protocol.DescribeLimitsResponseNext {
	forecast, err := d.server.opts.Limits.Forecast(listener.Name, netip.Addr{})
	if err != nil { // the listener was removed meanwhile
		return protocol.DescribeLimitsResponseNext{Outcome: protocol.NextClosedAtOnce}
	}
	// Another connection, the waiter, is already held by a limit, and a new connection would queue behind the waiter.
	if waiter := listener.Waiting; waiter != nil {
		// Until its delay is over, the waiter is held by a rate limit. Afterwards the waiter needs a free connection
		// slot.
		if remaining := waiter.Delay - time.Since(waiter.Since); remaining > 0 {
			forecast.Delay += remaining
			if forecast.Rate == quota.None {
				forecast.Rate = waiter.Limit
			}
		} else if forecast.Slot == quota.None {
			forecast.Slot = waiter.Limit
		}
	}
	switch {
	case forecast.Slot != quota.None:
		return protocol.DescribeLimitsResponseNext{
			Outcome: protocol.NextWaitsForSlot, Limit: forecast.Slot.String(), Scope: limitScope(forecast.Slot),
			Millis: forecast.Delay.Milliseconds(),
		}
	case forecast.Delay > 0:
		return protocol.DescribeLimitsResponseNext{
			Outcome: protocol.NextWaitsForRate, Limit: forecast.Rate.String(), Scope: limitScope(forecast.Rate),
			Millis: forecast.Delay.Milliseconds(),
		}
	}
	return perIPOutcome(forecast)
}

// perIPOutcome returns the outcome for the next connection, considering only the per-IP limits of the forecast.
func perIPOutcome(forecast quota.Forecast) protocol.DescribeLimitsResponseNext {
	switch {
	case forecast.IPDelay > 0:
		return protocol.DescribeLimitsResponseNext{
			Outcome: protocol.NextHeldThenShut, Limit: quota.IPConnectionRate.String(), Scope: protocol.ScopeAddress,
			Millis: forecast.IPDelay.Milliseconds(),
		}
	case forecast.TooMany:
		return protocol.DescribeLimitsResponseNext{
			Outcome: protocol.NextClosedAtOnce, Limit: quota.MaxConnectionsPerIP.String(), Scope: protocol.ScopeAddress,
		}
	}
	return protocol.DescribeLimitsResponseNext{Outcome: protocol.NextAdmitted}
}

// addAddressRows adds the client addresses that match filter to resp, sorted by number of connections, highest first.
// An address is listed if it has connections, has recently connected under a rate quota, or has its own limit. The
// limit parameter caps the number of rows, up to maxAddressRows, and 0 selects the default. addAddressRows also sets
// d.maxIPConnections and d.maxIPRate.
func (d *limitsDescriber) addAddressRows(resp *protocol.DescribeLimitsResponse, filter *connFilter, limit int) {
	if limit == 0 {
		limit = defaultAddressRows
	}
	type row struct {
		addr        netip.Addr
		connections int
		perSecond   float64
	}
	byAddress := map[netip.Addr]*row{}
	rowFor := func(addr netip.Addr) *row {
		if byAddress[addr] == nil {
			byAddress[addr] = &row{addr: addr}
		}
		return byAddress[addr]
	}
	d.server.opts.Limits.EachIP(func(addr netip.Addr, connections int) bool {
		if _, hasOverride := d.state.Config.PerIP[addr]; !hasOverride {
			d.maxIPConnections = max(d.maxIPConnections, connections)
		}
		rowFor(addr).connections = connections
		return true
	})
	d.server.opts.Limits.EachIPRate(func(addr netip.Addr, perSecond float64) bool {
		if _, hasOverride := d.state.IPRates[addr]; !hasOverride {
			d.maxIPRate = max(d.maxIPRate, perSecond)
		}
		rowFor(addr).perSecond = perSecond
		return true
	})
	// An address with its own limit or rate gets a row even if it has never connected.
	for addr := range d.state.Config.PerIP {
		rowFor(addr)
	}
	for addr := range d.state.IPRates {
		rowFor(addr)
	}
	rows := slices.DeleteFunc(slices.Collect(maps.Values(byAddress)), func(r *row) bool {
		return filter.address != nil && !filter.address.Contains(r.addr)
	})
	slices.SortFunc(rows, func(a, b *row) int {
		return cmp.Or(cmp.Compare(b.connections, a.connections), cmp.Compare(b.perSecond, a.perSecond),
			a.addr.Compare(b.addr))
	})
	resp.AddressCount = int32(min(len(rows), math.MaxInt32))
	for _, r := range rows[:min(len(rows), limit, maxAddressRows)] {
		resp.Addresses = append(resp.Addresses, d.addressRow(r.addr))
	}
}

// addressRow returns the limits and the usage of one client address, and what would happen to the next connection from
// that address.
func (d *limitsDescriber) addressRow(addr netip.Addr) protocol.DescribeLimitsResponseAddress {
	state := d.server.opts.Limits.IP(addr)
	row := protocol.DescribeLimitsResponseAddress{
		Address: network.JavaAddr(addr), Connections: int64(state.Connections), Max: int64(state.Max),
		Rate: int64(state.Rate), RateOwn: state.RateOverride, InUseRate: state.CreationRate,
		Next: protocol.DescribeLimitsResponseNext{Outcome: protocol.NextAdmitted},
	}
	limitConfig := quota.MaxConnectionsPerIP.String()
	if state.Override {
		limitConfig = perIPOverrides
	}
	row.MaxSource, row.MaxSetBy = d.configs.valueSource("", limitConfig)
	row.RateSource, _ = quotaSource(state.RateOverride || state.Rate != quota.Unlimited)
	// Per-IP limits are the same on every listener, so the forecast for the first listener will do.
	if len(d.state.Listeners) > 0 {
		if forecast, err := d.server.opts.Limits.Forecast(d.state.Listeners[0].Name, addr); err == nil {
			row.Next = perIPOutcome(forecast)
		}
	}
	return row
}
