package fleet

import (
	"slices"
	"time"
)

// A worker's wall clock may differ from that of the controlling process, or jump. The first "status" command therefore
// starts a monotonic clock in the worker. From then on the worker sends times relative to the start of that clock, and
// the controlling process converts them to its own clock.

// commandTimes holds when a worker began and finished a command, relative to the start of the worker's clock.
type commandTimes struct {
	From time.Duration `json:"from"`
	To   time.Duration `json:"to"`
}

// wireEpoch returns the time that represents the start of a worker's clock in the records that it sends.
func wireEpoch() time.Time { return time.Unix(0, 0) }

// rebase converts the start and end times of r from one clock to another. oldEpoch and newEpoch are the same instant on
// the old clock and on the new clock.
func (r *Record) rebase(oldEpoch, newEpoch time.Time) {
	r.Started = newEpoch.Add(r.Started.Sub(oldEpoch))
	if !r.Ended.IsZero() {
		r.Ended = newEpoch.Add(r.Ended.Sub(oldEpoch))
	}
}

// stamp adds the command's start and end times to a response, and makes the times of its records relative to the start
// of the worker's clock.
func (w *watchdog) stamp(resp *workerResponse, began time.Time) {
	resp.Elapsed = &commandTimes{From: began.Sub(w.started), To: time.Since(w.started)}
	for i := range resp.Records {
		resp.Records[i].rebase(w.started, wireEpoch())
	}
}

// workerClock converts a worker's times to those of this process.
type workerClock struct {
	earliest, latest time.Time // the worker's clock started between these two times
	openedPlans      []openedPlan
}

// openedPlan holds the times of one plan that a worker has opened. The from and to fields are when the worker began and
// finished opening the plan. The plan's records are always converted with the epoch that was estimated when the plan
// was opened, so that their start times stay between from and to.
type openedPlan struct {
	epoch    time.Time // the estimated start of the worker's clock
	from, to time.Time
	// begun is the number of clients that the worker had started by the end of this plan. Their IDs are below that
	// number.
	begun int
}

// narrowBounds tightens the bounds on the start of the worker's clock. It uses the fact that the worker began a command
// after the command was sent, and finished before the response was received. If the new bounds contradict the old
// bounds, the old bounds are discarded.
func (c *workerClock) narrowBounds(sent, received time.Time, times *commandTimes) {
	earliest := sent.Add(-times.From)
	latest := received.Add(-times.To)
	// also true on the first call, when both bounds are zero
	drifted := earliest.After(c.latest) || latest.Before(c.earliest)
	if drifted || earliest.After(c.earliest) {
		c.earliest = earliest
	}
	if drifted || latest.Before(c.latest) {
		c.latest = latest
	}
}

// epoch returns the best estimate of when the worker's clock started.
func (c *workerClock) epoch() time.Time { return c.earliest.Add(c.latest.Sub(c.earliest) / 2) }

// convert updates the estimate of the worker's clock from the response to a command, and converts the response's
// records to this process's clock. It remembers the times of a command that opened a plan. It does nothing before the
// first "status" command.
func (c *workerClock) convert(cmd *command, resp *workerResponse, sent, received time.Time) {
	if resp.Elapsed == nil {
		return
	}
	c.narrowBounds(sent, received, resp.Elapsed)
	epoch := c.epoch()
	if cmd.Plan != nil && resp.Progress != nil {
		c.openedPlans = append(c.openedPlans, openedPlan{
			epoch: epoch,
			from:  epoch.Add(resp.Elapsed.From),
			to:    epoch.Add(resp.Elapsed.To),
			begun: resp.Progress.Begun,
		})
	}
	for i := range resp.Records {
		r := &resp.Records[i]
		if k := slices.IndexFunc(c.openedPlans, func(o openedPlan) bool { return r.ID < o.begun }); k >= 0 {
			r.rebase(wireEpoch(), c.openedPlans[k].epoch)
		} else {
			r.rebase(wireEpoch(), epoch)
		}
	}
}

// Opened returns the interval in which the workers were opening plans: from when the first worker began until the last
// one finished. It considers only plans whose opening began at or after the given time, and excludes the network delay
// of commands and responses. Both results are zero if there is no such plan. Plans that were opened before the first
// call of [Workers.Status] are not considered.
func (w *Workers) Opened(since time.Time) (from, to time.Time) {
	for _, worker := range w.workers {
		for _, plan := range worker.clock.openedPlans {
			if plan.from.Before(since) {
				continue
			}
			if from.IsZero() || plan.from.Before(from) {
				from = plan.from
			}
			if plan.to.After(to) {
				to = plan.to
			}
		}
	}
	return from, to
}
