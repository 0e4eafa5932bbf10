package connbench

import (
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// This file has the causes in which a client process ended the run.

// workerLost finds a client process that has ended, or that could no longer be reached.
//
// Example: a fleet worker's machine is switched off.
func workerLost(a *analysis) *Verdict {
	lost := a.lostWorker
	if lost == nil {
		return nil
	}
	return a.workerVerdict(EndWorkerLost, textfmt.Printable(fmt.Sprintf("%s was lost: %v", lost.Worker, lost.Err)))
}

// workerStalled finds a fleet worker that paused for long, or that was saturated while its requests were late. Either
// spoils even the counts, so this cause comes before the limits.
//
// Example: a worker's virtual machine is suspended for two seconds.
func workerStalled(a *analysis) *Verdict {
	if a.last == nil {
		return nil
	}
	if w := a.last.pausedWorker(a.settings.timeout); w != nil {
		return a.overloadedVerdict(fmt.Sprintf("worker %s (it did not run for %.1f s)", w.Name, w.PauseSeconds))
	}
	return a.blameSaturatedWorker(a.last.Requests.wereLate())
}

// workerDelayedClients finds a saturated fleet worker in a step with timeouts, or above the latency bound.
//
// Example: one worker with one CPU opens all connections of a step with --parallel 2000.
func workerDelayedClients(a *analysis) *Verdict {
	timedOut := slices.ContainsFunc(a.failed, func(rec fleet.Record) bool { return rec.Outcome == fleet.TimedOut })
	tooSlow := !a.incomplete && a.last.exceeds(a.settings.maxLatency)
	return a.blameSaturatedWorker(timedOut || tooSlow)
}

// workerMissedRate finds a saturated fleet worker in a step that was slower than --rate.
//
// Example: --rate 5000, and the only worker manages 900 TLS handshakes per second.
func workerMissedRate(a *analysis) *Verdict {
	return a.blameSaturatedWorker(a.settings.rate > 0 && !a.keptRate(a.last))
}

// workerCannotConnect finds a fleet worker without a route to a target that the coordinator can reach.
//
// Example: a firewall admits only the coordinator's machine.
func workerCannotConnect(a *analysis) *Verdict {
	rec := a.unconnectedWorker
	if rec == nil {
		return nil
	}
	return a.workerVerdict(EndWorkerUnconnected, fmt.Sprintf(
		"worker %s cannot connect to %s (%s), but the coordinator can. Check its route and firewall",
		a.workers[rec.Worker-1].Name, rec.Group, textfmt.Printable(rec.Error)))
}

// blameSaturatedWorker returns a verdict if the last step has a symptom and a saturated worker, and nil otherwise.
func (a *analysis) blameSaturatedWorker(hasSymptom bool) *Verdict {
	worker := a.last.saturatedWorker()
	if !hasSymptom || worker == "" {
		return nil
	}
	return a.overloadedVerdict(worker)
}

func (a *analysis) overloadedVerdict(worker string) *Verdict {
	return a.workerVerdict(EndWorkerOverloaded,
		worker+" was overloaded. Add workers, or lower the load with --rate or --every")
}

func (a *analysis) workerVerdict(kind Kind, reason string) *Verdict {
	return a.certain(kind, sideClient, "no result at %s connections: %s", number(a.connections), reason)
}
