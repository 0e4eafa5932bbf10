package scenariofile

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/internal/step/health"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// cpuMeter measures whether this machine is short of CPU time in a step, and how long that holds up the lab.
type cpuMeter struct {
	watch *machine.Watch
	began time.Time
	waits map[string]time.Duration // by thread, at the beginning
}

// resetCPU starts the measurement again.
func (r *run) resetCPU(ctx context.Context) {
	if r.cpu.watch != nil {
		r.cpu.watch.Stop()
	}
	r.cpu = cpuMeter{waits: r.threadWaits(ctx), watch: machine.StartWatch(), began: time.Now()}
}

// skipCPUOfAction leaves the action that has just ended out of the measurement, if it has stopped or started a node.
// That time is a cause in itself.
func (r *run) skipCPUOfAction(ctx context.Context, s *plan.Step) {
	if (s.Does.Starts || s.Does.Signals()) && len(s.Programs) == 0 {
		r.resetCPU(ctx)
	}
}

// threadWaits returns how long each thread of the runner and of the nodes has waited for a CPU.
func (r *run) threadWaits(ctx context.Context) map[string]time.Duration {
	pids := []int{os.Getpid()}
	if status, err := r.live.Inspect(ctx); err == nil { // the step's own inspection reports the error
		for i := range status.Nodes {
			pids = append(pids, status.Nodes[i].PID)
		}
	}
	return health.ThreadWaits(pids...)
}

// measureCPU ends the measurement. The shortage is nil if neither the machine nor a process with clients was short.
func (r *run) measureCPU(ctx context.Context) (verdict.CPUWait, *machine.Shortage) {
	r.cpu.watch.Stop()
	wait := verdict.CPUWait{Elapsed: time.Since(r.cpu.began)}
	shortage := r.cpu.watch.Shortage()
	if shortage != nil {
		load := r.cpu.watch.Between(r.cpu.began, time.Now())
		unavailable := max(load.Throttled, load.StolenCores/float64(max(load.Processors, 1)))
		wait.Throttled = time.Duration(load.Throttled * float64(wait.Elapsed))
		wait.Lost = time.Duration(unavailable * float64(wait.Elapsed))
		for thread, total := range r.threadWaits(ctx) {
			wait.Lost = max(wait.Lost, min(total-r.cpu.waits[thread], wait.Elapsed))
		}
	} else if starved := r.groups().Starvation(wait); starved > 0 {
		shortage = &machine.Shortage{
			Kind:     machine.CPU,
			Evidence: fmt.Sprintf("the clients had no CPU for %v", starved.Round(100*time.Millisecond)),
			Remedy:   "use more CPUs",
		}
	}
	return wait, shortage
}

// excuseLateness makes the results of a failed step inconclusive that are only late or too low for lack of CPU time.
// err is the step's error. The caller has found no other cause of the failure than the full limits.
func (r *run) excuseLateness(
	s *plan.Step, err error, wait verdict.CPUWait, shortage *machine.Shortage, full []verdict.FullLimit,
) {
	conditions := slices.Concat(s.Until, s.Assert)
	if err != nil {
		failed, ok := errors.AsType[verdict.FailedError](err)
		isOnlyLate := ok && failed.Late && wait.IsSevere()
		hasFullLimit := len(full) > 0
		if !isOnlyLate || hasFullLimit {
			return
		}
		conditions = nil // they were not checked, but an earlier node of the step may have ended badly
	}
	groups := r.groups()
	first := len(r.step.Checks) - len(conditions) // the checks of a program's ending come before them
	for i := range r.step.Checks {
		c := &r.step.Checks[i]
		var condition *topology.Check
		if i >= first {
			condition = &conditions[i-first]
		}
		isUnexplained := c.Outcome == verdict.Failed && !groups.LimitsExplain(condition, c, full)
		if isUnexplained && groups.IsOnlyLate(condition, c, wait) {
			c.Outcome = verdict.Inconclusive
			c.Note = shortage.Evidence
		}
	}
	if verdict.WorstOf(r.step.Checks) != verdict.Failed {
		r.step.Outcome = verdict.Inconclusive
	}
}

// doubtPasses makes the results of a passed step inconclusive that may hold only for lack of CPU time. It looks for
// other causes only if there is such a result, because that takes time.
func (r *run) doubtPasses(s *plan.Step, wait verdict.CPUWait, shortage *machine.Shortage, lookForCauses func() causes) {
	wait.EndedByUntil = len(s.Until) > 0 && s.For == 0
	groups := r.groups()
	conditions := slices.Concat(s.Until, s.Assert)
	checks := r.step.Checks[len(r.step.Checks)-len(conditions):] // the checks of a program's ending come before them
	for i := range checks {
		c := &checks[i]
		if c.Outcome != verdict.Passed || !groups.MayHoldBySlowness(&conditions[i], c, wait, nil) {
			continue
		}
		if found := lookForCauses(); !found.isCertain && groups.MayHoldBySlowness(&conditions[i], c, wait, found.full) {
			c.Outcome = verdict.Inconclusive
			c.Note = "it may hold only because the lab was slowed: " + shortage.Evidence
			r.step.Outcome = verdict.Inconclusive
		}
	}
}

// hasUnplannedFencing reports whether fenced brokers may have refused clients in this step, although no step so far has
// ended, paused or cut off a node of the cluster. In a shortage of CPU time, the lab is then not the one that the file
// describes, in this step and in those that follow.
func (r *run) hasUnplannedFencing(s *plan.Step) bool {
	// The busiest broker is the likeliest to be fenced, and also to give no counts.
	mayBeUnseen := len(r.closes.unread) > 0 && r.groups().LostConnections() > 0
	return (r.closes.counts[fencedReason] > 0 || mayBeUnseen) && !r.plan.MayFence(r.plan.Steps[:s.Number])
}

// shortageNote names a shortage that is why a step is inconclusive.
func shortageNote(shortage *machine.Shortage) string {
	return fmt.Sprintf("this machine was short of CPU time: %v, or use fewer clients or a rate", shortage)
}
