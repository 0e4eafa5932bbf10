package connbench

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// Requests counts the requests of the active clients in one step. A step ends with a round, in which each of those
// clients must get a response.
type Requests struct {
	Responses int            `json:"responses"`
	Errors    int            `json:"errors"`               // the responses with an error code
	ByError   map[string]int `json:"errorNames,omitempty"` // Errors by Kafka's name of the code
	Dropped   int            `json:"dropped"`              // clients that were up and lost their connection
	Stalled   int            `json:"stalled"`              // clients that were up and whose request timed out
	Missed    int            `json:"missed"`               // requests that were not sent, because clients fell behind
	// Behind is set if the round missed more than a tenth of its requests, or if some client got no response in it.
	Behind  bool           `json:"behind,omitempty"`
	Latency report.Latency `json:"latency"` // of Responses
}

// newRequests sums up the activity of a whole step, and of the round at its end.
func newRequests(step, round *fleet.Activity, latency report.Latency) *Requests {
	const toleratedMisses = 0.1
	q := &Requests{
		Responses: step.Responses, ByError: map[string]int{}, Dropped: step.Dropped, Stalled: step.Stalled,
		Missed: int(math.Round(step.Missed)), Latency: latency,
	}
	for code, n := range step.Errors {
		q.Errors += n
		q.ByError[kerr.TypedErrorForCode(code).Message] += n
	}
	endedEarly := round.Dropped+round.Stalled > 0
	unanswered := round.Unanswered > 0 && !endedEarly
	due := float64(round.Responses) + round.Missed
	q.Behind = unanswered || round.Missed > toleratedMisses*due
	return q
}

// Failed reports whether a request got an error or no response.
func (q *Requests) Failed() bool { return q != nil && q.Errors+q.Dropped+q.Stalled > 0 }

// Served reports whether the clients sent their requests on schedule, and all succeeded.
func (q *Requests) Served() bool { return q != nil && q.Responses > 0 && !q.Failed() && !q.Behind }

// wereLate reports whether requests timed out, or the clients fell behind their schedule.
func (q *Requests) wereLate() bool { return q != nil && (q.Behind || q.Stalled > 0) }

// String says what went wrong. It returns "" if nothing did.
func (q *Requests) String() string {
	var parts []string
	if q.Errors > 0 {
		names := strings.Join(slices.Sorted(maps.Keys(q.ByError)), ", ")
		parts = append(parts,
			fmt.Sprintf("%s of %s responses had an error (%s)", number(q.Errors), number(q.Responses), names))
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
