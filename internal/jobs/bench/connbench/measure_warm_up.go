package connbench

import (
	"context"
	"math"
	"net/netip"
	"slices"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// warmUp opens and closes connections, so that the target's one-time allocations do not count in the first step.
func (r *run) warmUp(ctx context.Context) error {
	sources := r.options.Sources
	if r.isProxied() {
		addr := r.result.Target.Proxies[0].Addr
		sources = []fleet.SourceSpec{{Prefix: netip.PrefixFrom(addr, addr.BitLen())}}
	}
	n := int(min(float64(r.options.WarmUp), largestWarmUp(r.result.Limits, r.windows, sources)))
	r.recordWarmUp(n)
	if n == 0 {
		return nil
	}
	r.startPhase("warming up", n)
	if _, err := r.connect(ctx, n, nil); err != nil {
		return err
	}
	if r.memoryGuard.stoppedFor() != nil {
		r.recordWarmUp(r.connections())
		return errContainerFull
	}
	if r.fullProcess != nil {
		r.recordWarmUp(r.connections())
	}
	r.room()            // lets the guards learn what a connection takes
	r.fullProcess = nil // closing makes room again
	if failed := r.progress().Failed; failed > 0 {
		r.noteUnknown("figures of a warm target: %d connections of the warm-up failed", failed)
	}
	if err := r.closeAll(); err != nil {
		return err
	}
	r.guard.awaitRelease(ctx)
	return r.discardWorkerStatistics()
}

// discardWorkerStatistics resets the workers' latencies and counters, so that the next step counts only its own.
func (r *run) discardWorkerStatistics() error {
	if _, err := r.workers.Latencies(); err != nil {
		return err
	}
	if _, err := r.workers.Activity(false); err != nil {
		return err
	}
	_, err := r.workers.Handshakes()
	return err
}

// recordWarmUp records that the warm-up has n connections.
func (r *run) recordWarmUp(n int) {
	r.result.Load.WarmUp = n
	if n < r.options.WarmUp {
		r.noteUnknown("figures of a warm target: the warm-up was cut from %s to %s connections to stay clear of the limits",
			number(r.options.WarmUp), number(n))
	}
}

// largestWarmUp returns how many connections a warm-up may have. It may take half of a limit's slots, because the
// broker is still freeing them when the first step begins. It may take a tenth of a rate's burst, because its
// connections stay in the quota windows.
func largestWarmUp(limits []LimitValue, w Windows, sources []fleet.SourceSpec) float64 {
	// All sources get the same number of clients, so the addresses of the smallest source fill first.
	addresses := math.Inf(1)
	for _, s := range sources {
		addresses = min(addresses, float64(fleet.Addresses(s.Prefix)*len(sources)))
	}
	if len(sources) == 0 {
		addresses = 1
	}
	largest := math.Inf(1)
	for i := range limits {
		l := &limits[i]
		containsHost := func(s fleet.SourceSpec) bool { return s.Prefix.Contains(l.hostAddr()) }
		if l.host() != "" && !slices.ContainsFunc(sources, containsHost) {
			continue
		}
		allowed := l.Value / 2
		if l.isRate() {
			allowed = w.rule(l.Value).Burst() / 10
		}
		if l.isPerAddress() {
			allowed *= addresses
		}
		largest = min(largest, allowed)
	}
	return largest
}
