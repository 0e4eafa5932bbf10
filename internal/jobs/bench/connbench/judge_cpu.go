package connbench

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/brokerlab/brokerlab/internal/base/machine"
)

// This file decides whether the machine was too small. The benchmark's own load on free CPUs is the measurement. CPU
// time is short only if a quota, the host or other programs took it.

// cpuShortage returns the shortage of CPU time during a step, or nil.
func (a *analysis) cpuShortage(s *stepEvidence) *machine.Shortage {
	for _, p := range s.timedPeriods {
		ownCores := p.targetCores + p.clientCores + p.coordinatorCores
		if p.targetCores == 0 || a.hasUnreadProcess() {
			ownCores = p.load.BusyCores // other programs cannot be told from a process that was not read
		}
		if shortage := p.load.ShortageBeside(ownCores); shortage != nil {
			return shortage
		}
	}
	return nil
}

// hasUnreadProcess reports whether a part of the benchmark may run on this machine in a process whose CPU time the run
// does not read: a broker without a PID, a proxy or a fleet worker.
func (e *evidence) hasUnreadProcess() bool {
	hasUnreadTarget := slices.ContainsFunc(e.targets, func(t *targetEvidence) bool { return t.pid == 0 || t.proxy != nil })
	return hasUnreadTarget || slices.ContainsFunc(e.workers, func(w WorkerInfo) bool { return w.Local })
}

// shortageText returns the message of a shortage, or "" for nil.
func shortageText(shortage *machine.Shortage) string {
	if shortage == nil {
		return ""
	}
	return shortage.Error()
}

// shortageBehind returns the shortage of CPU time without which the verdict could have been another, or nil.
func (a *analysis) shortageBehind(v *Verdict) *machine.Shortage {
	switch v.Kind {
	case EndLatency:
		networkExplainsIt := v.Side == sideNone
		rateExplainsIt := a.rateOfStep[len(a.steps)-1] != nil
		if networkExplainsIt || rateExplainsIt {
			return nil
		}
		return a.cpuShortage(a.last)
	case EndLimit:
		if !v.Limit.isRate() && len(a.rates.reached) == 0 {
			return a.shortageBelowRate()
		}
	case EndMax, EndSlow, EndUndetermined, EndUnexplained:
		unexplainedTimeout := a.firstTimedOut() && len(a.limits.reached) == 0
		lateRequests := !a.incomplete && a.last.Requests.wereLate()
		if unexplainedTimeout || lateRequests {
			return a.cpuShortage(a.last)
		}
		if !a.incomplete && len(a.rates.reached) == 0 {
			return a.shortageBelowRate()
		}
	default:
	}
	return nil
}

// shortageBelowRate returns a shortage of CPU time, here or on a fleet worker, that may have kept the run below a rate.
// It returns nil if there was none. Rates that could not be read count only for a shortage here, because a worker is
// often saturated by the run's own load.
func (a *analysis) shortageBelowRate() *machine.Shortage {
	hasUnreadRates := slices.ContainsFunc(a.targets, func(t *targetEvidence) bool {
		return !t.waitingLimitsRead() || !t.ipQuotasRead
	})
	couldExceedRate := slices.ContainsFunc(a.targets, func(t *targetEvidence) bool {
		return t.limits != nil && a.broker(t.name).couldExceedRate(a.settings.rate)
	})
	for i := range a.steps {
		s := &a.steps[i]
		if a.keptRate(s) {
			continue
		}
		if shortage := a.cpuShortage(s); shortage != nil && (couldExceedRate || hasUnreadRates) {
			return shortage
		}
		if s.slowWorker != "" && couldExceedRate {
			return &machine.Shortage{Kind: machine.CPU, Evidence: s.slowWorker + " was saturated", Remedy: "add workers"}
		}
	}
	return nil
}

// couldExceedRate reports whether the run's connections could have exceeded a known rate at the requested pace, or all
// at once for pace 0.
func (b *brokerEvidence) couldExceedRate(pace float64) bool {
	couldExceed := func(l *LimitValue, clients int) bool {
		return l != nil && !isPacedBelow(pace, l) && b.fillsBurst(l, clients)
	}
	clientsAt := map[netip.Addr]int{}
	for _, c := range b.clients {
		clientsAt[b.sourceAddr(c.Record)]++
	}
	for addr, clients := range clientsAt {
		if couldExceed(b.addressLimit(IPCreationRate, addr), clients) {
			return true
		}
	}
	return couldExceed(lowestLimit(b.limits.Apply, CreationRate), len(b.clients))
}

// distorted begins the entries of [Result.Unknown] that make latencies and rates unreliable.
const distorted = "latency and rate of the target alone: "

// distortedFigures returns an entry of [Result.Unknown] for a saturated worker, and one for a shortage of CPU time.
func (a *analysis) distortedFigures() []string {
	var entries []string
	for i := range a.steps {
		if worker := a.steps[i].saturatedWorker(); worker != "" {
			entries = append(entries, distorted+"they include the delays of "+worker)
			break
		}
	}
	for i := range a.steps {
		if shortage := a.cpuShortage(&a.steps[i]); shortage != nil {
			entries = append(entries, fmt.Sprintf("%sin the step to %s, %v", distorted, number(a.steps[i].Want), shortage))
			break
		}
	}
	return entries
}
