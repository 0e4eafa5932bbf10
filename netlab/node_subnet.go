package netlab

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"

	"github.com/brokerlab/brokerlab/internal/base/netns"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/internal/kafka/requestlog"
	"github.com/brokerlab/brokerlab/netlab/internal/endpoint"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// lazyNetns is a network namespace of the lab that this process opens on first use.
type lazyNetns struct {
	labDir labDir
	name   string
	mu     sync.Mutex // guards ns
	ns     *netns.Handle
}

// Netns returns a handle to the namespace, and opens it on the first call. The caller must not close the handle:
// [Lab.Close] does.
func (n *lazyNetns) Netns() (*netns.Handle, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ns != nil {
		return n.ns, nil
	}
	var err error
	n.ns, err = n.labDir.openNetns(n.name)
	return n.ns, err
}

// Socket creates a non-blocking TCP socket in the namespace. The caller can bind and connect it from any thread. family
// is unix.AF_INET or unix.AF_INET6.
func (n *lazyNetns) Socket(family int) (int, error) {
	ns, err := n.Netns()
	if err != nil {
		return -1, err
	}
	return ns.Socket(family)
}

// Cookie returns the namespace's cookie, the number by which the kernel identifies it.
func (n *lazyNetns) Cookie() (uint64, error) {
	ns, err := n.Netns()
	if err != nil {
		return 0, err
	}
	return ns.Cookie()
}

func (n *lazyNetns) close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ns == nil {
		return nil
	}
	ns := n.ns
	n.ns = nil
	return ns.Close()
}

// Node is a node of a lab that has been built. It is safe for concurrent use.
type Node struct {
	topology.Node

	lazyNetns
	lab *Lab
}

// Start starts the node's program if it is not running, and waits until it is ready.
func (n *Node) Start(ctx context.Context) error { return n.runOp(ctx, opStart) }

// Stop sends SIGTERM to the node's program and waits until it has exited. It then kills any child processes that are
// left.
func (n *Node) Stop(ctx context.Context) error { return n.runOp(ctx, opStop) }

// Kill kills the node's program and its children with SIGKILL.
func (n *Node) Kill(ctx context.Context) error { return n.runOp(ctx, opKill) }

// Restart stops the node like [Node.Stop], and then starts it like [Node.Start].
func (n *Node) Restart(ctx context.Context) error { return n.runOp(ctx, opRestart) }

// RestartKafka restarts an Apache Kafka node with another release, which it runs from then on. The node keeps its data.
// If the release fails to start, the change is not rolled back. The fields of n are not updated: use [Node.Status].
func (n *Node) RestartKafka(ctx context.Context, kafka kafkahome.Home) error {
	return n.call(ctx, controlRequest{Op: opRestart, Node: n.Name, Kafka: &kafka})
}

// RestartWith restarts a broker with config merged into its static configs, where an empty value removes a key. If
// version is not empty, the node must be an Apache Kafka node, and it also switches to that release. The node keeps its
// data. The configs are not validated, and the fields of n are not updated. A cluster's engine keeps the topic and
// group configs that it got when the lab was built.
func (n *Node) RestartWith(ctx context.Context, version string, config map[string]string) error {
	req := controlRequest{Op: opRestart, Node: n.Name, Config: config}
	if version != "" {
		kafka, err := kafkahome.Find(version)
		if err != nil {
			return err
		}
		req.Kafka = &kafka
	}
	return n.call(ctx, req)
}

// Pause freezes all processes of the node, as a long garbage collection does. The kernel still acknowledges data and
// completes connections into the accept queues. Resume, Start, Stop, Kill and Restart end the pause.
func (n *Node) Pause(ctx context.Context) error { return n.runOp(ctx, opPause) }

// Resume lets a paused node run again.
func (n *Node) Resume(ctx context.Context) error { return n.runOp(ctx, opResume) }

// runOp has the lab's owner process apply an operation without arguments, such as opStop, to the node.
func (n *Node) runOp(ctx context.Context, op string) error {
	return n.call(ctx, controlRequest{Op: op, Node: n.Name})
}

// call sends req to the lab's owner process, and adds the operation and the node's name to any error.
func (n *Node) call(ctx context.Context, req controlRequest) error {
	if _, err := n.lab.dir.call(ctx, req, nil); err != nil {
		return fmt.Errorf("%s %s: %w", req.Op, n.Name, err)
	}
	return nil
}

// Status returns the node's current status.
func (n *Node) Status(ctx context.Context) (NodeStatus, error) {
	st, err := n.lab.Inspect(ctx)
	if err != nil {
		return NodeStatus{}, err
	}
	for i := range st.Nodes {
		if st.Nodes[i].Name == n.Name {
			return st.Nodes[i], nil
		}
	}
	return NodeStatus{}, fmt.Errorf("lab %s has no node %s", n.lab.Name(), n.Name)
}

// LogPath returns the path of the file that collects the output of the node's program across restarts.
func (n *Node) LogPath() string { return n.lab.dir.path("nodes", n.Name, "log") }

// LogForReport returns the node's log without Kafka's request log, which holds credentials.
func (n *Node) LogForReport() (string, error) {
	text, err := os.ReadFile(n.LogPath())
	return requestlog.Remove(string(text)), err
}

// AllListeners returns a broker's configured listeners, followed by one for each exposed port.
func (n *Node) AllListeners() []topology.Listener { return endpoint.Listeners(&n.Node) }

// Port returns the port of the broker's listener with this name, ignoring case.
func (n *Node) Port(listener string) (uint16, error) {
	for _, l := range endpoint.Listeners(&n.Node) {
		if strings.EqualFold(l.Name, listener) {
			return l.Port, nil
		}
	}
	return 0, fmt.Errorf("node %s has no listener %s", n.Name, listener)
}

// Subnet is a client network of a lab that has been built. It is safe for concurrent use.
type Subnet struct {
	topology.Subnet

	*lazyNetns
	lab *Lab
}

// In returns a view of the subnet with only its IPv6 prefixes if v6 is true, and only its IPv4 prefixes otherwise. The
// view shares the subnet's namespace, and may have no prefixes.
func (s *Subnet) In(v6 bool) *Subnet {
	filtered := &Subnet{Subnet: topology.Subnet{Name: s.Name, Link: s.Link}, lazyNetns: s.lazyNetns, lab: s.lab}
	for _, p := range s.Prefixes {
		if p.Addr().Is6() == v6 {
			filtered.Prefixes = append(filtered.Prefixes, p)
		}
	}
	return filtered
}

// Addr returns the i-th address of the subnet, counting from 0 through its prefixes in order. For 10.1.0.0/24, Addr(0)
// is 10.1.0.0. The index wraps around after the last address. At most 2^54 addresses of each IPv6 prefix are used. It
// returns the zero value if i is negative or the subnet has no prefixes.
func (s *Subnet) Addr(i int) netip.Addr {
	if len(s.Prefixes) == 0 || i < 0 {
		return netip.Addr{}
	}
	addressCount := uint64(0)
	for _, p := range s.Prefixes {
		addressCount += prefixSize(p)
	}
	offset := uint64(i) % addressCount
	for _, p := range s.Prefixes {
		if offset < prefixSize(p) {
			return offsetAddr(p.Addr(), offset)
		}
		offset -= prefixSize(p)
	}
	return netip.Addr{} // unreachable, because offset < addressCount
}

// prefixSize returns the number of addresses in p, capped at 2^54 so that a sum of sizes does not overflow.
func prefixSize(p netip.Prefix) uint64 { return 1 << min(p.Addr().BitLen()-p.Bits(), 54) }

// offsetAddr returns a plus offset. a must be the first address of a prefix, and offset less than the prefix's size.
func offsetAddr(a netip.Addr, offset uint64) netip.Addr {
	if a.Is4() {
		b := a.As4()
		binary.BigEndian.PutUint32(b[:], binary.BigEndian.Uint32(b[:])+uint32(offset))
		return netip.AddrFrom4(b)
	}
	b := a.As16()
	low := binary.BigEndian.Uint64(b[8:])
	binary.BigEndian.PutUint64(b[8:], low+offset) // the sum stays within the prefix, so it cannot carry beyond 64 bits
	return netip.AddrFrom16(b)
}

// Dial opens a TCP connection from an address of the subnet. If source is the zero value, the subnet's default address
// is used. Only the creation of the socket runs in the namespace.
func (s *Subnet) Dial(ctx context.Context, source netip.Addr, dest netip.AddrPort) (net.Conn, error) {
	ns, err := s.Netns()
	if err != nil {
		return nil, err
	}
	conn, err := dial(ctx, ns, source, dest)
	if err != nil {
		return nil, fmt.Errorf("dial from %s: %w", s.Name, err)
	}
	return conn, nil
}

// Dialer returns a function for kgo.Dialer or [http.Transport] that dials from the given source address. It resolves a
// node's name to the node's address in the family of source or, if source is the zero value, in the family of the
// subnet's first prefix.
func (s *Subnet) Dialer(source netip.Addr) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, _, address string) (net.Conn, error) {
		v6 := source.Is6()
		if !source.IsValid() {
			v6 = len(s.Prefixes) > 0 && s.Prefixes[0].Addr().Is6()
		}
		dest, err := s.lab.resolveAddress(address, v6)
		if err != nil {
			return nil, err
		}
		return s.Dial(ctx, source, dest)
	}
}
