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

// The kernel has no count of one listener's accept queue overflows. A listener's drops include the overflows, but also
// packets such as a late RST. ListenOverflows counts only overflows, but for the whole network namespace. Both counters
// are upper bounds, so over any interval the smaller of their increases is an upper bound too.

// overflowBound holds a listening socket's drop count at the last reading, and the upper bound of its accept queue
// overflows at that time.
type overflowBound struct {
	drops        uint32
	maxOverflows int64
}

// overflowBounds follows the listening sockets of a namespace. Its view's mutex guards it.
type overflowBounds struct {
	namespaceOverflows int64                    // ListenOverflows before the last reading
	sockets            map[uint64]overflowBound // by cookie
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

// refreshListeners returns the listening sockets of the namespace, and updates the upper bound of each socket's accept
// queue overflows in v.overflows. A bound grows by the socket's new drops, but at most by the increase of the
// namespace's ListenOverflows counter, if that is readable.
//
// The counter is read both before and after the sockets. Its increase is measured from before the previous dump to
// after this dump, so that it covers every overflow between the two dumps.
func (v *view) refreshListeners() (listenersByPort, error) {
	namespaceBefore, errBefore := v.listenOverflows()
	listeners, err := dumpListeners(v.diag)
	if err != nil {
		return nil, err
	}
	namespaceAfter, errAfter := v.listenOverflows()
	bounds := map[uint64]overflowBound{}
	for _, sockets := range listeners {
		for i := range sockets {
			s := &sockets[i]
			previous := v.overflows.sockets[s.Cookie]
			increase := int64(s.Drops - previous.drops)
			if errAfter == nil {
				increase = min(increase, namespaceAfter-v.overflows.namespaceOverflows)
			}
			bounds[s.Cookie] = overflowBound{s.Drops, previous.maxOverflows + increase}
		}
	}
	v.overflows.sockets = bounds
	if errBefore == nil {
		v.overflows.namespaceOverflows = namespaceBefore
	}
	return listeners, nil
}

// addToReport sets the overflow count of each port in r. If any count is above 0, it notes in r.Why that the counts are
// upper bounds. A count of 0 is exact.
func (b *overflowBounds) addToReport(r *broker.KernelReport, listeners listenersByPort) {
	rows := make([]sockacct.Listener, len(r.Ports))
	for i := range r.Ports {
		rows[i] = sockacct.Listener{Addr: r.Ports[i].Address, Port: r.Ports[i].Port}
	}
	for i := range r.Ports {
		for _, s := range listeners.countedBy(&r.Ports[i], rows) {
			r.Ports[i].Overflows += b.sockets[s.Cookie].maxOverflows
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
	listeners, err := v.refreshListeners()
	for port, sockets := range listeners {
		for i := range sockets {
			if !slices.Contains(portsOf(v.watched), port) {
				elsewhere += v.overflows.sockets[sockets[i].Cookie].maxOverflows
			}
		}
	}
	return all, elsewhere, err
}
