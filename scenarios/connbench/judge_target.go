package connbench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/condition/wait"
	"github.com/brokerlab/brokerlab/internal/kernel/proc"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// exitTimeout bounds the wait for a process that has dropped clients to exit: a broker closes its connections first.
const exitTimeout = 5 * time.Second

// gone returns the verdict of a run whose target has ended or stopped listening; false if it has not.
func (r *run) gone(ctx context.Context, records []fleet.Record) (Verdict, bool) {
	var since time.Time
	if len(r.batches) > 0 { // a target may have recovered from what the warm-up saw
		since = r.batches[0].begin
	}
	failed := failedSince(records, since)
	dropped := slices.DeleteFunc(failedSince(records, time.Time{}), func(rec fleet.Record) bool { return rec.Ready == 0 })
	firstRefused := slices.IndexFunc(failed, func(rec fleet.Record) bool { return rec.Outcome == fleet.Refused })
	refused := firstRefused == 0 || (firstRefused > 0 && len(dropped) > 0)
	switch {
	case len(dropped) == 0:
	case len(r.result.Target.PIDs) > 0:
		r.awaitExit(ctx)
	case !refused:
		refused = r.refuses(ctx, dropped[0].Group)
	}
	most := mostHeld(records)
	v := Verdict{Kind: EndGone, Connections: most, Side: "target", Certain: true, Failures: failures(failed)}
	switch t := r.exited(); {
	case t != nil:
		others := func(rec fleet.Record) bool { return r.target(rec.Group).PID != t.PID }
		held := mostHeld(slices.DeleteFunc(slices.Clone(records), others))
		v.Text = fmt.Sprintf("the broker behind %s (process %d) ended after it held at most %s connections: check its log and the kernel's OOM messages",
			t.Name, t.PID, number(held))
	case refused:
		v.Text = fmt.Sprintf("a broker ended or stopped listening after the target held at most %s connections: check its log", number(most))
	default:
		return Verdict{}, false
	}
	return v, true
}

// target returns the target with this name, which is also that of its clients' group.
func (r *run) target(name string) *Target {
	return &r.o.Targets[slices.IndexFunc(r.o.Targets, func(t Target) bool { return t.Name == name })]
}

// awaitExit waits until a target's process has ended, or until [exitTimeout].
func (r *run) awaitExit(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, exitTimeout)
	defer cancel()
	_ = wait.Until(ctx, time.Millisecond, sampleEvery, func() (bool, error) { return r.exited() != nil, nil }) // the caller looks again
}

// refuses reports whether a target refuses a new connection. Without a PID, nothing else shows that a broker has ended, because a run
// stops at the first client that fails.
func (r *run) refuses(ctx context.Context, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, exitTimeout)
	defer cancel()
	client, ok := errors.AsType[*fleet.ClientError](r.once(ctx, r.target(name), func(*fleet.Fleet) {}))
	return ok && client.Outcome == fleet.Refused
}

// exited returns a target whose process has ended, or nil.
func (r *run) exited() *Target {
	for i := range r.o.Targets {
		if t := &r.o.Targets[i]; t.PID != 0 && proc.PID(t.PID).Exited() {
			return t
		}
	}
	return nil
}

// mostHeld is the most clients that were up at the same time.
func mostHeld(records []fleet.Record) int {
	var ups, ends []time.Time
	for i := range records {
		rec := &records[i]
		if rec.Ready == 0 {
			continue
		}
		ups = append(ups, rec.Started.Add(rec.Ready))
		if !rec.Ended.IsZero() {
			ends = append(ends, rec.Ended)
		}
	}
	slices.SortFunc(ups, time.Time.Compare)
	slices.SortFunc(ends, time.Time.Compare)
	most := 0
	for i, at := range ups {
		ended, _ := slices.BinarySearchFunc(ends, at, time.Time.Compare)
		most = max(most, i+1-ended)
	}
	return most
}
