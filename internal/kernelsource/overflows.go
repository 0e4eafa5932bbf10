package kernelsource

import (
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/bpf/sockacct"
	"github.com/brokerlab/brokerlab/broker"
)

// The kernel has no count of one listener's accept queue overflows. A listener's drops include them, but also packets such as a late
// RST. ListenOverflows counts only overflows, but those of the whole network namespace. Each is an upper bound, and so is the lower
// of the two over any interval.

// overflowBound is the most overflows that a listening socket can have had when it had so many drops.
type overflowBound struct {
	drops uint32
	most  int64
}

// overflowBounds follows the listening sockets of a namespace. Its view's mutex guards it.
type overflowBounds struct {
	namespace int64                    // ListenOverflows before the last reading
	sockets   map[uint64]overflowBound // by cookie
}

// listenOverflows reads ListenOverflows of the view's namespace.
func (v *view) listenOverflows() (int64, error) {
	var text []byte
	err := v.inNetns(func() (err error) {
		text, err = os.ReadFile("/proc/" + ownProcess + "/net/netstat")
		return err
	})
	if err != nil {
		return 0, err
	}
	// A line of names is followed by a line of as many values.
	names, values, _ := strings.Cut(string(text), "\n")
	i, fields := slices.Index(strings.Fields(names), "ListenOverflows"), strings.Fields(values)
	if i < 0 || i >= len(fields) {
		return 0, errors.New("the kernel has no ListenOverflows counter")
	}
	return strconv.ParseInt(fields[i], 10, 64)
}

// listening returns the listening sockets of the namespace, and updates their bounds. Without ListenOverflows, drops are the bound.
func (v *view) listening() (listenersByPort, error) {
	before, errBefore := v.listenOverflows()
	all, err := dumpListeners(v.diag)
	if err != nil {
		return nil, err
	}
	after, errAfter := v.listenOverflows()
	bounds := map[uint64]overflowBound{}
	for _, sockets := range all {
		for i := range sockets {
			s := &sockets[i]
			last := v.overflows.sockets[s.Cookie]
			more := int64(s.Drops - last.drops)
			if errAfter == nil {
				more = min(more, after-v.overflows.namespace)
			}
			bounds[s.Cookie] = overflowBound{s.Drops, last.most + more}
		}
	}
	v.overflows.sockets = bounds
	if errBefore == nil {
		v.overflows.namespace = before
	}
	return all, nil
}

// fill adds the overflows to a report, and qualifies them. A count of 0 is exact.
func (b *overflowBounds) fill(r *broker.KernelReport, listening listenersByPort) {
	rows := make([]sockacct.Listener, len(r.Ports))
	for i := range r.Ports {
		rows[i] = sockacct.Listener{Addr: r.Ports[i].Address, Port: r.Ports[i].Port}
	}
	for i := range r.Ports {
		for _, s := range listening.of(&r.Ports[i], rows) {
			r.Ports[i].Overflows += b.sockets[s.Cookie].most
		}
	}
	if slices.ContainsFunc(r.Ports, func(p broker.KernelPort) bool { return p.Overflows > 0 }) {
		r.Why = strings.TrimPrefix(r.Why+"; overflows are an upper bound", "; ")
	}
}

// Overflows returns ListenOverflows of the observed network namespace, and how many of them at most are those of open listeners
// that are not observed.
func (o *Observer) Overflows() (all, elsewhere int64, _ error) {
	v := o.source.view
	v.mu.Lock()
	defer v.mu.Unlock()
	all, err := v.listenOverflows()
	if err != nil {
		return 0, 0, err
	}
	listening, err := v.listening()
	for port, sockets := range listening {
		for i := range sockets {
			if !slices.Contains(portsOf(v.watched), port) {
				elsewhere += v.overflows.sockets[sockets[i].Cookie].most
			}
		}
	}
	return all, elsewhere, err
}
