package connbench

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// exitTimeout limits the wait for a broker that has dropped clients to exit, or to refuse a connection.
const exitTimeout = 5 * time.Second

// basicEvidence returns the evidence that needs no request to the workers or to the target.
func (r *run) basicEvidence() *evidence {
	o := r.options
	e := &evidence{
		settings: loadSettings{
			largestStep: slices.Max(o.Steps), rate: o.Rate, parallel: o.Parallel, timeout: o.Timeout,
			maxLatency: o.MaxLatency, every: o.Clients.Every, tls: o.Protocol.TLS(),
		},
		connections:    r.connections(),
		steps:          r.steps,
		processes:      r.readProcesses(),
		workers:        r.result.Workers,
		lostWorker:     r.lostWorker(),
		clientShortage: r.clientShortage,
		stoppedFor:     r.fullProcess,
	}
	for i := range o.Targets {
		e.targets = append(e.targets, r.targets[o.Targets[i].Name])
	}
	return e
}

// collectEvidence returns all evidence about the end of a run. Only failures from measuredFrom on need an explanation,
// because a target may have recovered from a failure in the warm-up. It asks the target only if clients have failed.
func (r *run) collectEvidence(ctx context.Context, records []fleet.Record, measuredFrom time.Time) *evidence {
	e := r.basicEvidence()
	e.records = records
	e.measuredFrom = measuredFrom
	if ctx.Err() != nil {
		e.interrupted = true
		return e
	}
	_ = r.guarded(ctx, func(ctx context.Context) error { // active clients are still sending; e records a stop
		r.checkDroppedClients(ctx, e)
		if failed := e.failedClients(); len(failed) > 0 && !r.targetFailed() {
			r.inspectTarget(ctx, e, &failed[0])
			r.checkWorkerRoutes(ctx, e)
		}
		return nil
	})
	e.fullContainer = r.memoryGuard.stoppedFor()
	if e.fullContainer != nil {
		r.checkDroppedClients(ctx, e) // the stop may have come too late
	}
	e.processes = r.readProcesses()
	return e
}

// checkDroppedClients finds out whether a target that has dropped clients is shutting down. A broker closes its
// connections before it exits. Without a PID, only a refused connection shows that, and the run has stopped connecting.
func (r *run) checkDroppedClients(ctx context.Context, e *evidence) {
	dropped := e.droppedClients()
	switch {
	case len(dropped) == 0:
	case len(r.result.Target.PIDs) > 0:
		poll(ctx, exitTimeout, sampleEvery, r.targetExited)
	default:
		bounded, cancel := context.WithTimeout(ctx, exitTimeout)
		defer cancel()
		err := r.connectOnce(bounded, r.options.target(dropped[0].Group), nil)
		client, ok := errors.AsType[*fleet.ClientError](err)
		e.testRefused = ok && client.Outcome == fleet.Refused
	}
}

// inspectTarget reads what can explain the first failed client: the target's file descriptors and, if the client was
// never admitted, the broker's other connections and the limit that the broker itself names.
func (r *run) inspectTarget(ctx context.Context, e *evidence, first *fleet.Record) {
	if room, fullest := r.guard.room(0); room == 0 {
		e.outOfDescriptors = fullest
	}
	if wasAdmitted(first) {
		return
	}
	t := r.options.target(first.Group)
	broker := e.broker(t.Name)
	broker.others = countOtherSockets(t, broker.limits, broker.clients)
	mayHaveWaited := first.Outcome == fleet.TimedOut || t.Proxy != nil
	if t.Control != nil && mayHaveWaited {
		broker.heldBy, broker.heldListener = t.Control.Holds(ctx)
		broker.controlConnections = t.Control.Connections()
	}
}

// checkWorkerRoutes looks for a fleet worker that never established a TCP connection to a target. It records that
// worker's failure if this process can connect to the target.
func (r *run) checkWorkerRoutes(ctx context.Context, e *evidence) {
	if r.remote == nil {
		return
	}
	failure := e.failureWithoutRoute()
	if failure != nil && r.connectOnce(ctx, r.options.target(failure.Group), nil) == nil {
		e.unconnectedWorker = failure
	}
}

// addLateFailures updates e if the target has failed or a worker was lost since e was collected, and reports whether it
// did. A lost worker's clients may have left before the loss was noticed.
func (r *run) addLateFailures(e *evidence) bool {
	if r.targetFailed() {
		e.records, _ = r.records() // the error of a lost worker was reported already
		e.fullContainer = r.memoryGuard.stoppedFor()
		e.processes = r.readProcesses()
		return true
	}
	e.lostWorker = r.lostWorker()
	return e.lostWorker != nil
}

// lostWorker returns the error of the first worker that was lost, or nil.
func (r *run) lostWorker() *fleet.LostError {
	lost := r.workers.Lost()
	if len(lost) == 0 {
		return nil
	}
	return lost[slices.Min(slices.Collect(maps.Keys(lost)))]
}

// explainFailedConnect returns the verdict on a call of [run.connect] that began at start, and did not reach want
// connections.
func (r *run) explainFailedConnect(ctx context.Context, want int, start time.Time) Verdict {
	records, _ := r.records() // the verdict names a lost worker
	e := r.collectEvidence(ctx, records, start)
	e.settings.largestStep = want
	e.steps = []stepEvidence{{Step: Step{Want: want, Connections: e.connections, Failed: len(e.failedClients())}}}
	return judge(e).verdict
}

// explainFailedTarget returns the verdict on a target that has run out of memory, ended or stopped listening. It
// returns nil if the target has done none of these.
func (r *run) explainFailedTarget(ctx context.Context) *Verdict {
	records, _ := r.records() // the caller has the error of a lost worker
	if v := judge(r.collectEvidence(ctx, records, time.Time{})).verdict; v.targetFailed() {
		return &v
	}
	return nil
}
