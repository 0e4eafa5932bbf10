package fleet

import (
	"sync"
	"sync/atomic"
	"time"
)

// Activity is what happened in a period to the clients that had come up.
type Activity struct {
	Responses int           `json:"responses"`        // to the requests of a behaviour
	Errors    map[int16]int `json:"errors,omitempty"` // of Responses, those with each error code
	Stalled   int           `json:"stalled"`          // clients that ended because a request timed out
	Dropped   int           `json:"dropped"`          // clients that ended for any other reason than their own close
	// Missed is how many requests were not sent, because clients fell behind their schedule. A delay counts as its part of [Group.Every].
	Missed float64 `json:"missed"`

	// Unanswered is how many active clients that are up have had no response to a request sent in the current round.
	Unanswered int      `json:"unanswered"`
	Progress   Progress `json:"progress"` // at the end of the period
}

// Extend adds the period that followed a's.
func (a *Activity) Extend(later *Activity) {
	a.addEvents(later)
	a.Unanswered = later.Unanswered
	a.Progress = later.Progress
}

func (a *Activity) addEvents(other *Activity) {
	a.Responses += other.Responses
	a.Stalled += other.Stalled
	a.Dropped += other.Dropped
	a.Missed += other.Missed
	for code, n := range other.Errors {
		a.addErrors(code, n)
	}
}

func (a *Activity) addErrors(code int16, n int) {
	if a.Errors == nil {
		a.Errors = map[int16]int{}
	}
	a.Errors[code] += n
}

// activityLog collects a fleet's [Activity].
type activityLog struct {
	round atomic.Int64

	mu     sync.Mutex // guards period
	period Activity
}

func (l *activityLog) note(change func(*Activity)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change(&l.period)
}

func (l *activityLog) responded(code int16) {
	l.note(func(a *Activity) {
		a.Responses++
		if code != 0 {
			a.addErrors(code, 1)
		}
	})
}

func (l *activityLog) fellBehind(by, every time.Duration) {
	l.note(func(a *Activity) { a.Missed += float64(by) / float64(every) })
}

// failed counts the end of a client, if it had come up.
func (l *activityLog) failed(r *Record) {
	switch {
	case r.Ready == 0:
	case r.Outcome == TimedOut:
		l.note(func(a *Activity) { a.Stalled++ })
	default:
		l.note(func(a *Activity) { a.Dropped++ })
	}
}

// takeActivity ends the current period, and with newRound also the current round.
func (f *Fleet) takeActivity(newRound bool) *Activity {
	if newRound {
		f.activity.round.Add(1)
	}
	round := f.activity.round.Load()
	// In this order, a client that counts as answered or as failed has its events in this period.
	unanswered := 0
	for _, c := range f.all() {
		active := c.group.behaviour().repeats() && c.record().Outcome == Up
		if active && c.answeredRound.Load() < round {
			unanswered++
		}
	}
	progress := f.Progress()
	var taken Activity
	f.activity.note(func(a *Activity) {
		taken = *a
		*a = Activity{}
	})
	taken.Unanswered = unanswered
	taken.Progress = progress
	return &taken
}

// Activity returns what happened in all workers since the last call. With newRound, all active clients count as unanswered until
// they get a response to a later request.
func (w *Workers) Activity(newRound bool) (*Activity, error) {
	answers, err := w.each(func(int) command { return command{Op: "activity", NewRound: newRound} })
	sum := &Activity{}
	for i := range answers {
		if a := answers[i].Activity; a != nil {
			sum.addEvents(a)
			sum.Unanswered += a.Unanswered
			sum.Progress.add(a.Progress)
		}
	}
	return sum, err
}

func (p *Progress) add(other Progress) {
	p.Begun += other.Begun
	p.Up += other.Up
	p.Failed += other.Failed
}
