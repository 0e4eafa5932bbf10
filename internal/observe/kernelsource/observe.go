package kernelsource

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker"
)

// Target selects listeners of another program.
type Target struct {
	PID     int        // a process in the listeners' network namespace; 0 selects this process's namespace
	Address netip.Addr // the address that the listeners are bound to; the zero Addr matches any
	Ports   []uint16   // if empty, all listeners of process PID are selected
}

// Observer counts the listeners of another program. Safe for concurrent use.
type Observer struct {
	target Target
	source *local
}

// Observation is what an [Observer] counted.
type Observation struct {
	Report     broker.KernelReport
	StartUpGap int64       // connections from before that the BPF programs do not follow
	Elsewhere  []Elsewhere // nil where the target names a process
}

// Observe begins to count, by BPF programs where they see everything and from the socket table otherwise.
func Observe(t Target, o Options) (*Observer, error) {
	source, err := inProcess(t.PID, o)
	if err != nil {
		return nil, err
	}
	return newObserver(t, source)
}

// newObserver begins to count the target. It closes source if that fails.
func newObserver(t Target, source *local) (*Observer, error) {
	observer := &Observer{t, source}
	if err := observer.watch(); err != nil {
		return nil, errors.Join(err, source.Close())
	}
	return observer, nil
}

func (o *Observer) watch() error {
	listeners, err := dumpListeners(o.source.diag)
	if err != nil {
		return err
	}
	t := o.target
	t.Address = t.Address.Unmap().WithZone("")
	if len(t.Ports) == 0 {
		return o.watchProcessListeners(listeners, t.Address)
	}
	for _, port := range t.Ports {
		var bound []string
		for i := range listeners[port] {
			bound = append(bound, listeners[port][i].Local.Addr().String())
		}
		if t.Address.IsValid() && len(bound) > 0 && !slices.Contains(bound, t.Address.String()) {
			slices.Sort(bound)
			return fmt.Errorf("no listener on port %d is bound to %s; its listeners are bound to %s",
				port, t.Address, strings.Join(slices.Compact(bound), ", "))
		}
	}
	return o.source.watch(t.Address, t.Ports)
}

// watchProcessListeners starts counting each listening socket that the target process has open. If addrFilter is valid,
// only sockets bound to that address are counted. It fails if there is no such socket.
func (o *Observer) watchProcessListeners(listeners listenersByPort, addrFilter netip.Addr) error {
	inodes, err := socketInodes(o.target.PID)
	if err != nil {
		return err
	}
	found := false
	for _, sockets := range listeners {
		for i := range sockets {
			s := &sockets[i]
			if !inodes[s.Inode] || addrFilter.IsValid() && addrFilter != s.Local.Addr() {
				continue
			}
			found = true
			if err := o.source.WatchListener(s.Local); err != nil {
				return err
			}
		}
	}
	if !found {
		return fmt.Errorf("found no listener of process %d to count: name a port with --port (listening in its network namespace: %v)",
			o.target.PID, slices.Sorted(maps.Keys(listeners)))
	}
	return nil
}

// Report returns the counts. A port without connections is a lower bound if the program that was meant may be in another network
// namespace.
func (o *Observer) Report(ctx context.Context) (Observation, error) {
	r, err := o.source.Report(ctx)
	if err != nil {
		return Observation{}, err
	}
	seen := Observation{Report: r, StartUpGap: o.source.StartUpGap()}
	complete := true
	if o.target.PID == 0 {
		seen.Elsewhere, complete = listeningElsewhere(o.target.Ports)
	}
	for i := range r.Ports {
		if doubt := doubtZero(&r.Ports[i], seen.Elsewhere, complete); doubt != "" {
			seen.Report.Exactness = broker.KernelLowerBound
			seen.Report.Why = strings.TrimPrefix(seen.Report.Why+"; "+doubt, "; ")
		}
	}
	return seen, nil
}

// doubtZero returns why a count of zero may not be the count of the program that was meant, or "".
func doubtZero(p *broker.KernelPort, elsewhere []Elsewhere, complete bool) string {
	i := slices.IndexFunc(elsewhere, func(e Elsewhere) bool { return e.Port == p.Port })
	switch {
	case p.Established > 0:
		return ""
	case i >= 0:
		return fmt.Sprintf("port %d has a listener in another network namespace, which is not counted: use --pid %d", p.Port, elsewhere[i].PID)
	case p.Listening == 0 && p.Opened+p.Seeded == 0:
		return fmt.Sprintf("port %d has no listener here: for a program in a container, use --pid with one of its processes", p.Port)
	case !complete:
		return fmt.Sprintf("not all processes are visible, and one may listen on port %d in another network namespace: use --pid", p.Port)
	}
	return ""
}

// Close ends the counting.
func (o *Observer) Close() error { return o.source.Close() }
