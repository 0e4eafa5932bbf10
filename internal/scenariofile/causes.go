package scenariofile

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// causes is what keeps clients out at the end of a step.
type causes struct {
	lines []string
	// isCertain is false if there are at most full limits and accept queues, which a lack of CPU time causes too.
	isCertain bool
	full      []verdict.FullLimit
}

// findCauses names what keeps clients out at the end of a step: stopped nodes, cuts, what the groups that suffered
// have met, and limits that were observed to be reached. What cannot be read is left out.
func (r *run) findCauses(ctx context.Context, began time.Time) causes {
	if ctx.Err() != nil {
		return causes{}
	}
	var lines []string
	ctx, cancel := context.WithTimeout(ctx, adminTime)
	defer cancel()
	r.progress("looking for the cause")
	for _, n := range r.live.Nodes() {
		if r.stopped[n.Name] {
			lines = append(lines, n.Name+" is stopped")
		} else if r.isPaused(n.Name) {
			lines = append(lines, n.Name+" is paused")
		}
		if now := r.located(n.Name).Addresses; !slices.Equal(now, r.lab.NodeNamed(n.Name).Addresses) {
			lines = append(lines, fmt.Sprintf("%s has moved to %s, and its old address is silent", n.Name, now[0]))
		}
	}
	if status, err := r.live.Inspect(ctx); err == nil {
		for _, c := range status.Cuts {
			lines = append(lines, fmt.Sprintf("the network between %s and %s is cut", min(c.A, c.B), max(c.A, c.B)))
		}
		lines = slices.Concat(lines, r.withoutFailover(status.Cuts), r.groupCauses(status.Links))
	}
	r.sampleBrokers(ctx)
	window := time.Duration(0)
	uncertain := 0
	var brokers []*observe.Broker
	for _, name := range r.lab.ClientBrokers() {
		b, err := r.readLimits(ctx, name)
		if err != nil {
			continue
		}
		full := b.full(plan.AsWritten(r.state, name, b.configs))
		rates := b.rates(&r.sampler.arrivals, began, len(full) == 0)
		queues := r.queueCauses(b)
		uncertain += len(queues)
		othersMayHoldSlots := len(r.named) > 0 || r.vanished // programs, or clients that have vanished
		if !othersMayHoldSlots && len(r.groups()) > 0 {
			uncertain += len(full)
		}
		brokers = append(brokers, b.usage)
		lines = slices.Concat(lines, full, b.fullAddresses(r.groups()), rates, queues)
		window = max(window, b.window())
	}
	lines = append(lines, r.addressRates(began, window)...)
	isCertain := len(lines) > uncertain || len(r.descriptors.exhausted) > 0
	return causes{lines: lines, isCertain: isCertain, full: fullLimits(brokers, r.groups())}
}

// brokerLimits is a running broker's limits and their usage.
type brokerLimits struct {
	*protocol.DescribeLimitsResponse
	usage   *observe.Broker
	name    string
	configs map[string]string // in effect, with the runner's additions
}

// readLimits opens no Kafka connection, which a full broker would not admit.
func (r *run) readLimits(ctx context.Context, name string) (*brokerLimits, error) {
	pid, err := r.pid(ctx, name)
	if err != nil {
		return nil, err
	}
	n := r.lab.NodeNamed(name)
	configs, err := observe.NodeConfigs(r.live, n, r.sampler.Dynamic(name))
	if err != nil {
		return nil, err
	}
	lister, err := kafkalist.Open(ctx, pid, kafkalist.Options{})
	if err != nil {
		return nil, err
	}
	defer lister.Close() //nolint:errcheck // only read
	listing, err := lister.List(ctx)
	if err != nil {
		return nil, err
	}
	reading := observe.Reading{Limits: kafkalimits.WithAddresses(configs, &listing), Process: &listing}
	if n.Kind == topology.Broker {
		reading.Slots, _ = r.slots(ctx, n) // without them, the sockets count
	}
	return &brokerLimits{reading.Limits, reading.Broker(), name, configs}, nil
}

// full names the limits on open connections that have no free slot, with the keys and values of the written configs.
func (b *brokerLimits) full(written map[string]string) []string {
	setting := func(key string) string {
		if written[key] == "" { // the listener inherits it
			key = kafkalimits.MaxConnections
		}
		return key + "=" + strings.TrimSpace(written[key])
	}
	var lines []string
	for i := range b.usage.Totals {
		switch limit := b.usage.Totals[i].Limit; {
		case b.usage.Totals[i].Full == "":
		case limit.Name == observe.TLSLimit:
			lines = append(lines, fmt.Sprintf("the TLS listeners of %s are full: %s", b.name, setting(limit.Name)))
		default:
			lines = append(lines, fmt.Sprintf("%s is full: %s", b.name, setting(limit.Name)))
		}
	}
	for i := range b.usage.Listeners {
		l := &b.usage.Listeners[i]
		if l.Full != "" && l.Name != plan.RunnerListener && observe.Tightest(l, b.usage.Totals) == l {
			lines = append(lines, fmt.Sprintf("%s on %s is full: %s", l.Name, b.name, setting(l.Limit.Name)))
		}
	}
	return lines
}

func (b *brokerLimits) fullQueues() []string {
	var lines []string
	for i := range b.Listeners {
		l := &b.Listeners[i]
		if q := &l.AcceptQueue; q.Backlog > 0 && q.Length > q.Backlog { // Linux admits one more than the backlog
			key := "socket.listen.backlog.size"
			if b.number(key, q.Backlog) > q.Backlog {
				key = "net.core.somaxconn"
			}
			lines = append(lines, fmt.Sprintf("the accept queue of %s on %s is full: %s=%d", l.ListenerName, b.name, key, q.Backlog))
		}
	}
	return lines
}

// fullAddresses names the client addresses that are at their limit, unless their groups were not refused.
func (b *brokerLimits) fullAddresses(clients verdict.Groups) []string {
	const most = 3
	var lines []string
	named := slices.ContainsFunc(b.Addresses, func(a protocol.DescribeLimitsResponseAddress) bool { return kafkalimits.IsHostName(a.Address) })
	var own []netip.Addr // with an override
	for i := range b.Addresses {
		a := &b.Addresses[i]
		addr, err := netip.ParseAddr(a.Address)
		override := a.MaxSetBy == kafkalimits.PerIPOverrides
		if override {
			own = append(own, addr)
		}
		if err != nil || a.Connections < a.Max || named && !override { // an override for a host name may be that of any address
			continue
		}
		from := slices.DeleteFunc(slices.Clone(clients), func(g *verdict.Group) bool { return !comesFrom(g, addr) })
		if !slices.ContainsFunc(from, (*verdict.Group).Refused) && (len(from) > 0 || a.Connections == 0) { // without a group, it is a program's
			continue
		}
		value := strconv.FormatInt(a.Max, 10)
		if override {
			value = addr.String() + ":" + value
		}
		lines = append(lines, fmt.Sprintf("%s is at its limit on %s: %s=%s", addr, b.name, a.MaxSetBy, value))
	}
	if len(lines) > most {
		lines = append(lines[:most-1], fmt.Sprintf("%d more addresses are at their limit on %s", len(lines)-most+1, b.name))
	}
	if b.number(kafkalimits.MaxPerIP, 1) == 0 && slices.ContainsFunc(clients, func(g *verdict.Group) bool { return g.Refused() && !onlyFrom(g, own) }) {
		lines = append(lines, fmt.Sprintf("%s refuses every address without an override: %s=0", b.name, kafkalimits.MaxPerIP))
	}
	return lines
}

// rates names the creation rates that new connections exceeded during the step. accepting says that no other limit held them in the
// accept queue, where a rate does not count them.
func (b *brokerLimits) rates(seen *arrivals, began time.Time, accepting bool) []string {
	var lines []string
	for i := range b.Limits {
		l, subject := &b.Limits[i], b.name
		if l.Name != kafkalimits.CreationRate || l.Value == protocol.NoLimit || l.Scope == protocol.ScopeListener && l.SetBy == l.Name {
			continue
		}
		var ports []uint16
		for k := range b.Listeners {
			switch listener := &b.Listeners[k]; {
			case listener.ListenerName == l.ListenerName:
				ports, subject = append(ports, uint16(listener.Port)), l.ListenerName+" on "+b.name
			case l.Scope == protocol.ScopeBroker && !listener.Protected:
				ports = append(ports, uint16(listener.Port))
			}
		}
		if float64(seen.most(b.name, ports, began, b.window(), accepting)) > float64(l.Value)*b.window().Seconds() {
			lines = append(lines, fmt.Sprintf("%s has reached its connection rate: %s=%d", subject, l.SetBy, l.Value))
		}
	}
	return lines
}

// window is the shortest time over which the broker measures a rate.
func (b *brokerLimits) window() time.Duration {
	return time.Duration(max(b.number("quota.window.num", 11)-1, 1)*b.number("quota.window.size.seconds", 1)) * time.Second
}

func (b *brokerLimits) number(key string, unset int64) int64 {
	if n, err := strconv.ParseInt(b.configs[key], 10, 64); err == nil {
		return n
	}
	return unset
}

// addressRates names the connection_creation_rate quotas that refused groups exceeded. The kernel has no rate per
// address, so this takes the group's attempts as spread evenly over its addresses, the brokers, and the time up to its
// last attempt, which is at least a window.
func (r *run) addressRates(began time.Time, window time.Duration) []string {
	quotas := map[string]float64{}
	for q, rate := range r.state.Quotas() {
		if q.Name == kafkalimits.IPCreationRate {
			quotas[q.IP] = rate
		}
	}
	var lines []string
	for _, g := range r.groups() {
		entity, addresses := topology.DefaultEntity, g.Spec.Count
		if from := g.Spec.From.Addr(); onlyFrom(g, []netip.Addr{from}) {
			addresses = 1
			if _, own := quotas[from.String()]; own {
				entity = from.String()
			}
		} else if len(quotas) > 1 {
			continue // some of its addresses may have a quota of their own
		}
		rate, set := quotas[entity]
		period := max(window, g.LastAttempt.Sub(began))
		reached := g.Counts[fleet.CountAttempts] - g.Counts[fleet.CountTimeouts] - max(g.Opening-g.Open, 0)
		if set && g.Refused() && float64(reached) > rate*period.Seconds()*float64(addresses*len(r.lab.ClientBrokers())) {
			lines = append(lines, fmt.Sprintf("group %s has exceeded the quota of ip %s: %s=%g", g.Spec.Name, entity, kafkalimits.IPCreationRate, rate))
		}
	}
	return lines
}

func comesFrom(g *verdict.Group, addr netip.Addr) bool {
	if len(g.Spec.Addresses) > 0 {
		return slices.Contains(g.Spec.Addresses, addr)
	}
	return slices.ContainsFunc(g.Spec.Origins(), func(o topology.Origin) bool { return o.From.Contains(addr) })
}

// onlyFrom reports whether all of the group's addresses are among these.
func onlyFrom(g *verdict.Group, addresses []netip.Addr) bool {
	other := func(a netip.Addr) bool { return !slices.Contains(addresses, a) }
	return !slices.ContainsFunc(g.Spec.Addresses, other) &&
		!slices.ContainsFunc(g.Spec.Origins(), func(o topology.Origin) bool { return !o.From.IsSingleIP() || other(o.From.Addr()) })
}
