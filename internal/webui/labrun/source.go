//go:build linux

package labrun

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/kernelsource"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/observe/labfeed"
	"github.com/brokerlab/brokerlab/internal/serverconfig"
	"github.com/brokerlab/brokerlab/internal/webui"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

const (
	// sampleTime bounds one sample of all brokers.
	sampleTime = 10 * time.Second
	// countsTime is how long the counts that a broker gave the run stand for the present.
	countsTime = 2 * time.Second
)

// source reads the brokers of one lab without connecting to them.
type source struct {
	lab    string
	latest *atomic.Pointer[update]
	tables Tables
}

// Table implements [webui.Source], as do Detail and Sample.
func (s *source) Table(sample *observe.Sample, query url.Values) (*webui.Table, error) {
	return s.tables.Table(sample, query)
}

func (s *source) Detail(_ context.Context, sample *observe.Sample, query url.Values) (*webui.Detail, error) {
	return s.tables.Detail(sample, query)
}

func (s *source) Sample(ctx context.Context) *observe.Sample {
	ctx, cancel := context.WithTimeout(ctx, sampleTime)
	defer cancel()
	lab, err := netlab.Open(s.lab, netlab.Options{})
	if err != nil {
		return &observe.Sample{Err: err}
	}
	status, err := lab.Inspect(ctx)
	if err != nil {
		return &observe.Sample{Err: err}
	}
	sample := &observe.Sample{}
	for i, n := range lab.Nodes() {
		if !slices.Contains(lab.Topology().ClientBrokers(), n.Name) {
			continue
		}
		r := reading{node: n}
		err := r.read(ctx, lab, &status.Nodes[i])
		r.add(s.latest.Load().State) // after the read, which takes longer
		b := r.broker()
		b.Err, sample.Brokers = err, append(sample.Brokers, b)
	}
	return sample
}

// reading is what is known of one broker.
type reading struct {
	node      *netlab.Node
	listing   kafkalist.Result
	kernel    broker.KernelReport
	kernelErr error
	configs   map[string]string
	counts    labfeed.Counts // zero if the run does not ask the broker
}

func (r *reading) read(ctx context.Context, lab *netlab.Lab, n *netlab.NodeStatus) error {
	switch {
	case n.State == netlab.StateNew: // also what a lab without its owner process says
		return errors.New("it is not running")
	case n.PID == 0:
		return fmt.Errorf("its state is %q", n.State)
	}
	lister, err := kafkalist.Open(ctx, n.PID, kafkalist.Options{})
	if err != nil {
		return err
	}
	defer lister.Close() //nolint:errcheck // only read
	r.listing, err = lister.List(ctx)
	r.kernel, r.kernelErr = kernelsource.Peek(ctx, lab.KernelSocket(), n.Netns)
	return err
}

// add adds what the run knows.
func (r *reading) add(state labfeed.State) {
	r.configs, r.counts = map[string]string{}, state.Counts[r.node.Name]
	maps.Copy(r.configs, r.node.Config)
	maps.Copy(r.configs, state.Configs[r.node.Name])
}

func (r *reading) broker() *observe.Broker {
	b := &observe.Broker{Name: r.node.Name, ID: kafkalist.UnknownNode, Fields: observe.RunFields, Sources: r.sources()}
	if id, err := strconv.ParseInt(r.node.Config["node.id"], 10, 32); err == nil {
		b.ID = int32(id)
	}
	for _, l := range r.node.AllListeners() {
		rows := slices.DeleteFunc(slices.Clone(r.listing.Rows), func(c kafkalist.Row) bool { return !onListener(l, c.Local) })
		for i := range rows {
			rows[i].NodeID, rows[i].ListenerName, rows[i].SecurityProtocol = b.ID, l.Name, l.Protocol
		}
		b.Connections, b.Listeners = append(b.Connections, rows...), append(b.Listeners, r.listener(l, len(rows)))
	}
	b.Totals = []observe.Listener{r.total("All listeners", kafkalimits.MaxConnections, b.Listeners)}
	tls := slices.DeleteFunc(slices.Clone(b.Listeners), func(l observe.Listener) bool { return !l.UsesTLS() })
	if len(tls) > 0 && r.node.Kind == topology.Broker {
		b.Totals = append(b.Totals, r.total("TLS listeners", kafkalimits.MaxSSLConnections, tls))
	}
	r.markFull(b)
	return b
}

// markFull marks the rows that have reached their own limit, and the listeners that share a full total.
func (r *reading) markFull(b *observe.Broker) {
	var held, heldTLS, acceptorsTLS int64
	for i := range b.Listeners {
		l := &b.Listeners[i]
		own := r.mark(l, 0, 1)
		if held += own; l.UsesTLS() {
			heldTLS, acceptorsTLS = heldTLS+own, acceptorsTLS+1
		}
	}
	if len(b.Totals) > 1 {
		held += r.mark(&b.Totals[1], heldTLS, acceptorsTLS-heldTLS)
	}
	r.mark(&b.Totals[0], held, 0)
	for i := range b.Listeners {
		for k := range b.Totals {
			if l := &b.Listeners[i]; l.Full == "" && l.Shares(&b.Totals[k]) {
				l.Full = b.Totals[k].Full
			}
		}
	}
}

// mark marks a row that has reached its limit without the sockets that are held for a narrower one. It returns how many more are
// held for this limit: each acceptor may hold one, which has no slot but is among the accepted sockets.
func (r *reading) mark(l *observe.Listener, held, acceptors int64) int64 {
	over := l.Broker.N - held - l.Limit.Value
	if !l.Broker.Known || l.Limit.Name == "" || over < 0 {
		return 0
	}
	l.Full = fmt.Sprintf("%s=%d", l.Limit.Name, l.Limit.Value)
	if !r.counts.At.IsZero() { // the broker's own counts have no held sockets
		return 0
	}
	return min(over, acceptors)
}

// onListener reports whether a local address belongs to a listener. An IPv4 and an IPv6 listener may share a port.
func onListener(l topology.Listener, local netip.AddrPort) bool {
	bound, err := netip.ParseAddr(l.Host)
	return local.Port() == l.Port && (err != nil || bound.IsUnspecified() || !local.Addr().IsValid() || bound.Unmap() == local.Addr())
}

func (r *reading) sources() []string {
	own := "Broker: sockets that its process has accepted, including any that it holds for a limit. Waiting: in the accept queue."
	if !r.counts.At.IsZero() {
		own = "Broker: its connection table, from the samples that the run takes. Waiting: in the accept queue, or held for a limit."
	}
	kernel := "Kernel: established connections, including waiting ones. Polled from the socket table, " + r.kernel.Exactness
	if r.kernel.Mode == broker.KernelModeFull {
		kernel = "Kernel: established connections, including waiting ones; TLS or plaintext by their first bytes. Counted by eBPF, " + r.kernel.Exactness
	}
	switch {
	case r.kernelErr != nil:
		kernel = "Kernel: unavailable (" + r.kernelErr.Error() + ")"
	case r.kernel.Why != "":
		kernel += " (" + r.kernel.Why + ")"
	}
	return []string{own, kernel + ".", "Limits: from the lab's configs and the run's config steps; a change by another program is not seen. " +
		"The run's own connections are included. If the runner of a scenario file holds one, max.connections is one higher than the file says."}
}

func (r *reading) listener(l topology.Listener, accepted int) observe.Listener {
	row := observe.Listener{Name: l.Name, Protocol: l.Protocol, Limit: r.limit(serverconfig.Prefix(l.Name), kafkalimits.MaxConnections)}
	row.Exempt = r.exempt(l.Name)
	held := observe.Count{Known: true, Lower: true}
	switch own, told := r.counts.Listeners[l.Name]; {
	case r.counts.At.IsZero():
		row.Broker = observe.Exactly(int64(accepted))
	case told && time.Since(r.counts.At) < countsTime:
		row.Broker, held = observe.Exactly(own.Listed), observe.Exactly(own.Held)
	}
	if i := slices.IndexFunc(r.listing.Listeners, func(s kafkalist.Listener) bool { return onListener(l, s.Address) }); i >= 0 {
		row.Waiting = held.Plus(observe.Exactly(int64(r.listing.Listeners[i].Queue)))
	}
	i := slices.IndexFunc(r.kernel.Ports, func(p broker.KernelPort) bool { return onListener(l, netip.AddrPortFrom(p.Address, p.Port)) })
	if i < 0 || r.kernel.Exactness == broker.KernelUnavailable {
		return row
	}
	p, lower := &r.kernel.Ports[i], r.kernel.Exactness != broker.KernelExact
	row.Kernel = observe.Count{N: p.Established, Known: true, Lower: lower}
	if lower = lower || p.Unknown > 0; r.kernel.Mode == broker.KernelModeFull {
		row.TLS, row.Plaintext = observe.Count{N: p.TLS, Known: true, Lower: lower}, observe.Count{N: p.Plaintext, Known: true, Lower: lower}
	}
	return row
}

// exempt reports whether a listener is the inter-broker listener, which broker-wide limits do not block if there are others.
func (r *reading) exempt(listener string) bool {
	name := cmp.Or(r.configs["inter.broker.listener.name"], r.configs["security.inter.broker.protocol"])
	if r.node.Kind != topology.Broker { // Kafka always has the lab's own listeners too
		return strings.EqualFold(listener, name)
	}
	all := r.node.AllListeners()
	return len(all) > 1 && strings.EqualFold(listener, cmp.Or(name, all[0].Name))
}

// limit returns the value of a config, which is unknown if it is not a number.
func (r *reading) limit(prefix, name string) observe.Limit {
	text, set := r.configs[prefix+name]
	if !set {
		return observe.Limit{Name: name, Value: protocol.NoLimit}
	}
	value, err := strconv.ParseInt(strings.TrimSpace(text), 10, 32)
	if err != nil {
		return observe.Limit{}
	}
	return observe.Limit{Name: name, Value: value}
}

func (r *reading) total(name, limit string, listeners []observe.Listener) observe.Listener {
	sum := listeners[0]
	sum.Name, sum.Protocol, sum.Limit = name, "", r.limit("", limit)
	for i := range listeners[1:] {
		sum.Add(&listeners[i+1])
	}
	return sum
}
