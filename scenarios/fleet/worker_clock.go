package fleet

import (
	"slices"
	"time"
)

// A worker that has been asked for its status no longer sends its wall clock, which may differ from the coordinator's, or jump. It
// sends the time that has elapsed since then, and the coordinator works out when that was by its own clock.

// elapsed is when a worker began and ended a command.
type elapsed struct {
	From time.Duration `json:"from"`
	To   time.Duration `json:"to"`
}

// wireZero stands for the start of a worker's clock in its records.
func wireZero() time.Time { return time.Unix(0, 0) }

// rebase moves the times of r, so that from becomes to.
func (r *Record) rebase(from, to time.Time) {
	r.Started = to.Add(r.Started.Sub(from))
	if !r.Ended.IsZero() {
		r.Ended = to.Add(r.Ended.Sub(from))
	}
}

// stamp converts the response to a command that began at a time.
func (w *watchdog) stamp(a *answer, began time.Time) {
	a.Elapsed = &elapsed{From: began.Sub(w.started), To: time.Since(w.started)}
	for i := range a.Records {
		a.Records[i].rebase(w.started, wireZero())
	}
}

// workerClock converts a worker's times to those of this process.
type workerClock struct {
	earliest, latest time.Time // between them the worker's clock started
	openings         []opening
}

// opening is one plan that a worker has opened. Its records keep the conversion of that moment, so they stay between from and to.
type opening struct {
	zero     time.Time // the start of the worker's clock
	from, to time.Time
	begun    int // the worker's clients until then; their IDs are below it
}

// observe narrows the start of the worker's clock: the worker began a command after it was sent, and ended it before the response
// was received.
func (c *workerClock) observe(sent, received time.Time, e *elapsed) {
	earliest := sent.Add(-e.From)
	latest := received.Add(-e.To)
	drifted := earliest.After(c.latest) || latest.Before(c.earliest) // also true the first time
	if drifted || earliest.After(c.earliest) {
		c.earliest = earliest
	}
	if drifted || latest.Before(c.latest) {
		c.latest = latest
	}
}

func (c *workerClock) zero() time.Time { return c.earliest.Add(c.latest.Sub(c.earliest) / 2) }

// convert learns from the response to a command, and converts its records.
func (c *workerClock) convert(cmd *command, a *answer, sent, received time.Time) {
	if a.Elapsed == nil {
		return
	}
	c.observe(sent, received, a.Elapsed)
	zero := c.zero()
	if cmd.Plan != nil && a.Progress != nil {
		c.openings = append(c.openings, opening{zero, zero.Add(a.Elapsed.From), zero.Add(a.Elapsed.To), a.Progress.Begun})
	}
	for i := range a.Records {
		r := &a.Records[i]
		if k := slices.IndexFunc(c.openings, func(o opening) bool { return r.ID < o.begun }); k >= 0 {
			r.rebase(wireZero(), c.openings[k].zero)
		} else {
			r.rebase(wireZero(), zero)
		}
	}
}

// Opened returns when the first worker began and the last one ended the plans that were added since a time. That leaves out the
// travel of commands and responses. Both are zero without such a plan, and unless [Workers.Status] was called before.
func (w *Workers) Opened(since time.Time) (from, to time.Time) {
	for _, one := range w.workers {
		for _, o := range one.clock.openings {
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
