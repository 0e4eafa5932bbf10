package fleet

import (
	"sync"
	"sync/atomic"
	"time"
)

// Activity counts what happened during one period to the clients that had completed their connection setup.
type Activity struct {
	Responses int           `json:"responses"`        // responses to the periodic requests of a [Behaviour]
	Errors    map[int16]int `json:"errors,omitempty"` // the number of those responses that had each error code
	Stalled   int           `json:"stalled"`          // clients that were disconnected because a request timed out
	Dropped   int           `json:"dropped"`          // clients that lost their connection for any other reason
	// Missed is the number of requests that were not sent because clients fell behind their schedule. A client that is
	// behind by some duration adds that duration divided by [Group.Every], so the number need not be whole.
	Missed float64 `json:"missed"`

	// Unanswered is the number of clients that are up and send periodic requests, but have had no response to a request
	// sent in the current round. A round is the time since [Workers.Activity] was last called with newRound set.
	Unanswered int      `json:"unanswered"`
	Progress   Progress `json:"progress"` // the fleet's progress at the end of the period
}

// Extend adds the events of the following period to a, and takes Unanswered and Progress from that period.
func (a *Activity) Extend(later *Activity) {
	a.addEvents(later)
	a.Unanswered = later.Unanswered
	a.Progress = later.Progress
}

// addEvents adds the event counts of another period or worker to a. It leaves Unanswered and Progress unchanged.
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

// activityLog collects a fleet's [Activity] during the current period.
type activityLog struct {
	// round is the number of the current round of [Activity.Unanswered].
	round atomic.Int64

	mu     sync.Mutex // guards period
	period Activity
}

// update calls the change function with the current period, while it holds the lock.
func (l *activityLog) update(change func(*Activity)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change(&l.period)
}

// countResponse counts a response, and its error code unless that is 0.
func (l *activityLog) countResponse(code int16) {
	l.update(func(a *Activity) {
		a.Responses++
		if code != 0 {
			a.addErrors(code, 1)
		}
	})
}

// countMissed counts the requests that a client skipped because it fell behind its schedule: the delay divided by the
// interval between requests.
func (l *activityLog) countMissed(delay, interval time.Duration) {
	l.update(func(a *Activity) { a.Missed += float64(delay) / float64(interval) })
}

// countFailure counts a failed client as stalled or dropped, unless it failed during its connection setup.
func (l *activityLog) countFailure(r *Record) {
	switch {
	case r.Ready == 0: // the setup was not completed
	case r.Outcome == TimedOut:
		l.update(func(a *Activity) { a.Stalled++ })
	default:
		l.update(func(a *Activity) { a.Dropped++ })
	}
}

// takeActivity returns the activity of the current period and starts a new period. If newRound is set, it first starts
// a new round of [Activity.Unanswered].
func (f *Fleet) takeActivity(newRound bool) *Activity {
	if newRound {
		f.activity.round.Add(1)
	}
	round := f.activity.round.Load()
	// Read the clients' states before taking the period, so that the period includes the events of every client that
	// counts as answered or failed.
	unanswered := 0
	for _, c := range f.allClients() {
		active := c.group.behaviour().isPeriodic() && c.record().Outcome == Up
		if active && c.answeredRound.Load() < round {
			unanswered++
		}
	}
	progress := f.Progress()
	var taken Activity
	f.activity.update(func(a *Activity) {
		taken = *a
		*a = Activity{}
	})
	taken.Unanswered = unanswered
	taken.Progress = progress
	return &taken
}

// Activity returns the activity of all workers since the last call. With newRound it starts a new round: every client
// that sends periodic requests counts as unanswered until it gets a response to a later request.
func (w *Workers) Activity(newRound bool) (*Activity, error) {
	responses, err := w.broadcast(func(int) command { return command{Op: "activity", NewRound: newRound} })
	sum := &Activity{}
	for i := range responses {
		if a := responses[i].Activity; a != nil {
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
