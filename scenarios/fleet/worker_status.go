package fleet

import (
	"context"
	"errors"
	"os"
	"runtime"
	"sync"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/base/proc"
)

const opStatus = "status"

// Status describes a worker process and its load. The Elapsed and Late fields accumulate from the first call of
// [Workers.Status].
type Status struct {
	Machine string `json:"machine"` // the kernel's boot ID
	Network uint32 `json:"network"` // the process's network namespace on that machine

	Elapsed time.Duration `json:"elapsed"`
	CPU     time.Duration `json:"cpu"`     // the CPU time of the process
	Allowed int           `json:"allowed"` // the number of CPUs that the process may use
	// Processors is the number of CPUs that the process may run on. Busy is their CPU time, by any process and with
	// steal time.
	Busy       time.Duration `json:"busy"`
	Processors int           `json:"processors"`
	// Late is the total time for which the process was due to run and did not. Pause is the longest single such delay
	// since the previous Status.
	Late  time.Duration `json:"late"`
	Pause time.Duration `json:"pause"`
	// Load is that of the worker's CPUs and CPU quota since the previous Status. Its fields may change in any release.
	Load machine.Load `json:"load,omitzero"`
}

// Status returns the status of each worker, in the order of their pipes. After the first call, the times in
// [Workers.Records] are on this process's clock, whatever the workers' clocks show.
func (w *Workers) Status() ([]Status, error) {
	responses, err := w.broadcast(func(int) command { return command{Op: opStatus} })
	statuses := make([]Status, len(responses))
	for i := range responses {
		if s := responses[i].Status; s != nil {
			statuses[i] = *s
		}
	}
	return statuses, err
}

// watchdog measures how late a process wakes from short sleeps. That shows a lack of CPU time, whatever its cause.
type watchdog struct {
	started time.Time
	sample  machine.Sample // at the previous status

	mu                 sync.Mutex // guards the following fields
	last               time.Time
	late, longestPause time.Duration
}

const watchdogInterval = 20 * time.Millisecond

// startWatchdog returns a watchdog that runs until ctx ends.
func startWatchdog(ctx context.Context) *watchdog {
	now := time.Now()
	w := &watchdog{started: now, sample: machine.ReadSample(), last: now}
	go func() {
		tick := time.NewTicker(watchdogInterval)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
				w.measure()
			}
		}
	}()
	return w
}

// measure computes by how much the time since its last call exceeds watchdogInterval. It adds that delay to the total,
// and updates the longest pause.
func (w *watchdog) measure() {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	late := max(0, now.Sub(w.last)-watchdogInterval)
	w.last = now
	w.late += late
	w.longestPause = max(w.longestPause, late)
}

// takeStatus returns the worker's [Status], and resets the longest pause.
func (w *watchdog) takeStatus() (*Status, error) {
	w.measure() // include a pause that has ended so recently that the ticker has not seen it
	s := &Status{Elapsed: time.Since(w.started), Allowed: runtime.GOMAXPROCS(0)}
	w.mu.Lock()
	s.Late = w.late
	s.Pause = w.longestPause
	w.longestPause = 0
	w.mu.Unlock()
	self := proc.PID(os.Getpid())
	var errs [3]error
	s.Machine, errs[0] = proc.BootID()
	s.Network, errs[1] = self.Network()
	s.CPU, errs[2] = self.CPU()
	sample := machine.ReadSample()
	s.Load = sample.Since(w.sample)
	s.Busy = sample.BusyTime()
	s.Processors = s.Load.Processors
	w.sample = sample
	return s, errors.Join(errs[:]...)
}
