package connbench

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kernel/proc"
	"github.com/brokerlab/brokerlab/internal/observe/jvm"
	"github.com/brokerlab/brokerlab/internal/textfmt"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// processWatch follows the memory and the log of one of the target's processes.
type processWatch struct {
	*jvm.Watch
	pid    int
	target string // the name of its first target
}

// watchMemory begins to watch the target's processes, and records their heap. The function that it returns ends the watch.
func (r *run) watchMemory() (stop func()) {
	info := &r.result.Target
	for _, pid := range info.PIDs {
		first := slices.IndexFunc(r.o.Targets, func(t Target) bool { return t.PID == pid })
		w := processWatch{Watch: jvm.Open(pid), pid: pid, target: r.o.Targets[first].Name}
		if start := r.o.Targets[first].OutputStart; start != nil {
			w.IncludeOutput(*start)
		}
		r.watches = append(r.watches, w)
		if w.MaxHeap > 0 && (info.MaxHeap == 0 || w.MaxHeap < info.MaxHeap) {
			info.MaxHeap = w.MaxHeap
		}
		if len(info.JVMOptions) == 0 {
			info.JVMOptions = w.Options
		}
		if unread := w.Unread(); unread != "" {
			r.unknown(fmt.Sprintf("whether process %d has %s", pid, unread))
		}
	}
	return func() {
		for _, w := range r.watches {
			w.Close()
		}
	}
}

// exhausted says which of the target's processes has run out of memory, and how; "" if none has. Any goroutine may call it.
func (r *run) exhausted() string {
	for _, w := range r.watches {
		if how := w.Exhausted(); how != "" {
			return fmt.Sprintf("in the broker behind %s (process %d), %s", w.target, w.pid, how)
		}
	}
	return ""
}

// badEnd returns the verdict of a run whose target ran out of memory, ended or stopped listening; false if it did none of these.
func (r *run) badEnd(ctx context.Context, records []fleet.Record) (Verdict, bool) {
	v, bad := r.gone(ctx, records)
	if how := r.exhausted(); how != "" {
		most := mostHeld(records)
		text := fmt.Sprintf("out of memory at %s connections: %s", number(most), how)
		if r.exited() != nil {
			text += ". The process has ended"
		}
		v = Verdict{Kind: EndMemory, Connections: most, Side: "target", Certain: true, Text: text}
		v.Failures = failures(failedSince(records, r.started))
		bad = true
	}
	for _, w := range r.watches {
		suspect := len(r.watches) == 1 || w.Exhausted() != "" || proc.PID(w.pid).Exited()
		if bad && suspect {
			v.Log = append(v.Log, w.Log()...)
		}
	}
	return v, bad
}

// endedBadly reports whether the target cannot be measured any further.
func (v *Verdict) endedBadly() bool { return v.Kind == EndGone || v.Kind == EndMemory }

// LogLines are the lines of Log as they are printed.
func (v *Verdict) LogLines() []string {
	lines := make([]string, len(v.Log))
	for i, line := range v.Log {
		lines[i] = "log: " + textfmt.Printable(line) // a saved run can have any text
	}
	return lines
}

// unreadShortages are the shortages of the target that look like a lack of CPU or a full accept queue, and could not be read.
func (r *run) unreadShortages() []Candidate {
	if slices.ContainsFunc(r.o.Targets, func(t Target) bool { return t.PID == 0 }) {
		const why = "not read without the broker's PID"
		return []Candidate{{Name: string(EndMemory), Why: why}, {Name: string(EndFiles), Why: why}}
	}
	var all []Candidate
	for _, w := range r.watches {
		if unread := w.Unread(); unread != "" {
			all = append(all, Candidate{Name: string(EndMemory), Why: fmt.Sprintf("process %d may have %s", w.pid, unread)})
		}
	}
	if len(r.guard.processes) < len(r.watches) {
		all = append(all, Candidate{Name: string(EndFiles), Why: "its file descriptors could not be read"})
	}
	return all
}

// notRuledOut continues a sentence that names another cause than [run.unreadShortages]; "" if there are none.
func (r *run) notRuledOut() string {
	var names []string
	for _, c := range r.unreadShortages() {
		names = append(names, c.Name)
	}
	if len(names) == 0 {
		return ""
	}
	return " (not ruled out, because they could not be read: " + strings.Join(slices.Compact(names), ", ") + ")"
}
