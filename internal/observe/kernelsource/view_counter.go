package kernelsource

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/bpf/sockacct"
	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/base/sockdiag"
)

// counterRow holds a view's own data about one listener or whole port, in addition to the counts of the BPF counter.
type counterRow struct {
	openBytes     byteCounts // bytes of the open connections that the counter tracks, as of the last listing
	reportedBytes byteCounts
	untracked     polledConns // connections that the counter does not track
}

// rowFor returns the view's row for l, and creates the row if necessary.
func (v *view) rowFor(l sockacct.Listener) *counterRow {
	if v.rows[l] == nil {
		v.rows[l] = &counterRow{}
	}
	return v.rows[l]
}

// count has the counter count listeners, or falls back to the socket table.
func (v *view) count(added []sockacct.Listener) error {
	if err := v.checkListeners(added); err != nil || v.poller != nil {
		return err
	}
	group, err := v.hub.watch(added, v.group)
	if err != nil {
		return err
	}
	if err := v.seed(added); err != nil || v.poller != nil {
		v.hub.unwatch(added)
		return err
	}
	v.group = group
	return nil
}

// seed counts the connections that were there before.
func (v *view) seed(added []sockacct.Listener) error {
	before, err := connectedOn(v.diag, added)
	if err != nil || len(before) == 0 {
		return err // there are none for a broker, which watches before it listens
	}
	unseeded := v.trySeed()
	v.seedErr = cmp.Or(unseeded, v.seedErr)
	if v.hub.counter.Listing() != nil {
		if unseeded == nil {
			return nil
		}
		return v.fallBack("connections existed before counting began, and the BPF programs cannot follow them: " + unseeded.Error())
	}
	if err := v.updateRows(slices.Concat(v.watched, added)); err != nil {
		return err
	}
	for _, l := range added {
		v.rowFor(l).untracked.markSeeded()
		for _, s := range v.rowFor(l).untracked.current {
			v.preexisting = append(v.preexisting, sockacct.Source{Port: l.Port, Addr: s.Remote.Addr(), Count: 1})
		}
	}
	return nil
}

// trySeed returns why not all connections from before were seeded. A socket outside the counter's cgroups must not be: its end
// would never be seen. Seeding takes all watched ports of a namespace at once, so one such socket rules it out.
func (v *view) trySeed() error {
	if v.hub.subtree != nil {
		sockets, err := connectedOn(v.diag, v.hub.countedListeners(v.netns))
		if err != nil {
			return err
		}
		if slices.ContainsFunc(sockets, func(s sockdiag.Socket) bool { return !v.hub.subtree.Has(s.Cgroup) }) {
			return v.hub.subtree.Err()
		}
	}
	if err := v.hub.counter.Seed(v.inNetns); err != nil {
		return err
	}
	lost, err := v.hub.counter.Lost()
	if v.seedRefusals = lost["connections"]; err == nil && v.seedRefusals > 0 {
		return errors.New("the kernel refused to follow them, as Linux before 6.12 does")
	}
	return err
}

// list returns the connections of watched, whether the counter follows them or not.
func (v *view) list(watched []sockacct.Listener) ([]sockacct.Socket, error) {
	var sockets []sockacct.Socket
	var err error
	if v.hub.counter.Listing() == nil {
		sockets, err = v.hub.counter.Sockets(v.inNetns)
	} else {
		sockets, err = v.listFromTable(watched)
	}
	return slices.DeleteFunc(sockets, func(s sockacct.Socket) bool {
		return !covers(watched, sockacct.Listener{Netns: v.netns, Addr: s.Listener, Port: s.Local.Port()})
	}), err
}

// listFromTable stands in for the counter's list. It takes every connection for counted.
func (v *view) listFromTable(watched []sockacct.Listener) ([]sockacct.Socket, error) {
	all, err := connectedOn(v.diag, watched)
	if err != nil {
		return nil, err
	}
	listeners, err := dumpListeners(v.diag)
	if err != nil {
		return nil, err
	}
	counted := v.hub.countedListeners(v.netns)
	sockets := make([]sockacct.Socket, 0, len(all))
	for i := range all {
		s := &all[i]
		l := sockacct.Listener{Netns: v.netns, Addr: listeners.acceptingAddr(s), Port: s.Local.Port()}
		if l.Addr.IsValid() || s.Origin == sockdiag.Accepted {
			sockets = append(sockets, sockacct.Socket{
				Netns: v.netns, Cookie: s.Cookie, Local: s.Local, Remote: s.Remote, State: uint8(s.State), Verdict: sockacct.Unknown,
				BytesIn: s.BytesIn, BytesOut: s.BytesOut, RTT: s.RTT, Counted: true, Listener: l.Addr, ByListener: slices.Contains(counted, l),
			})
		}
	}
	return sockets, nil
}

// updateRows updates the rows from a list of the connections.
func (v *view) updateRows(watched []sockacct.Listener) error {
	sockets, err := v.list(watched)
	if err != nil {
		return err
	}
	open, untracked := map[sockacct.Listener]byteCounts{}, map[sockacct.Listener][]sockdiag.Socket{}
	for i := range sockets {
		s := &sockets[i]
		if l := s.CountedFor(); s.Counted && covers(watched, l) {
			open[l] = byteCounts{open[l].in + s.BytesIn, open[l].out + s.BytesOut}
			continue
		}
		l := sockacct.Listener{Netns: v.netns, Port: s.Local.Port()}
		if !slices.Contains(watched, l) {
			l.Addr = s.Listener
		}
		untracked[l] = append(untracked[l], sockdiag.Socket{
			Cookie: s.Cookie, Remote: s.Remote, State: sockdiag.State(s.State), BytesIn: s.BytesIn, BytesOut: s.BytesOut,
		})
	}
	for _, l := range v.countedFor(watched) {
		r := v.rowFor(l)
		r.openBytes = open[l]
		r.untracked.update(untracked[l])
	}
	return nil
}

// countedFor returns the counter's entries that make up watched: with a whole port come its listeners that others watch by address.
func (v *view) countedFor(watched []sockacct.Listener) []sockacct.Listener {
	return slices.DeleteFunc(v.hub.countedListeners(v.netns), func(l sockacct.Listener) bool { return !covers(watched, l) })
}

// reportFromCounter builds a report from the BPF counter. The caller holds v.mu.
func (v *view) reportFromCounter(withSources bool) (broker.KernelReport, error) {
	r := broker.KernelReport{Mode: broker.KernelModeFull, Ports: make([]broker.KernelPort, 0, len(v.watched))}
	if err := v.updateRows(v.watched); err != nil {
		return r, err
	}
	var sources []sockacct.Source
	listeners, err := dumpListeners(v.diag)
	if err == nil && withSources {
		sources, err = v.hub.counter.SourcesIn(v.netns)
	}
	if err != nil {
		return r, err
	}
	counted := v.countedFor(v.watched)
	for _, l := range counted {
		var port broker.KernelPort
		if port, err = v.reportListener(l, sources, &r.Group); err != nil {
			return r, err
		}
		listeners.addAcceptQueues(&port, counted)
		hasListenerRows := slices.ContainsFunc(counted, func(c sockacct.Listener) bool { return c != l && wholePort(c) == l })
		if hasListenerRows && port.Listening == 0 && port.Opened+port.Seeded == 0 {
			continue // all of the port's counts are in the rows of its individual listeners
		}
		addToGauge(&r.Group, &port)
		r.Ports = append(r.Ports, port)
	}
	if r.Lost, err = v.hub.counter.Lost(); err != nil {
		return r, err
	}
	for _, d := range v.drift {
		r.Lost["drift"] += uint64(max(d.Established-d.Listed, d.Listed-d.Established))
	}
	r.Exactness, r.Why = v.exactness(r.Lost)
	return r, nil
}

// reportListener returns the counts of one listener or whole port. It also raises the high-water marks in the total
// parameter to those of the listener's counter group. A view has several groups only if watchers in one namespace share
// ports. The report then shows the highest marks.
func (v *view) reportListener(l sockacct.Listener, sources []sockacct.Source, total *broker.KernelGauge) (broker.KernelPort, error) {
	counts, err := v.hub.counter.Listener(l)
	if err != nil {
		return broker.KernelPort{}, err
	}
	group, err := v.hub.counter.Group(counts.Group)
	if err != nil {
		return broker.KernelPort{}, err
	}
	total.ServedMax = max(total.ServedMax, group.ServedMax)
	total.ServedTLSMax = max(total.ServedTLSMax, group.ServedTLSMax)

	port := toKernelPort(&counts)
	row := v.rowFor(l)
	bySource := map[netip.Addr]int64{}
	for _, s := range sources {
		if s.Port == l.Port && s.Listener == l.Addr {
			bySource[s.Addr] = s.Count
		}
	}
	port.BytesIn = counts.ClosedBytesIn + row.openBytes.in
	port.BytesOut = counts.ClosedBytesOut + row.openBytes.out
	row.untracked.addTo(&port, bySource)
	port.Sources = sourcesOf(bySource)
	// A connection that closed after it was listed is counted twice until the next report. Do not let the totals
	// decrease when that is corrected.
	port.BytesIn = max(port.BytesIn, row.reportedBytes.in)
	port.BytesOut = max(port.BytesOut, row.reportedBytes.out)
	row.reportedBytes = byteCounts{port.BytesIn, port.BytesOut}
	return port, nil
}

// exactness returns [broker.KernelExact], or [broker.KernelLowerBound] with the reasons. lost holds the number of lost
// events of each kind.
func (v *view) exactness(lost map[string]uint64) (exactness, explanation string) {
	var reasons []string
	preexisting, missed := v.countUntracked()
	if preexisting > 0 {
		cause := cmp.Or(v.seedErr, errors.New("they are counted for their whole port"))
		reasons = append(reasons, fmt.Sprintf("%d connections existed before counting began and are taken from the socket table, "+
			"without TLS and served counts: %v", preexisting, cause))
	}
	if missed > 0 {
		reasons = append(reasons, fmt.Sprintf("the BPF programs missed %d connections, which are taken from the socket table", missed))
	}
	for kind, n := range lost {
		if kind == "drift" {
			reasons = append(reasons, fmt.Sprintf("counts and sockets permanently differ by %d: events were lost, so high-water marks are unreliable", n))
			continue
		}
		reasons = append(reasons, fmt.Sprintf("%d %s lost", n, kind))
	}
	if err := v.hub.counter.Listing(); err != nil {
		reasons = append(reasons, fmt.Sprintf("bytes of open connections are taken from the socket table: %v", err))
	}
	if len(reasons) == 0 {
		return broker.KernelExact, ""
	}
	slices.Sort(reasons)
	return broker.KernelLowerBound, strings.Join(reasons, "; ")
}

// countUntracked returns how many connections the counter does not track: those from before counting began, and those that
// the counter missed later.
func (v *view) countUntracked() (before, later uint64) {
	for _, r := range v.rows {
		before, later = before+r.untracked.seeded, later+r.untracked.opened
	}
	return before, later
}

// StartUpGap returns the number of connections that existed before their port was watched and that the BPF programs do
// not track.
func (v *view) StartUpGap() int64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	preexisting, _ := v.countUntracked()
	return int64(preexisting)
}

func (v *view) setDrift(drift []sockacct.Drift) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.driftChecked = time.Now()
	v.drift = slices.DeleteFunc(drift, func(d sockacct.Drift) bool {
		return !covers(v.watched, sockacct.Listener{Netns: v.netns, Addr: d.Addr, Port: d.Port})
	})
}

func toKernelPort(p *sockacct.Port) broker.KernelPort {
	return broker.KernelPort{
		Port: p.Port, Address: p.Addr, Established: p.Established,
		TLS: p.TLS, Plaintext: p.Plaintext, Undecided: p.Undecided, Unknown: p.Unknown,
		Closing: p.Closing,
		Opened:  p.Opened, Closed: p.Closed, Seeded: p.Seeded,
		Served: p.Gauge.Served, ServedMax: p.Gauge.ServedMax,
		ServedTLS: p.Gauge.ServedTLS, ServedTLSMax: p.Gauge.ServedTLSMax, ServedTotal: p.Gauge.ServedTotal,
	}
}
