package connbench

import (
	"fmt"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

const (
	// shortestReading is the least time over which CPU shares mean something: the kernel counts in ticks of 10 ms.
	shortestReading = 200 * time.Millisecond
	// A worker that does not run for delayingPause spoils the times of a step, and for overloadingPause all of its figures.
	delayingPause    = 250 * time.Millisecond
	overloadingPause = time.Second
	// lateShare is the share of the time that a worker may wait for a CPU.
	lateShare = 0.5
)

// WorkerLoad is how busy one fleet worker was in a step.
type WorkerLoad struct {
	Name         string  `json:"name"`
	Cores        float64 `json:"cores"`        // that it used while clients connected
	BusyCores    float64 `json:"busyCores"`    // of its machine meanwhile, by all that runs there
	Processors   int     `json:"processors"`   // of its machine
	PauseSeconds float64 `json:"pauseSeconds"` // the longest time for which it did not run when it was due
	// Saturated says how the worker lacked CPU time; absent if it did not. The step's times and rate are then partly the worker's.
	Saturated string `json:"saturated,omitempty"`

	cpu time.Duration
}

// newWorkerLoad is the load between two reports of a worker.
func newWorkerLoad(info WorkerInfo, before, now *fleet.Status) WorkerLoad {
	wall := max(now.Elapsed-before.Elapsed, time.Microsecond)
	w := WorkerLoad{Name: info.Name, Processors: now.Processors, PauseSeconds: now.Pause.Seconds(), cpu: now.CPU - before.CPU}
	w.Cores = w.cpu.Seconds() / wall.Seconds()
	w.BusyCores = (now.Busy - before.Busy).Seconds() / wall.Seconds()
	late := (now.Late - before.Late).Seconds() / wall.Seconds()
	// On the coordinator's machine it may be the broker that keeps the CPUs busy, as it may without workers.
	machineFull := !info.Local && w.BusyCores > busyShare*float64(w.Processors)
	switch {
	case now.Pause >= delayingPause:
		w.Saturated = fmt.Sprintf("it did not run for %.1f s", w.PauseSeconds)
	case wall < shortestReading:
	case w.Cores > busyShare*float64(now.Allowed):
		w.Saturated = fmt.Sprintf("it used %s of its %d CPUs", coresText(w.Cores), now.Allowed)
	case machineFull:
		w.Saturated = fmt.Sprintf("%s of its machine's %d CPUs were busy", coresText(w.BusyCores), w.Processors)
	case late > lateShare:
		w.Saturated = fmt.Sprintf("it waited for a CPU for %.0f %% of the time", 100*late)
	}
	return w
}

// workerLoads are those since the previous call; nil without fleet workers.
func (r *run) workerLoads() ([]WorkerLoad, error) {
	if r.remote == nil {
		return nil, nil
	}
	now, err := r.workers.Status()
	if err != nil {
		return nil, err
	}
	loads := make([]WorkerLoad, len(now))
	for i := range now {
		loads[i] = newWorkerLoad(r.result.Workers[i], &r.remote.status[i], &now[i])
	}
	r.remote.status = now
	return loads, nil
}

// readWorkers puts the load of fleet workers into a step whose clients have just connected. They are the clients of its CPU figures.
func (r *run) readWorkers(s *Step) (err error) {
	s.Workers, err = r.workerLoads()
	if len(s.Workers) == 0 {
		return err
	}
	var spent time.Duration
	cores := 0.0
	busiest := &s.Workers[0]
	for i := range s.Workers {
		w := &s.Workers[i]
		spent += w.cpu
		cores += w.Cores
		if w.BusyCores*float64(busiest.Processors) > busiest.BusyCores*float64(w.Processors) {
			busiest = w
		}
	}
	for _, c := range []*CPU{s.CPU, r.wholeStep} {
		c.ClientCores = cores
		if s.New > 0 {
			c.ClientMicros = float64(spent.Microseconds()) / float64(s.New)
		}
		ofTargetsMachine := c == r.wholeStep && len(r.result.Target.PIDs) > 0 // the verdict asks whether the target lacked CPU time
		if r.distributed() && !ofTargetsMachine {
			c.BusyCores = busiest.BusyCores
			c.Processors = busiest.Processors
		}
	}
	return nil
}

// rereadWorkers adds the rest of a step, in which connected clients may time out or fall behind.
func (r *run) rereadWorkers(s *Step) error {
	loads, err := r.workerLoads()
	for i, later := range loads {
		w := &s.Workers[i]
		w.PauseSeconds = max(w.PauseSeconds, later.PauseSeconds)
		if w.Saturated == "" && s.Requests != nil {
			w.Saturated = later.Saturated
		}
	}
	return err
}

// distributed reports whether some clients are on another machine.
func (r *run) distributed() bool {
	return slices.ContainsFunc(r.result.Workers, func(w WorkerInfo) bool { return !w.Local })
}

// saturatedWorker names a worker that lacked CPU time, and says how; "" if there is none.
func (s *Step) saturatedWorker() string {
	for _, w := range s.Workers {
		if w.Saturated != "" {
			return fmt.Sprintf("worker %s (%s)", w.Name, w.Saturated)
		}
	}
	return ""
}

// SaturatedWorker names a fleet worker that lacked CPU time in some step, and says how; "" if there is none. The run's times and
// rates are then not those of the target alone.
func (r *Result) SaturatedWorker() string {
	for i := range r.Steps {
		if text := r.Steps[i].saturatedWorker(); text != "" {
			return text
		}
	}
	return ""
}

// pausedWorker is saturatedWorker for a pause that is long enough to make clients time out.
func (r *run) pausedWorker(s *Step) string {
	longest := min(overloadingPause, r.o.Timeout/2)
	for _, w := range s.Workers {
		if w.PauseSeconds >= longest.Seconds() {
			return fmt.Sprintf("worker %s (it did not run for %.1f s)", w.Name, w.PauseSeconds)
		}
	}
	return ""
}
