package fleet

import (
	"slices"
	"time"
)

// A worker's wall clock may differ from that of the controlling process, or jump. After its first "status" command, a
// worker therefore sends times relative to that command, and the controlling process converts them to its own clock.

// commandTimes holds when a worker began and finished a command, relative to the start of its clock.
type commandTimes struct {
	From time.Duration `json:"from"`
	To   time.Duration `json:"to"`
}

// wireEpoch returns the time that represents the start of a worker's clock in the records that it sends.
func wireEpoch() time.Time { return time.Unix(0, 0) }

// rebase shifts the times of r by the difference between to and from.
func (r *Record) rebase(from, to time.Time) {
	r.Started = to.Add(r.Started.Sub(from))
	if !r.Ended.IsZero() {
		r.Ended = to.Add(r.Ended.Sub(from))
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

// openedPlan holds the times of one plan that a worker has opened. The plan's records are always converted with the
// epoch that was estimated then, so that their start times stay between from and to.
type openedPlan struct {
	epoch    time.Time // the estimated start of the worker's clock
	from, to time.Time
	begun    int // the number of clients that the worker had started by then; their IDs are lower
}

// narrow tightens the bounds on the start of the worker's clock. The worker began a command after it was sent, and
// finished it before the response was received. If the new bounds contradict the old ones, they replace them.
func (c *workerClock) narrow(sent, received time.Time, times *commandTimes) {
	earliest := sent.Add(-times.From)
	latest := received.Add(-times.To)
	drifted := earliest.After(c.latest) || latest.Before(c.earliest) // also true the first time
	if drifted || earliest.After(c.earliest) {
		c.earliest = earliest
	}
	if drifted || latest.Before(c.latest) {
		c.latest = latest
	}
}

// epoch returns the best estimate of when the worker's clock started.
func (c *workerClock) epoch() time.Time { return c.earliest.Add(c.latest.Sub(c.earliest) / 2) }

// convert updates the estimate from the response to a command, and converts the response's records to this process's
// clock.
func (c *workerClock) convert(cmd *command, resp *workerResponse, sent, received time.Time) {
	if resp.Elapsed == nil {
		return
	}
	c.narrow(sent, received, resp.Elapsed)
	epoch := c.epoch()
	if cmd.Plan != nil && resp.Progress != nil {
		c.openedPlans = append(c.openedPlans, openedPlan{
			epoch, epoch.Add(resp.Elapsed.From), epoch.Add(resp.Elapsed.To), resp.Progress.Begun,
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

// Opened returns when the first worker began and the last worker finished opening the plans that were added after
// since. This excludes the network delay of commands and responses. Both times are zero if there is no such plan, or if
// [Workers.Status] was not called before it.
func (w *Workers) Opened(since time.Time) (from, to time.Time) {
	for _, worker := range w.workers {
		for _, o := range worker.clock.openedPlans {
			if o.from.Before(since) {
				continue
			}
			if from.IsZero() || o.from.Before(from) {
				from = o.from
			}
			if o.to.After(to) {
				to = o.to
			}
		}
	}
	return from, to
}
