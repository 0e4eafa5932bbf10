package kernelsource

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/brokerlab/brokerlab/bpf/sockacct"
	"github.com/brokerlab/brokerlab/internal/base/sockdiag"
	"github.com/brokerlab/brokerlab/internal/observe/kernel"
)

// maintenanceInterval is how often the hub forgets unwatched ports and, without BPF, polls the socket table.
const maintenanceInterval = time.Second

// ticksPerSweep is the time between two sweeps, in ticks of maintenanceInterval. A sweep removes client addresses that
// have no connections.
const ticksPerSweep = 10

// A drift check compares a view's counts with a list of its sockets. The kernel walks the sockets of all namespaces to
// make that list, so the hub rests after each check, in proportion to its duration.
const (
	driftInterval   = 30 * time.Second // between two rounds over all views
	driftRestFactor = 100
)

// hub holds the BPF counter that all views of one process share. It is safe for concurrent use.
type hub struct {
	counter        *sockacct.Counter // nil if the views poll the socket table instead
	fallbackReason string            // why counter is nil
	subtree        *kernel.Subtree   // the cgroups that the counter sees; nil means all
	log            *slog.Logger

	stop chan struct{}
	done sync.WaitGroup

	// Only runMaintenance uses these.
	closedAtSweep uint64 // the connections that had closed at the last sweep
	forgotPort    bool   // a port was forgotten since then, with its count of those

	mu          sync.Mutex
	ports       map[sockacct.Listener]*portUse
	lastGroupID uint32 // the most recently assigned group ID
	views       map[*view]struct{}
}

// portUse counts the watchers of a listener or whole port. It outlives the last watcher until all connections have
// closed.
type portUse struct {
	group    uint32
	watchers int
}

func newHub(o Options) (*hub, error) {
	if o.Without == nil {
		var err error
		if o.Without, err = kernel.FromEnv(); err != nil {
			return nil, err
		}
	}
	h := &hub{
		log: o.log(), stop: make(chan struct{}),
		ports: map[sockacct.Listener]*portUse{}, views: map[*view]struct{}{},
	}
	if err := h.load(o); err != nil {
		h.fallbackReason = err.Error()
		if err := o.Without.Check(kernel.SockDiag); err != nil {
			return nil, fmt.Errorf("no way to count connections is available: %w; %s", err, h.fallbackReason)
		}
	}
	h.done.Go(h.runMaintenance)
	h.done.Go(h.watchDrift)
	return h, nil
}

// load gives the hub its counter, or returns why it has none.
func (h *hub) load(o Options) error {
	if err := o.Without.Check(kernel.Accounting); err != nil {
		return err
	}
	counter, subtree, err := kernel.Load(sockacct.Options{
		NoSeeding: o.Without.Has(kernel.Seeding), NoListing: o.Without.Has(kernel.Listing), CountOpens: o.CountOpens,
		MaxSources: max(o.Sources, sockacct.DefaultMaxSources),
	})
	if errors.Is(err, kernel.ErrPartialHierarchy) {
		return kernel.Explain(kernel.Cgroup2, err)
	}
	if err != nil {
		return kernel.Explain(kernel.Accounting, err)
	}
	if subtree != nil && o.WholeHierarchy {
		return errors.Join(subtree.Err(), counter.Close())
	}
	h.counter, h.subtree = counter, subtree
	return nil
}

func (h *hub) close() error {
	close(h.stop)
	h.done.Wait()
	if h.counter == nil {
		return nil
	}
	return h.counter.Close()
}

// runMaintenance runs the hub's periodic tasks until h.stop is closed.
func (h *hub) runMaintenance() {
	tick := time.NewTicker(maintenanceInterval)
	defer tick.Stop()
	for n := 1; ; n++ {
		select {
		case <-h.stop:
			return
		case <-tick.C:
			h.pollViews()
			h.forgetUnwatched()
			if n%ticksPerSweep == 0 {
				h.sweepAddresses()
			}
		}
	}
}

// watchDrift checks the views for drift, one after another, until h.stop is closed.
func (h *hub) watchDrift() {
	for h.sleep(driftInterval) {
		for _, v := range h.allViews() {
			began := time.Now()
			h.checkDrift(v)
			if !h.sleep(driftRestFactor * time.Since(began)) {
				return
			}
		}
	}
}

// sleep waits for d. It returns false if h.stop is closed first.
func (h *hub) sleep(d time.Duration) bool {
	select {
	case <-h.stop:
		return false
	case <-time.After(d):
		return true
	}
}

// checkDrift looks for counts that permanently differ from the kernel's list of sockets. Such drift has never been
// observed, but it would make the high-water marks unreliable.
func (h *hub) checkDrift(v *view) {
	if h.counter == nil || h.counter.Listing() != nil { // Listing returns an error if sockets cannot be listed
		return
	}
	drift, err := h.counter.Drift(v.netns, v.inNetns)
	if err != nil {
		// the view may just have been closed
		h.log.Debug("compare counts with sockets", slog.Any("error", err))
		return
	}
	v.setDrift(drift)
}

func (h *hub) allViews() []*view {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Collect(maps.Keys(h.views))
}

// sweepAddresses removes client addresses without connections from the BPF map, to make room for new ones.
func (h *hub) sweepAddresses() {
	if h.counter == nil {
		return
	}
	ports, err := h.counter.Ports()
	var closed uint64
	for i := range ports {
		closed += ports[i].Closed
	}
	if err == nil && closed == h.closedAtSweep && !h.forgotPort { // a sweep reads every address, and would find none to remove
		return
	}
	if _, err := h.counter.Sweep(); err != nil {
		h.log.Warn("sweep client addresses", slog.Any("error", err))
		return
	}
	h.closedAtSweep = closed
	h.forgotPort = false
}

// pollViews polls the socket table for each view that relies on it. If the BPF programs see only some cgroups, the
// other views check that their listeners are still among them.
func (h *hub) pollViews() {
	for _, v := range h.allViews() {
		if err := v.poll(); err != nil {
			h.log.Warn("poll the socket table", slog.Any("error", err))
		}
	}
}

// forgetUnwatched stops counting listeners that have no watchers and no connections. A watcher of a whole port counts
// as a watcher of every listener on that port.
func (h *hub) forgetUnwatched() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for l, use := range h.ports {
		whole := h.ports[wholePort(l)]
		isPortWatched := whole != nil && whole.watchers > 0
		if use.watchers > 0 || isPortWatched {
			continue
		}
		err := h.counter.ForgetListener(l)
		if err == nil {
			delete(h.ports, l)
			h.forgotPort = true
		} else if !errors.Is(err, sockacct.ErrBusy) {
			h.log.Warn("forget a port", slog.Any("error", err))
		}
	}
}

func wholePort(l sockacct.Listener) sockacct.Listener {
	return sockacct.Listener{Netns: l.Netns, Port: l.Port}
}

// watch adds a watcher to each listener, and returns the ID of the counter group that newly counted listeners join. The
// listeners of a group share high-water marks. If the group parameter is 0, watch uses the group of a listener that is
// already counted, or else a new group.
//
// A listener that is already counted keeps its counts and group. Its high-water marks are reset unless it has another
// watcher, so that a restarted broker does not inherit the marks of its previous run.
func (h *hub) watch(listeners []sockacct.Listener, group uint32) (uint32, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, l := range listeners {
		if use := h.ports[l]; use != nil && group == 0 {
			group = use.group
		}
	}
	if group == 0 {
		h.lastGroupID++
		group = h.lastGroupID
	}
	for i, l := range listeners {
		if err := h.watchOne(l, group); err != nil {
			h.unwatchLocked(listeners[:i])
			return 0, err
		}
	}
	return group, nil
}

// watchOne adds a watcher to l, and starts counting l in the given group if necessary. If l is still counted but had no
// watchers, its high-water marks are reset. The caller holds h.mu.
func (h *hub) watchOne(l sockacct.Listener, group uint32) error {
	use := h.ports[l]
	if use == nil {
		if err := h.counter.WatchListener(l, group); err != nil {
			return err
		}
		use = &portUse{group: group}
		h.ports[l] = use
	} else if use.watchers == 0 {
		if err := h.counter.ResetListenerMarks(l); err != nil {
			return err
		}
	}
	use.watchers++
	return nil
}

func (h *hub) unwatch(listeners []sockacct.Listener) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.unwatchLocked(listeners)
}

func (h *hub) unwatchLocked(listeners []sockacct.Listener) {
	for _, l := range listeners {
		if use := h.ports[l]; use != nil {
			use.watchers--
		}
	}
}

// countedListeners returns the listeners and ports that the counter counts in a namespace, sorted by port and address.
func (h *hub) countedListeners(netns uint64) []sockacct.Listener {
	h.mu.Lock()
	defer h.mu.Unlock()
	listeners := slices.SortedFunc(maps.Keys(h.ports), byPortAndAddress)
	return slices.DeleteFunc(listeners, func(l sockacct.Listener) bool { return l.Netns != netns })
}

// newView creates a view of a network namespace. inNetns runs a function in that namespace, and must stay valid until
// the view is closed.
func (h *hub) newView(inNetns func(func() error) error) (*view, error) {
	v := &view{hub: h, inNetns: inNetns, rows: map[sockacct.Listener]*counterRow{}, driftChecked: time.Now()}
	err := inNetns(func() (err error) {
		// Only the BPF counter needs the namespace's cookie, so the error is ignored without a counter.
		if v.netns, err = sockacct.NetnsCookie(); err != nil && h.counter != nil {
			return err
		}
		v.diag, err = sockdiag.Open()
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("inspect the network namespace: %w", err)
	}
	if h.counter == nil {
		v.poller = newTablePoller(v.diag, h.fallbackReason)
	}
	h.mu.Lock()
	h.views[v] = struct{}{}
	h.mu.Unlock()
	return v, nil
}

func (h *hub) removeView(v *view) {
	h.mu.Lock()
	delete(h.views, v)
	h.mu.Unlock()
}
