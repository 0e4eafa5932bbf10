package connbench

import (
	"context"
	"math"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/condition"
	"github.com/brokerlab/brokerlab/internal/kernel/proc"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// Totals is what the clients saw in all steps together, without the warm-up.
type Totals struct {
	Connected int `json:"connected"` // at the end of the ramp
	Waiting   int `json:"waiting"`   // timed out, or still connecting when the ramp stopped
	Attempts  int `json:"attempts"`
	Refused   int `json:"refused"` // closed by the target before a first response
	Dropped   int `json:"dropped"` // closed by the target after it
	Failed    int `json:"failed"`  // ended in a TLS or SASL error

	Connect   *Percentiles `json:"connect,omitempty"`
	Handshake *Percentiles `json:"handshake,omitempty"`
	// Admission runs from when a client was due until it was connected. Without a rate all clients of a step are due at its start, so
	// this includes the time spent queueing behind [Options.Parallel].
	Admission *Percentiles `json:"admission,omitempty"`

	// Listed is the connections in the targets' own lists at the end of the ramp, without those of brokerlab's admin clients.
	Listed *int `json:"listed,omitempty"`
	// OwnNetwork is set where the target runs in a network namespace of its own, so that [Step.Overflows] are its alone.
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

// Interval encloses a percentile. Its ends are equal where unfinished clients cannot change the percentile.
type Interval struct {
	AtLeast float64  `json:"atLeastSeconds"`          // unfinished clients count with their wait so far
	AtMost  *float64 `json:"atMostSeconds,omitempty"` // nil: there is no upper bound
}

// batch is the clients that one step asked for.
type batch struct {
	begin, end time.Time
	clients    int
}

// total sums up the records of all clients. It is called once, when the ramp has ended.
func (r *run) total(ctx context.Context, records []fleet.Record) {
	t := newTotals(records, r.batches, r.o.Rate)
	if r.inside != nil {
		t.count(r.inside.fleet.Records())
	}
	if s := r.lastStep(); s != nil && s.Listing != nil {
		t.Listed = r.listed(ctx)
	}
	if pids := r.result.Target.PIDs; len(pids) == 1 {
		theirs, err := proc.PID(pids[0]).Network()
		ours, _ := proc.PID(os.Getpid()).Network() // readable wherever theirs is
		t.OwnNetwork = err == nil && theirs != ours
	}
	r.result.Totals = t
}

// listed adds up the lists of all targets, counting a broker once. It is nil if one of them gives none.
func (r *run) listed(ctx context.Context) *int {
	perNode := map[int32]int{}
	for i := range r.o.Targets {
		c, ok := r.o.Targets[i].Control.(*Cluster)
		if !ok {
			return nil
		}
		node, n, err := c.countClients(ctx)
		if err != nil {
			r.unknown("connections in the target's list: " + err.Error())
			return nil
		}
		perNode[node] = n
	}
	sum := 0
	for _, n := range perNode {
		sum += n
	}
	return &sum
}

// countClients counts the connections in the broker's list that name other client software than c does.
func (c *Cluster) countClients(ctx context.Context) (node int32, n int, _ error) {
	rows, err := c.list(ctx)
	if err != nil {
		return 0, 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	node, err = c.node(ctx)
	own, _ := c.Client.OptValue(kgo.SoftwareNameAndVersion).(string)
	rows = slices.DeleteFunc(rows, func(row protocol.ListClientConnectionsResponseConnection) bool { return row.SoftwareName == own })
	return node, len(rows), err
}

func newTotals(records []fleet.Record, batches []batch, rate float64) *Totals {
	slices.SortFunc(records, func(a, b fleet.Record) int { return a.Started.Compare(b.Started) })
	from := func(at time.Time) int {
		i, _ := slices.BinarySearchFunc(records, at, func(r fleet.Record, at time.Time) int { return r.Started.Compare(at) })
		return i
	}
	t := &Totals{}
	var w waits
	for _, b := range batches {
		begun := records[from(b.begin):from(b.end)]
		t.count(begun)
		w.add(begun, b, rate)
	}
	t.Connect, t.Handshake, t.Admission = percentiles(&w.connect), percentiles(&w.handshake), percentiles(&w.admission)
	return t
}

func (t *Totals) count(records []fleet.Record) {
	t.Attempts += len(records)
	for i := range records {
		switch r := &records[i]; {
		case r.Outcome == fleet.Up:
			t.Connected++
		case stillWaiting(r):
			t.Waiting++
		case r.Outcome == fleet.TLSFailed, r.Outcome == fleet.SASLFailed, r.Outcome == fleet.ReauthFailed:
			t.Failed++
		case r.Outcome != fleet.ClosedByBroker && r.Outcome != fleet.Reset && r.Outcome != fleet.Refused:
		case r.First == 0:
			t.Refused++
		default:
			t.Dropped++
		}
	}
}

func stillWaiting(r *fleet.Record) bool {
	return r.Outcome == fleet.TimedOut || r.Outcome == fleet.Abandoned
}

// waits collects the latencies of a ramp.
type waits struct{ connect, handshake, admission condition.Samples }

// add takes the clients of b. begun are the records of those that were started, in that order.
func (w *waits) add(begun []fleet.Record, b batch, rate float64) {
	for i := range b.clients {
		due := b.begin
		if rate > 0 {
			due = due.Add(time.Duration(float64(i) / rate * float64(time.Second)))
		}
		if i >= len(begun) {
			if due.After(b.end) {
				return
			}
			w.admission.Waiting = append(w.admission.Waiting, b.end.Sub(due))
			continue
		}
		r := &begun[i]
		queued := max(0, r.Started.Sub(due))
		if r.Ready > 0 {
			w.admission.Finished = append(w.admission.Finished, queued+r.Ready)
		} else {
			w.admission.Waiting = append(w.admission.Waiting, queued+b.end.Sub(r.Started))
		}
		phase(&w.connect, r, fleet.Connecting, 0, r.Connect)
		phase(&w.handshake, r, fleet.Handshaking, r.Connect, r.TLS)
	}
}

// phase adds the time that r spent in p, if it finished p or was still waiting in it. begin and end are since the client started.
func phase(s *condition.Samples, r *fleet.Record, p fleet.Phase, begin, end time.Duration) {
	switch {
	case end > 0:
		s.Finished = append(s.Finished, end-begin)
	case r.Phase == p && stillWaiting(r):
		s.Waiting = append(s.Waiting, max(0, r.Ended.Sub(r.Started)-begin))
	}
}

// percentiles is nil without samples.
func percentiles(s *condition.Samples) *Percentiles {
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
