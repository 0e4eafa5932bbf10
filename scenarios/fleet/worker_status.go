package fleet

import (
	"context"
	"errors"
	"os"
	"runtime"
	"sync"
	"time"

	"github.com/brokerlab/brokerlab/internal/kernel/proc"
)

const opStatus = "status"

// Status is what a worker process reports about itself. Its times add up from the first [Workers.Status].
type Status struct {
	Machine string `json:"machine"` // the kernel's boot ID
	Network uint32 `json:"network"` // the process's network namespace on that machine

	Elapsed time.Duration `json:"elapsed"`
	CPU     time.Duration `json:"cpu"`     // of the process
	Allowed int           `json:"allowed"` // the CPUs that the process may use
	// Busy is the CPU time of the whole machine, which has so many Processors.
	Busy       time.Duration `json:"busy"`
	Processors int           `json:"processors"`
	// Late is for how long the process did not run when it was due. Pause is the longest such time since the previous Status.
	Late  time.Duration `json:"late"`
	Pause time.Duration `json:"pause"`
}

// Status returns that of each worker, in the order of their pipes. From the first call on, [Workers.Records] are by this process's
// clock, whatever the workers' clocks show.
func (w *Workers) Status() ([]Status, error) {
	answers, err := w.each(func(int) command { return command{Op: opStatus} })
	all := make([]Status, len(answers))
	for i := range answers {
		if s := answers[i].Status; s != nil {
			all[i] = *s
		}
	}
	return all, err
}

// watchdog measures how late a process wakes from short sleeps. That shows a lack of CPU time, whatever its cause.
type watchdog struct {
	started time.Time

	mu          sync.Mutex // guards the rest
	last        time.Time
	late, pause time.Duration
}

const watchdogEvery = 20 * time.Millisecond

// startWatchdog returns a watchdog that runs until ctx ends.
func startWatchdog(ctx context.Context) *watchdog {
	now := time.Now()
	w := &watchdog{started: now, last: now}
	go func() {
		tick := time.NewTicker(watchdogEvery)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
				w.wake()
			}
		}
	}()
	return w
}

func (w *watchdog) wake() {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	late := max(0, now.Sub(w.last)-watchdogEvery)
	w.last = now
	w.late += late
	w.pause = max(w.pause, late)
}

func (w *watchdog) status() (*Status, error) {
	w.wake() // a pause may have ended just now
	s := &Status{Elapsed: time.Since(w.started), Allowed: runtime.GOMAXPROCS(0)}
	w.mu.Lock()
	s.Late = w.late
	s.Pause = w.pause
	w.pause = 0
	w.mu.Unlock()
	self := proc.PID(os.Getpid())
	var errs [4]error
	s.Machine, errs[0] = proc.BootID()
	s.Network, errs[1] = self.Network()
	s.CPU, errs[2] = self.CPU()
	s.Busy, s.Processors, errs[3] = proc.MachineCPU()
	return s, errors.Join(errs[:]...)
}
