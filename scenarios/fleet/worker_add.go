package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// opProgress is the command that asks a worker for its [Progress].
const opProgress = "progress"

// Add opens plans[i] in worker i, in addition to the clients that it has, and returns when all are up, have failed or
// were stopped. If the watch function is not nil, it is called a few times a second with the total progress. When it
// returns false or ctx is done, all workers stop opening, and the clients that are not up yet are abandoned.
//
// The total's Up counts clients that were up together. It stands still while a worker is silent, and leaves out the
// clients of a lost worker.
func (w *Workers) Add(ctx context.Context, plans []Plan, watch func(Progress) bool) error {
	if len(plans) != len(w.workers) {
		return fmt.Errorf("%d plans for %d fleet workers", len(plans), len(w.workers))
	}
	state := &addOperation{workers: w.workers, watch: watch, total: newProgressTotal(w.workers)}
	unregister := context.AfterFunc(ctx, state.stop)
	defer unregister()

	errs := make([]error, len(plans))
	allOpened := make(chan struct{})
	var opening, reporting sync.WaitGroup
	opening.Add(len(plans))
	for i, worker := range w.workers {
		reporting.Go(func() {
			onProgress := func(p Progress) { state.update(func(t *progressTotal) { t.report(i, p) }) }
			errs[i] = worker.roundTrip(&command{Op: "open", Plan: &plans[i]}, &workerResponse{}, onProgress)
			opening.Done()
			if errs[i] == nil {
				errs[i] = state.poll(worker, allOpened, onProgress)
			}
			_, isLost := errors.AsType[*LostError](errs[i])
			state.update(func(t *progressTotal) { t.finish(i, isLost) })
		})
	}
	opening.Wait()
	close(allOpened)
	reporting.Wait()
	return errors.Join(errors.Join(errs...), ctx.Err())
}

// addOperation holds the state of a running [Workers.Add].
type addOperation struct {
	workers []*worker
	watch   func(Progress) bool

	mu      sync.Mutex // guards the following fields, and serializes the calls of watch
	total   *progressTotal
	stopped bool
}

// poll asks a worker that has opened its plan for its progress, the last time after all workers have opened theirs.
// Otherwise its clients would still count after its end. It returns an error only if the worker is lost.
func (a *addOperation) poll(w *worker, allOpened <-chan struct{}, onProgress func(Progress)) error {
	if a.watch == nil || len(a.workers) == 1 {
		return nil
	}
	for isLast := false; !isLast; {
		select {
		case <-allOpened:
			isLast = true
		case <-time.After(progressInterval):
		}
		err := w.roundTrip(&command{Op: opProgress}, &workerResponse{}, onProgress)
		if lost, isLost := errors.AsType[*LostError](err); isLost {
			return lost
		}
	}
	return nil
}

// update changes the total, and passes it to watch. It stops all workers if watch returns false.
func (a *addOperation) update(change func(*progressTotal)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change(a.total)
	if a.watch != nil && !a.watch(a.total.sum()) {
		a.stopLocked()
	}
}

func (a *addOperation) stop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stopLocked()
}

// stopLocked sends "stop" to all workers, on the first call only. The caller holds mu.
func (a *addOperation) stopLocked() {
	if a.stopped {
		return
	}
	a.stopped = true
	for _, worker := range a.workers {
		// the error is ignored: the send fails only if the worker is lost, which roundTrip reports
		_ = worker.send(&command{Op: "stop"})
	}
}

// progressTotal adds up the workers' reports. The sum of the latest reports could exceed a broker's limit: the others
// take a dead worker's slots seconds before it counts as lost. So clients count as up only as of the oldest of the
// workers' latest reports. All workers have shown since then that they still ran.
type progressTotal struct {
	latest []Progress // by worker
	isLost []bool     // by worker
	// reports has the latest report of each worker that has not finished, the oldest first.
	reports []progressReport
}

// progressReport holds the progress of all workers at the time of one worker's report.
type progressReport struct {
	worker int
	all    []Progress
}

// newProgressTotal starts from the last known progress. Otherwise the total would drop until every worker has reported.
func newProgressTotal(workers []*worker) *progressTotal {
	t := &progressTotal{isLost: make([]bool, len(workers))}
	for _, w := range workers {
		t.latest = append(t.latest, w.progress)
	}
	for i, p := range t.latest {
		t.report(i, p)
	}
	return t
}

func (t *progressTotal) report(worker int, p Progress) {
	t.latest[worker] = p
	t.deleteReport(worker)
	t.reports = append(t.reports, progressReport{worker, slices.Clone(t.latest)})
}

// finish records that a worker sends no more reports.
func (t *progressTotal) finish(worker int, isLost bool) {
	t.isLost[worker] = isLost
	t.deleteReport(worker)
}

func (t *progressTotal) deleteReport(worker int) {
	t.reports = slices.DeleteFunc(t.reports, func(r progressReport) bool { return r.worker == worker })
}

func (t *progressTotal) sum() Progress {
	confirmed := t.latest
	if len(t.reports) > 0 {
		confirmed = t.reports[0].all
	}
	var sum Progress
	for i, p := range t.latest {
		p.Up = confirmed[i].Up
		if t.isLost[i] {
			p.Up = 0
		}
		sum.add(p)
	}
	return sum
}
