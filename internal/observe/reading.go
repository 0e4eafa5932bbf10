package observe

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
)

// kernelFull is the mode of DescribeKernel in which eBPF counts. Package broker, which names it, needs Linux.
const kernelFull = "full"

// Reading is what the sources of one broker returned. Each part may be missing.
type Reading struct {
	// Limits is from DescribeLimits, or from [kafkalimits] for a broker that is known by its configs.
	Limits *protocol.DescribeLimitsResponse
	// Process is a listing of the broker's process.
	Process *kafkalist.Result
	// Slots is the broker's own count by listener, if that is known although Limits is from configs.
	Slots map[string]protocol.DescribeKernelResponseBroker
	// Kernel is from DescribeKernel, or the kernel's counts in that form. KernelErr is why it is missing.
	Kernel    *protocol.DescribeKernelResponse
	KernelErr error

	Connections []*Row // from DescribeConnections
	Closed      *protocol.DescribeClosedConnectionsResponse
}

// Broker returns the model of the broker. The caller adds its name, ID and time.
func (r *Reading) Broker() *Broker {
	b := &Broker{Closed: r.Closed, Connections: r.Connections, Kernel: r.established()}
	var rest []kafkalist.Listener // of the process, without those that Limits names
	switch {
	case r.Process != nil:
		b.Fields, b.Connections, rest = kafkalist.SocketFields, kafkalist.Pointers(r.Process.Rows), slices.Clone(r.Process.Listeners)
		if r.Process.Agent {
			b.Fields = kafkalist.AgentFields
		}
	case r.Closed != nil:
		b.Fields = kafkalist.BrokerFields
	}
	b.Sources = r.sources()
	if r.Limits != nil {
		waits := map[string]bool{}
		for i := range r.Limits.Listeners {
			l := &r.Limits.Listeners[i]
			row := r.listener(b, l, &rest)
			b.Listeners, waits[row.Name] = append(b.Listeners, row), l.Next.Outcome == protocol.NextWaitsForSlot
		}
		r.addTotals(b)
		if r.countsSockets() {
			b.findHeld()
		}
		b.markFull(waits)
	}
	if len(rest) > 0 && len(b.Totals) > 0 {
		b.Sources = append(b.Sources, "The sums leave out other ports of the process, such as the controller's.")
	}
	for i := range rest {
		row := r.socket(&rest[i])
		if !r.Process.Agent {
			row.Broker = Count{} // without its limit, a held socket cannot be told from a served one
		}
		if !r.Process.Agent || rest[i].Name != "" {
			b.Listeners = append(b.Listeners, row)
		}
	}
	return b
}

func (r *Reading) exact() bool { return r.Limits != nil && !kafkalimits.FromConfigs(r.Limits) }

// countsSockets reports whether the only count of connections is that of the sockets that the process has accepted.
func (r *Reading) countsSockets() bool {
	return !r.exact() && r.Slots == nil && (r.Process == nil || !r.Process.Agent)
}

// listener returns the row of a listener, and removes its socket from rest.
func (r *Reading) listener(b *Broker, l *protocol.DescribeLimitsResponseListener, rest *[]kafkalist.Listener) Listener {
	q := &l.AcceptQueue
	row := Listener{Broker: CountOf(l.Connections)}
	queue := Count{N: q.Length, Known: q.Exactness != protocol.ExactnessUnknown, Lower: q.Exactness != protocol.ExactnessExact || q.Length > q.Backlog}
	same := func(at kafkalist.Listener) bool {
		return int32(at.Address.Port()) == l.Port && (at.Name == "" || at.Name == l.ListenerName)
	}
	switch k := slices.IndexFunc(*rest, same); {
	case r.exact():
		if row.Waiting, row.Waiting.N = queue, queue.N+l.Throttled; l.Held != nil {
			row.Waiting.N++
		}
		row.Waiting.Known = row.Waiting.Known || row.Waiting.N > 0
		r.noteWaits(b, l)
	case k >= 0 && !slices.ContainsFunc((*rest)[k+1:], same):
		row, *rest = r.socket(&(*rest)[k]), slices.Delete(*rest, k, k+1)
	default:
		row.Waiting = queue.Plus(Count{Known: true, Lower: true})
	}
	if own, ok := r.Slots[l.ListenerName]; ok {
		row.Broker, row.Waiting = Exactly(own.Listed), queue.Plus(Exactly(own.Held))
	}
	row.Name, row.Protocol, row.Exempt = textfmt.Printable(l.ListenerName), l.SecurityProtocol, l.Protected
	row.Limit = limitOf(r.Limits, kafkalimits.MaxConnections, l.ListenerName)
	if r.Closed != nil {
		row.Refused = refusedOn(r.Closed, l.ListenerName)
	}
	r.addKernel(&row, l)
	return row
}

func (*Reading) noteWaits(b *Broker, l *protocol.DescribeLimitsResponseListener) {
	name := textfmt.Printable(l.ListenerName)
	if q := &l.AcceptQueue; q.Exactness != protocol.ExactnessExact {
		b.Sources = append(b.Sources, "The accept queue of "+name+" is "+q.Exactness+": "+q.Why+".")
	}
	if l.Next.Outcome != protocol.NextAdmitted && l.Next.Outcome != protocol.NextWaitsForSlot {
		b.Warnings = append(b.Warnings, "The next connection to "+name+" from a new address: "+NextPhrase(&l.Next)+".")
	}
}

// socket returns the row of a listening socket of the process. If its accept queue is full, the kernel drops further clients.
func (r *Reading) socket(l *kafkalist.Listener) Listener {
	p := r.Process
	row := Listener{
		Name: textfmt.Printable(cmp.Or(l.Name, "port "+strconv.Itoa(int(l.Address.Port())))), Protocol: l.Protocol,
		Broker: Exactly(int64(l.Connections)), Kernel: Exactly(int64(l.Connections + l.Queue)),
		Waiting: Count{N: int64(l.Queue), Known: true, Lower: !p.Agent || p.Incomplete || l.Backlog > 0 && l.Queue > l.Backlog},
	}
	if l.Name == "" && !l.Address.Addr().IsUnspecified() {
		row.Name = l.Address.String()
	}
	if !p.Agent {
		return row
	}
	row.Broker = Count{Known: true, Lower: p.Incomplete}
	for i := range p.Rows {
		switch c := &p.Rows[i]; {
		case c.Local.Port() != l.Address.Port() || !l.Address.Addr().IsUnspecified() && c.Local.Addr() != l.Address.Addr():
		case c.State != kafkalist.StateNoChannel:
			row.Broker.N++
		case !p.Incomplete:
			row.Waiting.N++
		}
	}
	return row
}

// established sums the kernel's ports, without the sockets that the broker has closed.
func (r *Reading) established() Count {
	if r.Kernel == nil || r.Kernel.Exactness == protocol.ExactnessUnknown {
		return Count{}
	}
	sum := Count{Known: true, Lower: r.Kernel.Exactness != protocol.ExactnessExact}
	for i := range r.Kernel.Ports {
		sum.N += max(r.Kernel.Ports[i].Gauge.Established-r.Kernel.Ports[i].Closing, 0)
	}
	return sum
}

func (r *Reading) addKernel(row *Listener, l *protocol.DescribeLimitsResponseListener) {
	k := r.Kernel
	if k == nil || k.Exactness == protocol.ExactnessUnknown {
		return
	}
	ports := slices.DeleteFunc(slices.Clone(k.Ports), func(p protocol.DescribeKernelResponsePort) bool {
		return p.ListenerName != l.ListenerName && (p.ListenerName != "" || p.Port != l.Port)
	})
	if len(ports) != 1 { // an IPv4 and an IPv6 listener may share a port
		return
	}
	g, lower := &ports[0].Gauge, k.Exactness != protocol.ExactnessExact
	closing := ports[0].Closing // the kernel does not say which of these had TLS
	row.Kernel = Count{N: max(g.Established-closing, 0), Known: true, Lower: lower}
	if lower = lower || g.Unknown > 0 || closing > 0; k.Mode == kernelFull {
		row.TLS = Count{N: max(g.TLS-closing, 0), Known: true, Lower: lower}
		row.Plaintext = Count{N: max(g.Plaintext-closing, 0), Known: true, Lower: lower}
	}
}

// DroppedRecently reports whether a broker may have dropped closed connections from within [kafkalist.Window].
func DroppedRecently(a *protocol.DescribeClosedConnectionsResponse) bool {
	return a.CompleteSince != 0 && a.CompleteSince >= a.Time-kafkalist.Window.Milliseconds()
}

func refusedOn(a *protocol.DescribeClosedConnectionsResponse, listener string) Count {
	count := Count{Known: true, Lower: DroppedRecently(a)}
	for i := range a.Connections {
		if c := &a.Connections[i]; c.ListenerName == listener && c.ConnectionID == "" && c.ClosedAt >= a.Time-kafkalist.Window.Milliseconds() {
			count.N++
		}
	}
	return count
}

// addTotals sums the listeners for each broker-wide limit. A sum that would only repeat a listener's row is left out.
func (r *Reading) addTotals(b *Broker) {
	for _, total := range [][2]string{{"All listeners", kafkalimits.MaxConnections}, {"TLS listeners", TLSLimit}} {
		zero, members := Exactly(0), 0
		sum := Listener{Name: total[0], Limit: limitOf(r.Limits, total[1], ""), Broker: zero, Kernel: zero, TLS: zero, Plaintext: zero, Waiting: zero, Refused: zero}
		for i := range b.Listeners {
			if l := &b.Listeners[i]; l.countsFor(total[1]) {
				members++
				sum.Add(l)
			}
		}
		if sum.Limit.Name == "" || members == 0 || members == 1 && !sum.Limit.Set() {
			continue
		}
		if used := FindLimit(r.Limits, total[1], "").InUse; r.Process == nil && r.Slots == nil && !math.IsNaN(used) {
			sum.Broker = Exactly(int64(used)) // with the listeners that a filter has left out
		}
		b.Totals = append(b.Totals, sum)
	}
}

// sources says where the counts come from.
func (r *Reading) sources() []string {
	const waiting = " Waiting: in the accept queue, or held for a limit or a rate."
	var all []string
	switch {
	case r.exact():
		all = append(all, "Broker: connections that hold a slot, exact."+waiting+" Refused: closed before admission.")
	case r.Slots != nil:
		all = append(all, "Broker: connections that hold a slot, from its connection table."+waiting)
	case r.Process == nil:
		return []string{"Limits: from its configs. Apache Kafka has no request for connections: on the broker's host, add --pid, " +
			"and --attach for principals and software."}
	case r.Process.Agent:
		all = append(all, "Broker: channels, read by the agent."+waiting+" Kafka keeps no record of refused connections.")
	case r.Limits == nil:
		all = append(all, "Waiting: in the accept queue; --attach adds the sockets that Kafka holds for a limit, and its own count.")
	default:
		all = append(all, "Broker: approximate, from the sockets that the process has accepted. One per listener beyond a limit counts as "+
			"waiting; those held for a rate cannot be told apart."+waiting)
	}
	why := ""
	if r.KernelErr != nil {
		why = " eBPF is unavailable (" + r.KernelErr.Error() + ")."
	}
	const kernel = "Kernel: established connections, including waiting ones"
	switch k := r.Kernel; {
	case k != nil && k.Exactness != protocol.ExactnessUnknown:
		how := ". Polled from the socket table, "
		if k.Mode == kernelFull {
			how = ". Those that have sent data are TLS or plaintext. Counted by eBPF, "
		}
		return append(all, kernel+how+k.Exactness+strings.TrimSuffix(" ("+k.Why+")", " ()")+".")
	case r.Process != nil:
		return append(all, kernel+": the accepted sockets and the accept queue."+why)
	case k != nil:
		return append(all, "Kernel: unavailable ("+k.Why+").")
	case r.KernelErr != nil:
		return append(all, "Kernel: unavailable ("+r.KernelErr.Error()+").")
	}
	return all
}
