package connbench

import (
	"math"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// Totals sums up the clients of all steps, without the warm-up.
type Totals struct {
	Connected int `json:"connected"` // after the last step
	Waiting   int `json:"waiting"`   // timed out, or still connecting when the run stopped
	Attempts  int `json:"attempts"`
	Refused   int `json:"refused"` // closed by the target before a first response
	Dropped   int `json:"dropped"` // closed by the target after a first response
	Failed    int `json:"failed"`  // ended with a TLS or SASL error

	Connect   *Percentiles `json:"connect,omitempty"`
	Handshake *Percentiles `json:"handshake,omitempty"`
	// Admission is the time from when a client was due until it was connected. Without a rate, all clients of a step
	// are due at its start, so this includes the time spent queueing behind [Options.Parallel].
	Admission *Percentiles `json:"admission,omitempty"`

	// Listed counts the connections in the targets' own lists after the last step, without brokerlab's admin clients.
	Listed *int `json:"listed,omitempty"`
	// OwnNetwork is set if the target has its own network namespace, so that [Step.Overflows] are its alone.
	OwnNetwork bool `json:"ownNetworkNamespace,omitempty"`
}

// Percentiles summarizes a latency, including the clients that never finished.
type Percentiles struct {
	Count      int      `json:"count"`
	Unfinished int      `json:"unfinished"` // of Count
	P50        Interval `json:"p50"`
	P90        Interval `json:"p90"`
	P99        Interval `json:"p99"`
	Max        Interval `json:"max"`
}

// Interval encloses a percentile. Its ends are equal if unfinished clients cannot change the percentile.
type Interval struct {
	AtLeast float64  `json:"atLeastSeconds"`          // unfinished clients count with their wait so far
	AtMost  *float64 `json:"atMostSeconds,omitempty"` // nil if there is no upper bound
}

// batch is the number of clients that one step was to open, and the span in which it opened them.
type batch struct {
	span

	clients int
}

// newTotals sums up the clients of the batches, which were due at a rate per second, or all at once for rate 0. It
// sorts records.
func newTotals(records []fleet.Record, batches []batch, rate float64) *Totals {
	slices.SortFunc(records, func(a, b fleet.Record) int { return a.Started.Compare(b.Started) })
	startedBefore := func(at time.Time) int {
		n, _ := slices.BinarySearchFunc(records, at, func(r fleet.Record, at time.Time) int {
			return r.Started.Compare(at)
		})
		return n
	}
	t := &Totals{}
	var samples latencySamples
	for _, b := range batches {
		started := records[startedBefore(b.from):startedBefore(b.to)]
		t.count(started)
		samples.add(started, b, rate)
	}
	t.Connect = newPercentiles(&samples.connect)
	t.Handshake = newPercentiles(&samples.handshake)
	t.Admission = newPercentiles(&samples.admission)
	return t
}

// count adds clients to the counter for their outcome.
func (t *Totals) count(records []fleet.Record) {
	t.Attempts += len(records)
	for i := range records {
		r := &records[i]
		closed := wasClosed(r) || r.Outcome == fleet.Refused
		switch {
		case r.Outcome == fleet.Up:
			t.Connected++
		case wasStillWaiting(r):
			t.Waiting++
		case r.Outcome == fleet.TLSFailed, r.Outcome == fleet.SASLFailed, r.Outcome == fleet.ReauthFailed:
			t.Failed++
		case closed && r.First == 0:
			t.Refused++
		case closed:
			t.Dropped++
		}
	}
}

func wasStillWaiting(r *fleet.Record) bool {
	return r.Outcome == fleet.TimedOut || r.Outcome == fleet.Abandoned
}

// latencySamples collects the latencies of all steps.
type latencySamples struct{ connect, handshake, admission condition.Samples }

// add adds the clients of b. started has the records of those that were started, in the order of their starts.
func (l *latencySamples) add(started []fleet.Record, b batch, rate float64) {
	for i := range b.clients {
		due := b.from
		if rate > 0 {
			due = due.Add(time.Duration(float64(i) / rate * float64(time.Second)))
		}
		if i >= len(started) {
			if due.After(b.to) {
				return
			}
			l.admission.Waiting = append(l.admission.Waiting, b.to.Sub(due))
			continue
		}
		r := &started[i]
		queued := max(0, r.Started.Sub(due))
		if r.Ready > 0 {
			l.admission.Finished = append(l.admission.Finished, queued+r.Ready)
		} else {
			l.admission.Waiting = append(l.admission.Waiting, queued+b.to.Sub(r.Started))
		}
		addPhase(&l.connect, r, fleet.Connecting, 0, r.Connect)
		addPhase(&l.handshake, r, fleet.Handshaking, r.Connect, r.TLS)
	}
}

// addPhase adds the time that a client spent in a phase, if it finished the phase or was still waiting in it. begin and
// end count from the client's start, and end is 0 for an unfinished phase.
func addPhase(s *condition.Samples, r *fleet.Record, phase fleet.Phase, begin, end time.Duration) {
	switch {
	case end > 0:
		s.Finished = append(s.Finished, end-begin)
	case r.Phase == phase && wasStillWaiting(r):
		s.Waiting = append(s.Waiting, max(0, r.Ended.Sub(r.Started)-begin))
	}
}

// newPercentiles returns nil if there are no samples.
func newPercentiles(s *condition.Samples) *Percentiles {
	count := len(s.Finished) + len(s.Waiting)
	if count == 0 {
		return nil
	}
	at := func(percent int) Interval {
		o := s.Percentile(percent)
		if math.IsInf(o.High, 1) {
			return Interval{AtLeast: o.Low}
		}
		return Interval{AtLeast: o.Low, AtMost: &o.High}
	}
	return &Percentiles{Count: count, Unfinished: len(s.Waiting), P50: at(50), P90: at(90), P99: at(99), Max: at(100)}
}
