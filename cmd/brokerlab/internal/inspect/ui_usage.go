package inspect

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// The modes of DescribeKernel that count.
const (
	kernelFull     = "full"
	kernelSockDiag = "sock_diag"
)

// describeBroker fills in a broker that is known only through requests.
func describeBroker(b *observe.Broker, r *reading) {
	for i := range r.limits.Listeners {
		b.Listeners = append(b.Listeners, r.listener(b, &r.limits.Listeners[i]))
	}
	addTotals(b, r.limits)
	if kafkalimits.FromConfigs(r.limits) {
		b.Sources = []string{"Limits: from its configs. Apache Kafka has no request for connections: on the broker's host, add --pid, " +
			"and --attach for principals and software."}
		return
	}
	b.Fields, b.Closed, b.Warnings = observe.BrokerFields, r.closed, append(b.Warnings, r.evictions...)
	b.Sources = append([]string{
		"Broker: connections that hold a slot, exact. Waiting: in the accept queue, or held for a limit. Refused: closed before admission.",
		kernelSource(r),
	}, b.Sources...)
	b.Connections = make([]kafkalist.Row, len(r.connections))
	for i := range r.connections {
		b.Connections[i] = rowOf(&r.connections[i])
	}
	markOwn(b, r)
}

func rowOf(c *admin.Connection) kafkalist.Row {
	at := func(address string, port int32) netip.AddrPort {
		a, _ := netip.ParseAddr(address) // an invalid one matches no filter
		return netip.AddrPortFrom(a.Unmap().WithZone(""), uint16(port))
	}
	return kafkalist.Row{Connection: *c, Local: at(c.LocalAddress, c.LocalPort), Remote: at(c.ClientAddress, c.ClientPort)}
}

func markOwn(b *observe.Broker, r *reading) {
	for i := range b.Connections {
		if c := &b.Connections[i]; c.SoftwareName == target.SoftwareName && r.own.Has(c.ClientPort) {
			b.Own = append(b.Own, i)
		}
	}
}

func kernelSource(r *reading) string {
	if r.kernel == nil {
		return "Kernel: unavailable (" + r.kernelErr.Error() + ")."
	}
	text := "Kernel: " + r.kernel.Exactness
	switch r.kernel.Mode {
	case kernelFull:
		text = "Kernel: established connections, including waiting ones. Those that have sent data are TLS or plaintext. Counted by eBPF, " +
			r.kernel.Exactness
	case kernelSockDiag:
		text = "Kernel: established connections, including waiting ones. Polled from the socket table, " + r.kernel.Exactness
	}
	if r.kernel.Why != "" {
		text += " (" + r.kernel.Why + ")"
	}
	return text + "."
}

func (r *reading) listener(b *observe.Broker, l *protocol.DescribeLimitsResponseListener) observe.Listener {
	name := textfmt.Shown(l.ListenerName)
	row := observe.Listener{Name: name, Protocol: l.SecurityProtocol, Limit: uiLimit(r.limits, kafkalimits.MaxConnections, l.ListenerName)}
	if kafkalimits.FromConfigs(r.limits) {
		return row
	}
	row.Broker, row.Refused = observe.Exactly(l.Connections), refusedOn(r.closed, l.ListenerName)
	row.Waiting = observe.Count{N: l.AcceptQueue.Length + l.Throttled, Known: true, Lower: l.AcceptQueue.Exactness != protocol.ExactnessExact}
	if l.Held != nil {
		row.Waiting.N++
	}
	if row.Waiting.Lower {
		b.Sources = append(b.Sources, "The accept queue of "+name+" is "+l.AcceptQueue.Exactness+": "+l.AcceptQueue.Why+".")
	}
	switch l.Next.Outcome {
	case protocol.NextAdmitted:
	case protocol.NextWaitsForSlot:
		row.Full = fullAt(r.limits, l.Next.Limit, l.Next.Scope, l.ListenerName)
	default:
		b.Warnings = append(b.Warnings, "The next connection to "+name+" from a new address: "+observe.NextPhrase(&l.Next)+".")
	}
	if k := r.kernel; k != nil && k.Exactness != protocol.ExactnessUnknown {
		if i := slices.IndexFunc(k.Ports, func(p protocol.DescribeKernelResponsePort) bool { return p.ListenerName == l.ListenerName }); i >= 0 {
			g, lower := &k.Ports[i].Gauge, k.Exactness != protocol.ExactnessExact
			row.Kernel = observe.Count{N: g.Established, Known: true, Lower: lower}
			if lower = lower || g.Unknown > 0; k.Mode == kernelFull {
				row.TLS, row.Plaintext = observe.Count{N: g.TLS, Known: true, Lower: lower}, observe.Count{N: g.Plaintext, Known: true, Lower: lower}
			}
		}
	}
	return row
}

func refusedOn(closed *protocol.DescribeClosedConnectionsResponse, listener string) observe.Count {
	count := observe.Count{Known: true, Lower: closed.CompleteSince != 0 && closed.CompleteSince >= closed.Time-groupWindow.Milliseconds()}
	for i := range closed.Connections {
		if e := endedOf(closed, i); e.ListenerName == listener && e.refused() && e.recent(e.ClosedAt) {
			count.N++
		}
	}
	return count
}

func uiLimit(a *protocol.DescribeLimitsResponse, name, listener string) observe.Limit {
	if l := observe.LimitOf(a, name, listener); l != nil {
		return observe.Limit{Name: name, Value: l.Value}
	}
	return observe.Limit{}
}

// fullAt names a limit with its value.
func fullAt(a *protocol.DescribeLimitsResponse, name, scope, listener string) string {
	if scope != protocol.ScopeListener {
		listener = ""
	}
	return observe.LimitPhrase(name+"="+maxOf(a, name, listener), scope)
}

// addTotals sums the listeners for each broker-wide limit. A sum that would only repeat a listener's row is left out.
func addTotals(b *observe.Broker, a *protocol.DescribeLimitsResponse) {
	for i := range a.Listeners {
		b.Listeners[i].Exempt = a.Listeners[i].Protected
	}
	for _, total := range []struct{ name, limit string }{
		{"All listeners", kafkalimits.MaxConnections}, {"TLS listeners", kafkalimits.MaxSSLConnections},
	} {
		zero, members := observe.Exactly(0), 0
		sum := observe.Listener{
			Name: total.name, Limit: uiLimit(a, total.limit, ""), Broker: zero, Kernel: zero, TLS: zero, Plaintext: zero, Waiting: zero, Refused: zero,
		}
		for i := range a.Listeners {
			if l := &b.Listeners[i]; a.Listeners[i].TLS || total.limit == kafkalimits.MaxConnections {
				members++
				sum.Add(l)
			}
		}
		if reached(&sum) {
			sum.Full = fullAt(a, total.limit, protocol.ScopeBroker, "")
		}
		if sum.Limit.Name != "" && (members > 1 || members == 1 && sum.Limit.Value != protocol.NoLimit) {
			b.Totals = append(b.Totals, sum)
		}
	}
}

func reached(l *observe.Listener) bool {
	open := cmp.Or(l.Broker, l.Kernel)
	return open.Known && l.Limit.Name != "" && open.N >= l.Limit.Value
}

// describeKafka fills in a broker from a listing of its process. r has its limits, and may be nil.
func describeKafka(b *observe.Broker, listing *kafkalist.Result, r *reading) {
	b.Fields, b.Connections = observe.SocketFields, listing.Rows
	b.Sources = []string{"Kernel: sockets that the process has accepted. Waiting: in the accept queue; --attach adds the sockets that Kafka holds " +
		"for a limit, and its own count. Kafka keeps no record of refused connections."}
	if listing.Agent {
		b.Fields = observe.AgentFields
		b.Sources = []string{"Broker: channels, read by the agent. Kernel: sockets that the process has accepted. " +
			"Waiting: in the accept queue, or accepted but without a channel. Kafka keeps no record of refused connections."}
	}
	rest := slices.Clone(listing.Listeners)
	if r != nil && r.limits != nil {
		for i := range r.limits.Listeners {
			l := &r.limits.Listeners[i]
			row := observe.Listener{}
			same := func(at kafkalist.Listener) bool {
				return int32(at.Address.Port()) == l.Port && (at.Name == "" || at.Name == l.ListenerName)
			}
			if k := slices.IndexFunc(rest, same); k >= 0 && !slices.ContainsFunc(rest[k+1:], same) {
				row, rest = kafkaListener(listing, &rest[k]), slices.Delete(slices.Clone(rest), k, k+1)
			}
			row.Name, row.Protocol = textfmt.Shown(l.ListenerName), l.SecurityProtocol
			row.Limit = uiLimit(r.limits, kafkalimits.MaxConnections, l.ListenerName)
			b.Listeners = append(b.Listeners, row)
		}
		addTotals(b, r.limits)
		markFull(b, r.limits)
		markOwn(b, r)
		if len(rest) > 0 && len(b.Totals) > 0 {
			b.Sources = append(b.Sources, "The sums leave out other ports of the process, such as the controller's.")
		}
	}
	for i := range rest {
		if !listing.Agent || rest[i].Name != "" {
			b.Listeners = append(b.Listeners, kafkaListener(listing, &rest[i]))
		}
	}
}

// markFull derives from the counts which of Kafka's listeners are full. Kafka does not say.
func markFull(b *observe.Broker, a *protocol.DescribeLimitsResponse) {
	for i := range a.Listeners {
		switch l := &b.Listeners[i]; {
		case reached(l):
			l.Full = fullAt(a, kafkalimits.MaxConnections, protocol.ScopeListener, a.Listeners[i].ListenerName)
		case len(b.Totals) > 0 && !a.Listeners[i].Protected:
			l.Full = b.Totals[0].Full
		}
	}
}

func kafkaListener(listing *kafkalist.Result, l *kafkalist.Listener) observe.Listener {
	row := observe.Listener{
		Name: textfmt.Shown(cmp.Or(l.Name, "port "+strconv.Itoa(int(l.Address.Port())))), Protocol: l.Protocol, Kernel: observe.Exactly(int64(l.Connections)),
		Waiting: observe.Count{N: int64(l.Queue), Known: true, Lower: !listing.Agent || listing.Incomplete},
	}
	if l.Name == "" && !l.Address.Addr().IsUnspecified() {
		row.Name = l.Address.String()
	}
	if !listing.Agent {
		return row
	}
	row.Broker = observe.Count{Known: true, Lower: listing.Incomplete}
	for i := range listing.Rows {
		switch c := &listing.Rows[i]; {
		case c.Local.Port() != l.Address.Port() || !l.Address.Addr().IsUnspecified() && c.Local.Addr() != l.Address.Addr():
		case c.State != kafkalist.StateNoChannel:
			row.Broker.N++
		case !listing.Incomplete:
			row.Waiting.N++
		}
	}
	return row
}
