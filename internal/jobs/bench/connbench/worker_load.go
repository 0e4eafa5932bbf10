package connbench

import (
	"fmt"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// A fleet worker is saturated if it reaches one of these thresholds.
const (
	saturatingPause     = 250 * time.Millisecond // without running
	saturatingCPUShare  = 0.85                   // of the CPUs that the worker may use, or of its machine's
	saturatingLateShare = 0.5                    // of the time, spent waiting for a CPU
)

// WorkerLoad is the CPU usage of one fleet worker in a step.
type WorkerLoad struct {
	Name         string  `json:"name"`
	Cores        float64 `json:"cores"`        // that the worker used while clients connected
	BusyCores    float64 `json:"busyCores"`    // that all processes on its machine used meanwhile
	Processors   int     `json:"processors"`   // the CPUs of its machine that the worker may run on
	PauseSeconds float64 `json:"pauseSeconds"` // the longest time for which the worker was due to run and did not
	// Saturated says how the worker lacked CPU time, and is absent if it did not. The step's latencies and rate then
	// include the worker's delays.
	Saturated string `json:"saturated,omitempty"`

	cpuTime time.Duration
}

// newWorkerLoad returns the load between two reports of a worker.
func newWorkerLoad(info WorkerInfo, before, after *fleet.Status) WorkerLoad {
	elapsed := max(after.Elapsed-before.Elapsed, time.Microsecond)
	w := WorkerLoad{
		Name:         info.Name,
		Cores:        cores(before.CPU, after.CPU, elapsed),
		BusyCores:    cores(before.Busy, after.Busy, elapsed),
		Processors:   after.Processors,
		PauseSeconds: after.Pause.Seconds(),
		cpuTime:      after.CPU - before.CPU,
	}
	lateShare := (after.Late - before.Late).Seconds() / elapsed.Seconds()
	// On the coordinator's machine, the broker may be what keeps the CPUs busy, as in a run without workers.
	machineIsFull := !info.Local && w.machineBusyShare() > saturatingCPUShare
	takenAway := after.Load.ShortageBeside(after.Load.BusyCores) // by a quota or by the host
	switch {
	case after.Pause >= saturatingPause:
		w.Saturated = fmt.Sprintf("it did not run for %.1f s", w.PauseSeconds)
	case elapsed < shortestCPUPeriod:
	case takenAway != nil:
		w.Saturated = takenAway.Evidence
	case w.Cores > saturatingCPUShare*float64(after.Allowed):
		w.Saturated = fmt.Sprintf("it used %.1f of its %d CPUs", w.Cores, after.Allowed)
	case machineIsFull:
		w.Saturated = fmt.Sprintf("%.1f of its machine's %d CPUs were busy", w.BusyCores, w.Processors)
	case lateShare > saturatingLateShare:
		w.Saturated = fmt.Sprintf("it waited for a CPU for %.0f %% of the time", 100*lateShare)
	}
	return w
}

func (w *WorkerLoad) machineBusyShare() float64 { return w.BusyCores / float64(max(w.Processors, 1)) }

// isDistributed reports whether some of the workers run on another machine.
func isDistributed(workers []WorkerInfo) bool {
	return slices.ContainsFunc(workers, func(w WorkerInfo) bool { return !w.Local })
}

// saturatedWorker names a worker that lacked CPU time in the step, and says how. It returns "" if there is none.
func (s *Step) saturatedWorker() string {
	for _, w := range s.Workers {
		if w.Saturated != "" {
			return fmt.Sprintf("worker %s (%s)", w.Name, w.Saturated)
		}
	}
	return ""
}

// SaturatedWorker names a fleet worker that lacked CPU time in some step, and says how. The run's latencies and rates
// are then not those of the target alone. It returns "" if there is no such worker.
func (r *Result) SaturatedWorker() string {
	for i := range r.Steps {
		if text := r.Steps[i].saturatedWorker(); text != "" {
			return text
		}
	}
	return ""
}

// pausedWorker returns a worker that did not run for a second, or for half of the clients' timeout. Such a pause spoils
// all figures of the step. It returns nil if there is no such worker.
func (s *Step) pausedWorker(timeout time.Duration) *WorkerLoad {
	tooLong := min(time.Second, timeout/2)
	for i := range s.Workers {
		if s.Workers[i].PauseSeconds >= tooLong.Seconds() {
			return &s.Workers[i]
		}
	}
	return nil
}
