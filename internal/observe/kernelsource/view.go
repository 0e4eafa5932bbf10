package kernelsource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/brokerlab/brokerlab/bpf/sockacct"
	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/base/sockdiag"
)

// view reports on the listeners or whole ports that one broker watches in one network namespace. It uses the hub's BPF
// counter as long as the counter can see all of them, and the socket table otherwise. It is safe for concurrent use.
type view struct {
	hub     *hub
	netns   uint64
	inNetns func(func() error) error
	diag    *sockdiag.Conn

	mu      sync.Mutex
	closed  bool
	watched []sockacct.Listener // sorted by port and address
	poller  *tablePoller        // nil while the BPF counter is used

	overflows overflowBounds

	// The remaining fields apply only while the BPF counter is used.
	group        uint32 // the counter group that newly watched listeners join
	rows         map[sockacct.Listener]*counterRow
	seedErr      error             // why pre-existing connections could not be seeded
	preexisting  []sockacct.Source // one entry for each pre-existing connection that is not tracked
	seedRefusals uint64            // how many times the kernel refused to seed a connection
	drift        []sockacct.Drift  // the result of the last drift check
	driftChecked time.Time         // when that was, or when the view was created
}

var errClosed = errors.New("kernel source is closed")

// Watch counts every listener on these ports from now on, and the connections that they have.
func (v *view) Watch(ports []uint16) error { return v.watch(netip.Addr{}, ports) }

// WatchListener counts the listener that is bound to one address and port.
func (v *view) WatchListener(bound netip.AddrPort) error {
	return v.watch(bound.Addr(), []uint16{bound.Port()})
}

// watch counts the listeners on ports that are bound to addr, or all of them for the zero Addr.
func (v *view) watch(addr netip.Addr, ports []uint16) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.closed {
		return errClosed
	}
	var added []sockacct.Listener
	for _, port := range slices.Compact(slices.Sorted(slices.Values(ports))) {
		if l := (sockacct.Listener{Netns: v.netns, Addr: addr.Unmap().WithZone(""), Port: port}); !slices.Contains(v.watched, l) {
			added = append(added, l)
		}
	}
	if len(added) == 0 {
		return nil
	}
	if v.poller == nil {
		if err := v.count(added); err != nil {
			return err
		}
	}
	if v.poller != nil { // count may have fallen back to it
		if err := v.poller.watch(added); err != nil {
			return err
		}
	}
	_, _ = v.refreshListeners() // overflows from before are not those of listeners to come; a failure only loosens their bound
	v.watched = append(v.watched, added...)
	slices.SortFunc(v.watched, byPortAndAddress)
	return nil
}

func byPortAndAddress(a, b sockacct.Listener) int {
	return cmp.Or(cmp.Compare(a.Port, b.Port), a.Addr.Compare(b.Addr))
}

// checkListeners falls back to the socket table if the counter cannot count a listener that watched includes now.
func (v *view) checkListeners(watched []sockacct.Listener) error {
	if v.poller != nil {
		return nil
	}
	all, err := dumpListeners(v.diag)
	if err != nil {
		return err
	}
	for _, l := range watched {
		for i := range all[l.Port] {
			s := &all[l.Port][i]
			if l.Addr.Is4() && s.IPv6 && s.Local.Addr() == netip.IPv4Unspecified() {
				return v.fallBack(fmt.Sprintf("the BPF programs cannot tell the listener on [::ffff:0.0.0.0]:%d from others on its port", l.Port))
			}
			if includes(l, s.Local.Addr()) && !v.hub.subtree.Has(s.Cgroup) {
				return v.fallBack(fmt.Sprintf("the listener on %s is in a cgroup that the BPF programs do not see: %v", s.Local, v.hub.subtree.Err()))
			}
		}
	}
	return nil
}

// fallBack permanently switches the view from the BPF counter to polling the socket table. The counts start again from
// the connections that are open now.
func (v *view) fallBack(reason string) error {
	t := newTablePoller(v.diag, reason)
	if err := t.watch(v.watched); err != nil {
		return err
	}
	v.hub.unwatch(v.watched)
	v.poller = t
	return nil
}

// poll looks at the socket table between two reports, where that is needed.
func (v *view) poll() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case v.closed:
		return nil
	case v.poller != nil:
		_, err := v.poller.poll()
		return err
	case v.hub.subtree != nil:
		return v.checkListeners(v.watched)
	}
	return nil
}

// Report returns the counts of the watched listeners and ports.
func (v *view) Report(ctx context.Context) (broker.KernelReport, error) {
	return v.report(ctx, true)
}

// report may leave out the counts by client address, for which the counter reads those of all namespaces.
func (v *view) report(ctx context.Context, withSources bool) (broker.KernelReport, error) {
	if err := ctx.Err(); err != nil {
		return broker.KernelReport{}, err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.closed {
		return broker.KernelReport{}, errClosed
	}
	if err := v.checkListeners(v.watched); err != nil {
		return broker.KernelReport{}, err
	}
	listeners, err := v.refreshListeners()
	if err != nil {
		return broker.KernelReport{}, err
	}
	var r broker.KernelReport
	if v.poller != nil {
		r, err = v.poller.report(v.watched)
	} else {
		r, err = v.reportFromCounter(withSources)
	}
	v.overflows.addToReport(&r, listeners)
	return r, err
}

// Sockets lists the connections of the watched listeners on one port.
func (v *view) Sockets(ctx context.Context, port uint16) ([]broker.KernelSocket, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case v.closed:
		return nil, errClosed
	case !slices.ContainsFunc(v.watched, func(l sockacct.Listener) bool { return l.Port == port }):
		return nil, fmt.Errorf("list sockets of port %d: %w", port, sockacct.ErrNotWatched)
	case v.poller != nil:
		return v.poller.sockets(port)
	}
	listed, err := v.list(v.watched)
	if err != nil {
		return nil, err
	}
	sockets := []broker.KernelSocket{}
	for i := range listed {
		s := &listed[i]
		if s.Local.Port() != port {
			continue
		}
		var since time.Time
		if s.Counted && !s.Seeded {
			since = s.Since
		}
		sockets = append(sockets, broker.KernelSocket{
			Cookie: s.Cookie, Remote: s.Remote, BytesIn: s.BytesIn, BytesOut: s.BytesOut, Since: since,
			RTTMicros: uint32(s.RTT.Microseconds()), State: sockdiag.State(s.State).String(), Protocol: s.Verdict.String(),
		})
	}
	return sockets, nil
}

// Close closes the view. If it used the BPF counter, the hub keeps counting its ports until their last connection has
// closed.
func (v *view) Close() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.closed {
		return nil
	}
	v.closed = true
	v.hub.removeView(v)
	if v.poller == nil {
		v.hub.unwatch(v.watched)
	}
	return v.diag.Close()
}

// addToGauge adds the connection counts of one port to the totals in g. It leaves the high-water marks unchanged.
func addToGauge(g *broker.KernelGauge, p *broker.KernelPort) {
	g.Established += p.Established
	g.TLS += p.TLS
	g.Plaintext += p.Plaintext
	g.Undecided += p.Undecided
	g.Unknown += p.Unknown
	g.Opened += p.Opened
	g.Closed += p.Closed
	g.Served += p.Served
	g.ServedTLS += p.ServedTLS
	g.ServedTotal += p.ServedTotal
}

// sourcesOf lists connection counts by client address, the largest first.
func sourcesOf(counts map[netip.Addr]int64) []broker.KernelSourceCount {
	sources := make([]broker.KernelSourceCount, 0, len(counts))
	for addr, n := range counts {
		sources = append(sources, broker.KernelSourceCount{Addr: addr, Count: n})
	}
	slices.SortFunc(sources, func(a, b broker.KernelSourceCount) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), a.Addr.Compare(b.Addr))
	})
	return sources
}
