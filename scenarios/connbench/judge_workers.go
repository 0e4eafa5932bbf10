package connbench

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/brokerlab/brokerlab/internal/textfmt"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// The ends that a client process causes. They say nothing about the target.
const (
	EndWorkerLost        Kind = "worker lost"        // it ended, or its topic could not be reached
	EndWorkerOverloaded  Kind = "worker overloaded"  // a fleet worker lacked CPU time
	EndWorkerUnconnected Kind = "worker unconnected" // a fleet worker cannot reach a target that the coordinator can
)

// blameWorker replaces the verdict, unless the run was interrupted or the target is known to have failed.
func (r *run) blameWorker(kind Kind, text string) {
	v := &r.result.Verdict
	if v.Kind == EndInterrupted || v.Kind == EndMemory || r.exited() != nil {
		return
	}
	*v = Verdict{Kind: kind, Connections: v.Connections, Side: "client", Certain: true, Failures: v.Failures}
	v.Text = fmt.Sprintf("no result at %s connections: %s", number(v.Connections), text)
	if s := r.lastStep(); s != nil && !s.complete() {
		s.Bottleneck = string(kind)
	}
}

// judgeLost makes a lost worker the verdict, whenever it was lost: its clients may have left before that was noticed.
func (r *run) judgeLost() {
	lost := r.workers.Lost()
	if len(lost) == 0 || r.result.Verdict.Kind == EndGone { // the workers' topic may have gone with the target
		return
	}
	first := lost[slices.Min(slices.Collect(maps.Keys(lost)))]
	r.blameWorker(EndWorkerLost, textfmt.Printable(fmt.Sprintf("%s was lost: %v", first.Worker, first.Err)))
}

// judgeWorkers replaces a verdict that a fleet worker may have caused.
func (r *run) judgeWorkers(ctx context.Context, records []fleet.Record) {
	s := r.lastStep()
	if r.remote == nil || s == nil || ctx.Err() != nil {
		return
	}
	if saturated := r.result.SaturatedWorker(); saturated != "" {
		r.unknown("latency and rate of the target alone: they include the delays of " + saturated)
	}
	if overloaded := r.overloadedWorker(s); overloaded != "" {
		r.blameWorker(EndWorkerOverloaded, overloaded+" was overloaded. Add workers, or lower the load with --rate or --every")
	} else if rec := r.unconnected(ctx, records); rec != nil {
		r.blameWorker(EndWorkerUnconnected, fmt.Sprintf("worker %s cannot connect to %s (%s), but the coordinator can. Check its route and firewall",
			r.result.Workers[rec.Worker-1].Name, rec.Group, textfmt.Printable(rec.Error)))
	}
}

// overloadedWorker names a worker whose lack of CPU time can explain the end of the run; "" if there is none.
func (r *run) overloadedWorker(last *Step) string {
	if paused := r.pausedWorker(last); paused != "" {
		return paused
	}
	v := &r.result.Verdict
	counted := v.Kind == EndLimit || v.Kind == EndFiles || v.Kind == EndGone // these do not rest on how long a client took
	timedOut := slices.ContainsFunc(v.Failures, func(f Failure) bool { return f.Outcome == fleet.TimedOut })
	slow := timedOut || v.Kind == EndLatency || (last.Failed == 0 && r.belowRate(last))
	starved := last.Requests != nil && (last.Requests.Behind || last.Requests.Stalled > 0)
	if starved || (slow && !counted) {
		return last.saturatedWorker()
	}
	return ""
}

// belowRate reports whether a step was slower than [Options.Rate].
func (r *run) belowRate(s *Step) bool { return s.PerSecond <= nearRate*r.o.Rate && r.o.Rate > 0 }

// unconnected returns a failure of a worker that never established a TCP connection to a target, if the coordinator gets a response
// from it now.
func (r *run) unconnected(ctx context.Context, records []fleet.Record) *fleet.Record {
	if kind := r.result.Verdict.Kind; kind == EndLimit || kind == EndShortage {
		return nil
	}
	type path struct {
		worker int
		target string
	}
	established := map[path]bool{}
	fromWorkers := slices.DeleteFunc(slices.Clone(records), func(rec fleet.Record) bool { return rec.Worker == 0 })
	for i := range fromWorkers {
		if rec := &fromWorkers[i]; rec.Connect > 0 {
			established[path{rec.Worker, rec.Group}] = true
		}
	}
	failed := failedSince(fromWorkers, r.batches[0].begin)
	i := slices.IndexFunc(failed, func(rec fleet.Record) bool { return !established[path{rec.Worker, rec.Group}] })
	if i < 0 || r.once(ctx, r.target(failed[i].Group), func(*fleet.Fleet) {}) != nil {
		return nil
	}
	return &failed[i]
}
