package connbench

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/internal/condition/wait"
	"github.com/brokerlab/brokerlab/internal/textfmt"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// EndRequests is the end of a run whose active clients got responses with error codes.
const EndRequests Kind = "request errors"

const (
	holding = "sending requests" // the name of a phase
	// shortestHold is the least time for which active clients are watched at the end of a step.
	shortestHold = time.Second
	// toleratedMisses is the share of its requests that a hold may miss and still count as the load that was asked for.
	toleratedMisses = 0.1
)

// Requests is what the active clients saw in one step. A step ends with a hold, in which each of them must get a response.
type Requests struct {
	Responses int            `json:"responses"`
	Errors    int            `json:"errors"`               // of Responses, those with an error code
	ByError   map[string]int `json:"errorNames,omitempty"` // Errors by Kafka's name
	Dropped   int            `json:"dropped"`              // clients that were up and lost their connection
	Stalled   int            `json:"stalled"`              // clients that were up and got no response within the timeout
	Missed    int            `json:"missed"`               // requests that were due and not sent, because clients fell behind
	// Behind is set if the hold missed more than a tenth of its requests, or some client got no response in it.
	Behind  bool           `json:"behind,omitempty"`
	Latency report.Latency `json:"latency"` // of Responses
}

// Failed reports whether a request got an error or no response.
func (q *Requests) Failed() bool { return q != nil && q.Errors+q.Dropped+q.Stalled > 0 }

// Served reports whether the clients sent their requests on schedule, and all succeeded.
func (q *Requests) Served() bool { return q != nil && q.Responses > 0 && !q.Failed() && !q.Behind }

// String says what went wrong; "" if nothing did.
func (q *Requests) String() string {
	var parts []string
	if q.Errors > 0 {
		names := strings.Join(slices.Sorted(maps.Keys(q.ByError)), ", ")
		parts = append(parts, fmt.Sprintf("%s of %s responses had an error (%s)", number(q.Errors), number(q.Responses), names))
	}
	if q.Dropped > 0 {
		parts = append(parts, textfmt.Plural(q.Dropped, "client")+" lost the connection")
	}
	if q.Stalled > 0 {
		parts = append(parts, textfmt.Plural(q.Stalled, "client")+" timed out in a request")
	}
	if q.Behind {
		parts = append(parts, fmt.Sprintf("the clients fell behind their schedule and missed %s requests (request p99 %s)",
			number(q.Missed), report.Micros(q.Latency.P99)))
	}
	return strings.Join(parts, "; ")
}

// complete reports whether the step reached its connections, and nothing went wrong in it.
func (s *Step) complete() bool {
	served := s.Requests == nil || s.Requests.Served()
	return s.Failed == 0 && s.Connections >= s.Want && served
}

// Clients says what the clients do once they are connected. The zero value leaves them idle.
type Clients struct {
	// Behaviour is [fleet.Idle], [fleet.Metadata] or [fleet.Produce]. All three fields mean what they do in a [fleet.Group].
	Behaviour fleet.Behaviour
	Every     time.Duration
	Topic     string
}

func (c *Clients) active() bool { return c.Behaviour != "" && c.Behaviour != fleet.Idle }

// Validate returns what is wrong with c.
func (c *Clients) Validate() error {
	switch {
	case !c.active():
		return nil
	case c.Behaviour == fleet.Silent:
		return errors.New("behaviour silent cannot be measured: without a response, a client that waits for a slot looks connected")
	case c.Behaviour != fleet.Metadata && c.Behaviour != fleet.Produce:
		return fmt.Errorf("invalid behaviour %q: want idle, metadata or produce", c.Behaviour)
	case c.Every <= 0:
		return fmt.Errorf("invalid time between requests %v (--every): must be positive", c.Every)
	case c.Behaviour == fleet.Produce && c.Topic == "":
		return errors.New("behaviour produce needs a topic (--records-topic)")
	}
	return nil
}

// apply gives the behaviour to the clients of p.
func (c *Clients) apply(p *fleet.Plan) {
	for i := range p.Groups {
		g := &p.Groups[i]
		g.Behaviour = c.Behaviour
		g.Every = c.Every
		g.Topic = c.Topic
	}
}

// record states the behaviour in a result.
func (c *Clients) record(l *Load) {
	if c.active() {
		l.Behaviour = string(c.Behaviour)
		l.EverySecs = c.Every.Seconds()
	}
}

// hold ends a step. It watches the requests of active clients, and counts the clients that failed after the last one had connected.
// during is the latency of the requests while clients connected, or nil.
func (r *run) hold(ctx context.Context, s *Step, during *hdrhistogram.Histogram) error {
	if r.exited() != nil || r.exhausted() != "" {
		return nil // the step keeps the connections that the target had
	}
	all, err := r.workers.Activity(true)
	if err != nil {
		return err
	}
	if r.o.Clients.active() {
		round, err := r.awaitRound(ctx, all.Progress.Failed)
		if err != nil {
			return err
		}
		all.Extend(round)
		latency, err := r.requestLatency(during)
		if err != nil {
			return err
		}
		s.Requests = newRequests(all, round, latency)
	}
	s.Failed += all.Progress.Failed - r.progress().Failed
	r.mu.Lock()
	r.told = all.Progress
	r.mu.Unlock()
	s.Connections = r.up()
	return nil
}

// awaitRound returns when each active client has had a response in the current round, another one has failed, or the time for that
// is over. failed is how many had failed before.
func (r *run) awaitRound(ctx context.Context, failed int) (*fleet.Activity, error) {
	r.doing(holding, 0)
	start := time.Now()
	longest := shortestHold + r.o.Clients.Every + r.o.Timeout
	round := &fleet.Activity{}
	for {
		interrupted := wait.Sleep(ctx, sampleEvery) != nil
		latest, err := r.workers.Activity(false)
		if err != nil {
			return nil, err
		}
		round.Extend(latest)
		answered := round.Unanswered == 0 && time.Since(start) >= shortestHold
		if interrupted || answered || round.Progress.Failed > failed || time.Since(start) > longest {
			return round, nil //nolint:nilerr // the verdict reports an interrupt
		}
	}
}

// requestLatency adds what the workers have measured since then to earlier, which may be nil.
func (r *run) requestLatency(earlier *hdrhistogram.Histogram) (report.Latency, error) {
	latencies, err := r.workers.Latencies()
	all := fleet.NewHistogram()
	for _, h := range []*hdrhistogram.Histogram{earlier, latencies[fleet.RequestLatency]} {
		if h != nil {
			all.Merge(h)
		}
	}
	return report.NewLatency(string(fleet.RequestLatency), all), err
}

// newRequests sums up the activity of a whole step, which ended with a round.
func newRequests(all, round *fleet.Activity, latency report.Latency) *Requests {
	q := &Requests{
		Responses: all.Responses, ByError: map[string]int{}, Dropped: all.Dropped, Stalled: all.Stalled,
		Missed: int(math.Round(all.Missed)), Latency: latency,
	}
	for code, n := range all.Errors {
		q.Errors += n
		q.ByError[kerr.TypedErrorForCode(code).Message] += n
	}
	cutShort := round.Dropped+round.Stalled > 0
	unanswered := round.Unanswered > 0 && !cutShort
	due := float64(round.Responses) + round.Missed
	q.Behind = unanswered || round.Missed > toleratedMisses*due
	return q
}

// judgeRequests adds what went wrong with the requests of the last step to the verdict. If no client failed, that is the verdict.
func (r *run) judgeRequests() {
	v := &r.result.Verdict
	s := r.lastStep()
	if s == nil || s.Requests == nil || v.Kind == EndInterrupted {
		return
	}
	problem := s.Requests.String()
	allUp := s.Failed == 0 && slices.Contains([]Kind{EndMax, EndLimit, EndUndetermined}, v.Kind)
	switch {
	case problem == "":
	case !allUp:
		v.Text += ". Active clients: " + problem
	case s.Requests.Errors > 0:
		*v = Verdict{Kind: EndRequests, Connections: v.Connections, Side: "target", Certain: true}
		v.Text = fmt.Sprintf("requests failed at %s connections: %s", number(v.Connections), problem)
	default:
		*v = Verdict{Connections: v.Connections, Side: "both"}
		v.attribute(causes{possible: []Candidate{
			{Name: string(EndSlow), Why: "responses come too late for a request every " + r.o.Clients.Every.String() + "; try a longer --every"},
			{Name: string(EndShortage), Why: "a client process has at most 256 requests in flight, and needs CPU time; try more --workers"},
		}}, "All clients are connected, but "+problem)
	}
}

// requestFields are the rows that active clients add to the table of steps.
func requestFields(whole, micros func(float64) string) []field {
	count := func(of func(*Requests) int) func(*Step) float64 {
		return func(s *Step) float64 {
			if s.Requests == nil {
				return math.NaN()
			}
			return float64(of(s.Requests))
		}
	}
	latency := func(of func(*report.Latency) int64) func(*Step) float64 {
		return func(s *Step) float64 {
			if s.Requests == nil || s.Requests.Latency.Count == 0 {
				return math.NaN()
			}
			return float64(of(&s.Requests.Latency))
		}
	}
	return []field{
		{
			id: "request", name: "request p50 / p99", unit: "µs", print: micros,
			value: latency(func(l *report.Latency) int64 { return l.P50 }), p99: latency(func(l *report.Latency) int64 { return l.P99 }),
		},
		{id: "request.errors", name: "requests with an error", value: count(func(q *Requests) int { return q.Errors }), print: whole},
		{id: "request.stalled", name: "requests that timed out", value: count(func(q *Requests) int { return q.Stalled }), print: whole},
		{id: "request.missed", name: "requests not sent", value: count(func(q *Requests) int { return q.Missed }), print: whole},
		{id: "request.dropped", name: "active clients dropped", value: count(func(q *Requests) int { return q.Dropped }), print: whole},
	}
}

// shownRequests is the request latency of a step that has any.
func (s *Step) shownRequests() []report.Latency {
	if s.Requests == nil || s.Requests.Latency.Count == 0 {
		return nil
	}
	l := s.Requests.Latency
	l.Name = fmt.Sprintf("requests in the step to %s connections", number(s.Want))
	return []report.Latency{l}
}
