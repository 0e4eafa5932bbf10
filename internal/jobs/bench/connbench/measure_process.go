package connbench

import (
	"slices"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/base/proc"
	"github.com/brokerlab/brokerlab/internal/observe/jvm"
)

// processWatch follows the heap and the log of one of the target's processes.
type processWatch struct {
	*jvm.Watch

	pid    int
	target string // the name of the process's first target
	oom    machine.OOMWatch
}

// watchProcesses starts to watch the target's processes, and records their heap size and JVM options.
func (r *run) watchProcesses() (stop func()) {
	info := &r.result.Target
	for _, first := range r.options.firstOfEachProcess() {
		pid := first.PID
		w := processWatch{Watch: jvm.Open(pid), pid: pid, target: first.Name}
		if first.OutputStart != nil {
			w.IncludeOutput(*first.OutputStart)
		}
		r.guardContainer(&w)
		r.watches = append(r.watches, w)
		if w.MaxHeap > 0 && (info.MaxHeap == 0 || w.MaxHeap < info.MaxHeap) {
			info.MaxHeap = w.MaxHeap
		}
		if len(info.JVMOptions) == 0 {
			info.JVMOptions = w.Options
		}
		if unread := w.Unread(); unread != "" {
			r.noteUnknown("whether process %d has %s", pid, unread)
		}
	}
	return func() {
		for _, w := range r.watches {
			w.Close()
		}
	}
}

// firstOfEachProcess returns the first target of each process that is known.
func (o *Options) firstOfEachProcess() (targets []*Target) {
	for i := range o.Targets {
		t := &o.Targets[i]
		if t.PID != 0 && !slices.ContainsFunc(targets, func(earlier *Target) bool { return earlier.PID == t.PID }) {
			targets = append(targets, t)
		}
	}
	return targets
}

// outOfMemory says which of the target's processes has run out of memory, and how. It returns "" if none has. Any
// goroutine may call it.
func (r *run) outOfMemory() string {
	for _, w := range r.watches {
		if how := w.Exhausted(); how != "" {
			return describeOutOfMemory(w.target, w.pid, how)
		}
	}
	return ""
}

// hasMemory reports whether the target has neither run out of memory nor reached the reserve of its cgroup.
func (r *run) hasMemory() bool { return r.outOfMemory() == "" && r.memoryGuard.stoppedFor() == nil }

// targetExited reports whether one of the target's processes has ended.
func (r *run) targetExited() bool {
	return slices.ContainsFunc(r.watches, func(w processWatch) bool { return proc.PID(w.pid).Exited() })
}

// targetFailed reports whether one of the target's processes has ended, or has no memory for more load.
func (r *run) targetFailed() bool { return r.targetExited() || !r.hasMemory() }

// readProcesses returns the current state of the target's processes.
func (r *run) readProcesses() []processEvidence {
	processes := make([]processEvidence, len(r.watches))
	for i, w := range r.watches {
		processes[i] = processEvidence{
			pid:             w.pid,
			target:          w.target,
			exited:          proc.PID(w.pid).Exited(),
			killedUnder:     w.oom.KilledUnder(),
			outOfMemory:     w.Exhausted(),
			unreadMemory:    w.Unread(),
			descriptorsRead: r.guard.guards(w.pid),
			log:             w.Log(),
		}
	}
	return processes
}
