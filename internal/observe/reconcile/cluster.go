package reconcile

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe"
)

// Broker holds the comparison for each listener of one broker. Listeners is empty if kernel accounting is off.
type Broker struct {
	Node      int32    `json:"node"`
	Mode      string   `json:"mode"`
	Exactness string   `json:"exactness"`
	Why       string   `json:"why,omitempty"`
	Explained bool     `json:"explained"`
	Listeners []Result `json:"listeners"`
	Error     string   `json:"error,omitempty"` // why the broker did not respond; the comparison is then empty
}

// Cluster compares each broker's list of connections with the kernel's counts, and requests both from the broker. If
// nodes are given, it compares only those brokers.
//
// It repeats the comparison until every difference is explained, at most maxReads times, and waits for the pause
// duration in between. A difference that remains unexplained was present in every reading.
//
// The error joins an [admin.BrokerError] for each broker that failed to respond. Such a broker is left out of later
// readings, and the results of the other brokers are still returned.
func Cluster(ctx context.Context, adm *admin.Client, maxReads int, pause time.Duration, nodes ...int32) ([]Broker, error) {
	r := reader{adm: adm, nodes: nodes}
	return r.compare(ctx, maxReads, pause)
}

// reader reads the connection lists and kernel counts of the brokers that have responded so far.
type reader struct {
	adm    *admin.Client
	nodes  []int32 // nil means all brokers
	failed []error
	source broker.KernelSource // if nil, each broker reports its own kernel counts
}

// compare repeats the comparison until every difference is explained, at most maxReads times.
func (r *reader) compare(ctx context.Context, maxReads int, pause time.Duration) ([]Broker, error) {
	var previous []Broker
	for n := range maxReads {
		if n > 0 {
			select {
			case <-ctx.Done():
				return nil, context.Cause(ctx)
			case <-time.After(pause):
			}
		}
		current, err := r.readBoth(ctx)
		if err != nil {
			return nil, err
		}
		if previous != nil {
			confirmAll(previous, current)
		}
		previous = current
		if !slices.ContainsFunc(current, func(b Broker) bool { return !b.Explained }) {
			break
		}
	}
	return previous, errors.Join(r.failed...)
}

// confirmAll updates current so that a difference stays unexplained only if the previous reading also had that
// unexplained difference.
func confirmAll(previous, current []Broker) {
	for i := range current {
		b := &current[i]
		b.Explained = true
		for j := range b.Listeners {
			l := &b.Listeners[j]
			*l = Confirm(findSameListener(previous, b.Node, l), l)
			b.Explained = b.Explained && l.Explained()
		}
	}
}

// findSameListener returns the node's result with the same port and listener name as the want parameter, or an empty
// result.
func findSameListener(brokers []Broker, node int32, want *Result) *Result {
	for i := range brokers {
		for j := range brokers[i].Listeners {
			l := &brokers[i].Listeners[j]
			if brokers[i].Node == node && l.Port == want.Port && l.Listener == want.Listener {
				return l
			}
		}
	}
	return &Result{}
}

// dropFailedBrokers records the broker failures in err and excludes those brokers from later requests. It returns an
// error if err is not a failure of individual brokers, if the brokers cannot be listed, or if no broker is left.
func (r *reader) dropFailedBrokers(ctx context.Context, err error) error {
	failed := admin.BrokerErrors(err)
	if len(failed) == 0 {
		return err
	}
	nodes, lookupErr := r.adm.Answering(ctx, r.nodes, err)
	if lookupErr != nil {
		return lookupErr
	}
	for _, b := range failed {
		r.failed = append(r.failed, b)
	}
	r.nodes = nodes
	if len(nodes) == 0 {
		return errors.Join(r.failed...)
	}
	return nil
}

func (r *reader) kernel(ctx context.Context) ([]*protocol.DescribeKernelResponse, error) {
	responses, err := r.adm.DescribeKernel(ctx, admin.KernelFilter{Nodes: r.nodes})
	if failed := r.dropFailedBrokers(ctx, err); failed != nil || r.source == nil {
		return responses, failed
	}
	return responses, replaceKernelCounts(ctx, r.source, responses)
}

func (r *reader) connections(ctx context.Context) ([]admin.Connection, error) {
	conns, err := r.adm.DescribeConnections(ctx, admin.DescribeFilter{Kernel: r.source == nil, Nodes: r.nodes, PageSize: observe.PageSize})
	if failed := r.dropFailedBrokers(ctx, err); failed != nil || r.source == nil {
		return conns, failed
	}
	return conns, markKnown(ctx, r.source, conns)
}

// readBoth reads the brokers' connection lists and the kernel's counts, and compares them once. It reads the counts
// before and after the lists, to find out how many connections opened or closed in between.
func (r *reader) readBoth(ctx context.Context) ([]Broker, error) {
	before, err := r.kernel(ctx)
	if err != nil {
		return nil, err
	}
	conns, err := r.connections(ctx)
	if err != nil {
		return nil, err
	}
	after, err := r.kernel(ctx)
	if err != nil {
		return nil, err
	}
	brokers := make([]Broker, 0, len(after))
	for _, resp := range after {
		b := Broker{Node: resp.NodeID, Mode: resp.Mode, Exactness: resp.Exactness, Why: resp.Why, Explained: true}
		for i := range resp.Ports {
			if resp.Mode == broker.KernelModeOff {
				break
			}
			counts := buildCounts(resp, &resp.Ports[i], conns)
			counts.Changed = countChanges(findPort(before, resp.NodeID, &resp.Ports[i]), &resp.Ports[i])
			result := Compare(counts)
			b.Explained = b.Explained && result.Explained()
			b.Listeners = append(b.Listeners, result)
		}
		brokers = append(brokers, b)
	}
	return brokers, nil
}

// findPort returns the entry of the node's response that has the same port and address as the want parameter. It
// returns an empty entry if there is none.
func findPort(responses []*protocol.DescribeKernelResponse, node int32, want *protocol.DescribeKernelResponsePort) *protocol.DescribeKernelResponsePort {
	for _, resp := range responses {
		for i := range resp.Ports {
			if resp.NodeID == node && resp.Ports[i].Port == want.Port && resp.Ports[i].Address == want.Address {
				return &resp.Ports[i]
			}
		}
	}
	return &protocol.DescribeKernelResponsePort{}
}

// countChanges returns how many connections opened or closed between two responses.
func countChanges(before, after *protocol.DescribeKernelResponsePort) int64 {
	return int64(after.Gauge.Opened - before.Gauge.Opened + after.Gauge.Closed - before.Gauge.Closed)
}

// buildCounts collects the kernel's and the broker's counts for one port of a broker.
func buildCounts(resp *protocol.DescribeKernelResponse, port *protocol.DescribeKernelResponsePort, conns []admin.Connection) *Counts {
	c := &Counts{
		Listener: port.ListenerName, Port: uint16(port.Port), Kernel: port.Gauge.Established,
		Unlisted:   Unlisted{AcceptQueue: port.AcceptQueue, Closing: port.Closing},
		LowerBound: resp.Exactness == broker.KernelLowerBound,
	}
	if b := port.Broker; b != nil {
		c.Unlisted.Held, c.Unlisted.Queued = b.Held, b.Queued
	}
	for i := range conns {
		conn := &conns[i]
		if conn.NodeID != resp.NodeID || findListenerRow(resp, conn) != port {
			continue
		}
		c.Broker++
		handshaking := conn.State == protocol.StateHandshaking || conn.State == protocol.StateAuthenticating
		if handshaking {
			c.Handshaking++
		}
		if conn.Kernel == nil {
			c.Unmatched = append(c.Unmatched, Conn{
				ID: conn.ConnectionID, Remote: parseAddrPort(conn.ClientAddress, conn.ClientPort), Cookie: conn.SocketCookie,
				Handshaking: handshaking, Closing: conn.State == protocol.StateClosing,
			})
		}
	}
	return c
}

// findListenerRow returns the entry of resp.Ports for the listener of connection c, or nil if no entry has c's local
// port. It prefers the entry with c's listener name. Its second choice is an entry without a name, which belongs to a
// listener that is being removed.
func findListenerRow(resp *protocol.DescribeKernelResponse, c *admin.Connection) (row *protocol.DescribeKernelResponsePort) {
	for i := range resp.Ports {
		switch p := &resp.Ports[i]; {
		case p.Port != c.LocalPort:
		case p.ListenerName == c.ListenerName:
			return p
		case row == nil || p.ListenerName == "":
			row = p
		}
	}
	return row
}

// parseAddrPort combines an address and a port. It returns the zero value if addr is invalid, so that the connection is
// identified only by its ID.
func parseAddrPort(addr string, port int32) netip.AddrPort {
	a, err := netip.ParseAddr(addr)
	if err != nil {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(a, uint16(port))
}
