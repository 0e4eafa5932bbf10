package connbench

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/proc"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/fleet/crew"
)

// gatherTimeout limits the wait for workers, and for the end of another run on their topic.
const gatherTimeout = time.Minute

const morePartitions = "add partitions. A topic with 12 gets them by itself, with ALTER on it"

// remoteWorkers holds the state of a run with [Options.Workers].
type remoteWorkers struct {
	coordinator *crew.Coordinator
	status      []fleet.Status // the last report of each worker
}

// close lets the next run use the workers. w may be nil.
func (w *remoteWorkers) close() {
	if w != nil {
		w.coordinator.Close()
	}
}

// gatherWorkers takes the workers that wait on the topic.
func (r *run) gatherWorkers(ctx context.Context) error {
	r.startPhase("waiting for workers", 0)
	bounded, cancel := context.WithTimeoutCause(ctx, gatherTimeout, fmt.Errorf("waited for %v", gatherTimeout))
	defer cancel()
	coordinator, err := crew.Gather(bounded, *r.options.Workers, max(r.options.MinWorkers, 1))
	if err == nil {
		r.remote = &remoteWorkers{coordinator: coordinator}
		err = r.assignWorkers(bounded)
	}
	if err == nil {
		return nil
	}
	if r.workers != nil {
		_ = r.workers.Close() //nolint:contextcheck // it has its own timeout, and err says why the run ends
	}
	r.remote.close() //nolint:contextcheck // it has its own timeout
	if ctx.Err() != nil {
		return ErrInterrupted
	}
	return fmt.Errorf("workers of topic %s: %w", r.options.Workers.Topic, err)
}

// assignWorkers gives one assignment to each waiting worker, and checks where the worker runs.
func (r *run) assignWorkers(ctx context.Context) error {
	coordinator := r.remote.coordinator
	waiting := len(coordinator.Workers())
	if coordinator.Shares() < r.options.MinWorkers {
		return fmt.Errorf("it has %d partitions, and %d workers need one each: %s", coordinator.Shares(), r.options.MinWorkers, morePartitions)
	}
	workers, names, err := coordinator.Give(ctx, min(waiting, coordinator.Shares()))
	if err != nil {
		return err
	}
	r.workers = workers
	if n := countHolders(coordinator.Workers(), names); n < r.options.MinWorkers {
		return fmt.Errorf("only %d of %d workers took part, because another has just died or left: run again", n, r.options.MinWorkers)
	}
	const exchanges = 3 // each makes the conversion of the workers' clocks more exact
	for range exchanges {
		r.remote.status, err = workers.Status()
		if err != nil {
			return fmt.Errorf("read their status (each must run this release of brokerlab): %w", err)
		}
	}
	bootID, err := proc.BootID()
	if err != nil {
		return err
	}
	network, err := proc.PID(os.Getpid()).Network()
	if err != nil {
		return err
	}
	for i, s := range r.remote.status {
		w := WorkerInfo{Name: textfmt.Printable(names[i]), CPUs: s.Allowed, Local: s.Machine == bootID}
		if err := r.options.checkWorkerLocation(w, w.Local && s.Network == network); err != nil {
			return err
		}
		r.result.Workers = append(r.result.Workers, w)
	}
	if err := r.checkWorkerCredentials(); err != nil {
		return err
	}
	r.result.Load.Remote = true
	r.result.Load.Processes = len(names)
	r.noteUnknown("CPU usage of the clients over time: workers report it once for each step")
	if unused := waiting - len(names); unused > 0 {
		r.options.warn("%s got no clients: topic %s has only %d partitions: %s",
			textfmt.Plural(unused, "worker"), coordinator.Topic, coordinator.Shares(), morePartitions)
	}
	return nil
}

// countHolders returns how many of the joined workers hold an assignment. Several workers may have the same name.
func countHolders(joined, holders []string) (n int) {
	unmatched := slices.Clone(holders)
	for _, name := range joined {
		if i := slices.Index(unmatched, name); i >= 0 {
			unmatched = slices.Delete(unmatched, i, i+1)
			n++
		}
	}
	return n
}

// checkWorkerLocation refuses a worker for which the run's addresses have another meaning than here. Such a worker
// could load another broker.
func (o *Options) checkWorkerLocation(w WorkerInfo, sameNetwork bool) error {
	inLab := slices.ContainsFunc(o.Sources, func(s fleet.SourceSpec) bool { return s.Namespace != "" })
	switch {
	case sameNetwork, inLab && w.Local:
		return nil
	case inLab:
		return fmt.Errorf("worker %s is on another machine and cannot enter this machine's lab: "+
			"use --bootstrap-server", w.Name)
	case o.hasLoopbackTarget():
		return fmt.Errorf("worker %s does not share this process's loopback: "+
			"give an address of the broker that all workers can reach", w.Name)
	case len(o.Sources) > 0:
		return fmt.Errorf("worker %s does not have this machine's addresses: leave out --source", w.Name)
	}
	return nil
}

func (o *Options) hasLoopbackTarget() bool {
	return slices.ContainsFunc(o.Targets, func(t Target) bool {
		return t.Addr.Addr().IsLoopback() || t.Addr.Addr().IsUnspecified()
	})
}

// connectingSpan returns when the workers were opening clients, within the span that the coordinator waited for them.
func (r *run) connectingSpan(waited span) span {
	from, to := r.workers.Opened(waited.from)
	if from.IsZero() {
		return waited
	}
	return span{from, to}
}

// usesThisMachine reports whether a target or some clients are known to run on this machine.
func (r *run) usesThisMachine() bool {
	hasTarget := slices.ContainsFunc(r.options.Targets, func(t Target) bool { return r.targets[t.Name].isLocal() })
	hasWorker := slices.ContainsFunc(r.result.Workers, func(w WorkerInfo) bool { return w.Local })
	return r.remote == nil || hasTarget || hasWorker
}

// takeWorkerLoads returns the load of each fleet worker since the previous call, or nil without fleet workers.
func (r *run) takeWorkerLoads() ([]WorkerLoad, error) {
	if r.remote == nil {
		return nil, nil
	}
	status, err := r.workers.Status()
	if err != nil {
		return nil, err
	}
	loads := make([]WorkerLoad, len(status))
	for i := range status {
		loads[i] = newWorkerLoad(r.result.Workers[i], &r.remote.status[i], &status[i])
	}
	r.remote.status = status
	return loads, nil
}

// addWorkerLoads adds the load of the fleet workers to a step whose clients have just connected. The workers are the
// clients of the step's CPU figures.
func (r *run) addWorkerLoads(s *stepEvidence) (err error) {
	s.Workers, err = r.takeWorkerLoads()
	if len(s.Workers) == 0 {
		return err
	}
	s.slowWorker = s.saturatedWorker()
	var spent time.Duration
	busiest := &s.Workers[0]
	for i := range s.Workers {
		w := &s.Workers[i]
		spent += w.cpuTime
		s.CPU.ClientCores += w.Cores
		if w.machineBusyShare() > busiest.machineBusyShare() {
			busiest = w
		}
	}
	s.wholeStep.clientCores = s.CPU.ClientCores
	if s.New > 0 {
		s.CPU.ClientMicros = float64(spent.Microseconds()) / float64(s.New)
	}
	if isDistributed(r.result.Workers) {
		s.CPU.BusyCores = busiest.BusyCores
		s.CPU.Processors = busiest.Processors
	}
	return nil
}

// addLaterWorkerLoads adds the load in the rest of a step, when connected clients may time out or fall behind.
func (r *run) addLaterWorkerLoads(s *Step) error {
	loads, err := r.takeWorkerLoads()
	for i, later := range loads {
		w := &s.Workers[i]
		w.PauseSeconds = max(w.PauseSeconds, later.PauseSeconds)
		if w.Saturated == "" && s.Requests != nil {
			w.Saturated = later.Saturated
		}
	}
	return err
}
