package connbench

import (
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/internal/kernel/machine"
)

// This file decides whether the machine was too small. The benchmark's own load on free CPUs is the measurement. CPU
// time is short only if a quota, the host or other programs took it.

// cpuShortage returns the shortage of CPU time during a step, or nil.
func (a *analysis) cpuShortage(s *stepEvidence) *machine.Shortage {
	for _, p := range s.timedPeriods {
		ownCores := p.targetCores + p.clientCores + p.coordinatorCores
		if a.hasUnreadLocalProcess() {
			ownCores = p.load.BusyCores // other programs cannot be told from that process
		}
		if shortage := p.load.ShortageBeside(ownCores); shortage != nil {
			return shortage
		}
	}
	return nil
}

// hasUnreadLocalProcess reports whether a part of the benchmark runs on this machine in a process whose CPU time the
// run does not read: a broker without a PID, a proxy or a fleet worker.
func (e *evidence) hasUnreadLocalProcess() bool {
	hasUnreadTarget := slices.ContainsFunc(e.targets, func(t *targetEvidence) bool {
		return t.isLocal() && (t.pid == 0 || t.proxy != nil)
	})
	return hasUnreadTarget || slices.ContainsFunc(e.workers, func(w WorkerInfo) bool { return w.Local })
}

// slowedByShortage reports whether some step lacked CPU time, and did not keep a requested rate.
func (a *analysis) slowedByShortage() bool {
	for i := range a.steps {
		if s := &a.steps[i]; a.cpuShortage(s) != nil && !a.keptRate(s) {
			return true
		}
	}
	return false
}

// distortingShortage returns the [Step.CPUShortage] of the i-th step.
func (a *analysis) distortingShortage(i int) string {
	shortage := a.cpuShortage(&a.steps[i])
	if shortage == nil || a.rateOfStep[i] != nil {
		return ""
	}
	return shortage.Error()
}

// endedOnlyByDelay reports whether only timeouts or late responses ended the run, and nothing in the verdict explains
// them.
func (a *analysis) endedOnlyByDelay(v *Verdict) bool {
	switch v.Kind {
	case EndLatency:
		networkExplainsIt := v.Side == sideNone
		return !networkExplainsIt
	case EndSlow, EndUndetermined, EndUnexplained:
		onlyLateRequests := !a.incomplete && a.last.Requests.wereLate()
		return onlyLateRequests || (a.firstTimedOut() && len(a.limits.reached) == 0)
	default:
		return false
	}
}

// distortedFigures returns an entry of [Result.Unknown] for a saturated worker, and one for a shortage of CPU time.
func (a *analysis) distortedFigures() []string {
	const subject = "latency and rate of the target alone: "
	var entries []string
	for i := range a.steps {
		if worker := a.steps[i].saturatedWorker(); worker != "" {
			entries = append(entries, subject+"they include the delays of "+worker)
			break
		}
	}
	for i := range a.steps {
		if shortage := a.distortingShortage(i); shortage != "" {
			entries = append(entries, fmt.Sprintf("%sin the step to %s, %s", subject, number(a.steps[i].Want), shortage))
			break
		}
	}
	return entries
}
