package connbench

import (
	"context"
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
	dropped := slices.ContainsFunc(failedSince(records, time.Time{}), func(rec fleet.Record) bool { return rec.Ready > 0 })
	firstRefused := slices.IndexFunc(failed, func(rec fleet.Record) bool { return rec.Outcome == fleet.Refused })
	refused := firstRefused == 0 || (firstRefused > 0 && dropped)
	if dropped && len(r.result.Target.PIDs) > 0 {
		exiting, cancel := context.WithTimeout(ctx, exitTimeout)
		defer cancel()
		_ = wait.Until(exiting, time.Millisecond, sampleEvery, func() (bool, error) { return r.exited() != nil, nil }) // read again below
	}
	most := mostHeld(records)
	v := Verdict{Kind: EndGone, Connections: most, Side: "target", Certain: true, Failures: failures(failed)}
	switch t := r.exited(); {
	case t != nil:
		v.Text = fmt.Sprintf("the broker behind %s (process %d) ended after it held at most %s connections: check its log and the kernel's OOM messages",
			t.Name, t.PID, number(most))
	case refused:
		v.Text = fmt.Sprintf("the broker ended or stopped listening after it held at most %s connections: check its log", number(most))
	default:
		return Verdict{}, false
	}
	return v, true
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
