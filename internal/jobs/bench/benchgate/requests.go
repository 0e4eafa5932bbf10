package benchgate

import (
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/bench/connbench"
	"github.com/brokerlab/brokerlab/internal/step/condition"
)

const idleClients = "the benchmark's clients are idle: use --behaviour metadata or produce"

// checkRequests is a check of every run with active clients, whatever was asserted. It passes only if each step served them.
func checkRequests(r *connbench.Result) []Check {
	const name = "the active clients were served"
	if r.Load.Behaviour == "" {
		return nil
	}
	responses := 0
	for i := range r.Steps {
		q := r.Steps[i].Requests
		step := fmt.Sprintf("step to %d connections: ", r.Steps[i].Want)
		shortage := r.Steps[i].CPUShortage
		wereLate := q != nil && (q.Stalled > 0 || q.Behind)
		onlyLate := wereLate && q.Errors+q.Dropped == 0
		switch {
		case q.Served():
			responses += q.Responses
		case onlyLate && shortage != "":
			return []Check{notMeasured(Completion, name, step+q.String()+"; "+shortage)}
		case q.Failed():
			return []Check{{Kind: Completion, Name: name, Outcome: outcome.Failed, Note: step + q.String()}}
		case q != nil && q.Behind:
			return []Check{notMeasured(Completion, name, step+q.String()+". Use a longer --every")}
		default:
			return []Check{notMeasured(Completion, name, step+"no response to a request was recorded")}
		}
	}
	return []Check{{Kind: Completion, Name: name, Outcome: outcome.Passed, Observed: fmt.Sprintf("%d responses without an error", responses)}}
}

// requestLatency is a percentile of the step in which it is highest.
func requestLatency(r *connbench.Result, percent int) condition.Observation {
	if r.Load.Behaviour == "" {
		return condition.Unavailable(idleClients)
	}
	var seconds []float64
	complete := true
	for i := range r.Steps {
		q := r.Steps[i].Requests
		complete = complete && q.Served()
		if q != nil && q.Latency.Count > 0 {
			l := &q.Latency
			seconds = append(seconds, float64(map[int]int64{50: l.P50, 90: l.P90, 99: l.P99, 100: l.Max}[percent])/1e6)
		}
	}
	switch {
	case len(seconds) == 0:
		return condition.Unavailable("no samples")
	case !complete:
		return condition.AtLeast(slices.Max(seconds), "the highest step, in a run whose requests were not all served")
	}
	return condition.Exactly(slices.Max(seconds), "the highest step")
}

// unservedReason is why the active clients of r do not count as served, or "".
func unservedReason(r *connbench.Result) string {
	checks := checkRequests(r)
	if len(checks) == 0 || checks[0].Outcome == outcome.Passed {
		return ""
	}
	return "its active clients were not served: " + checks[0].Note
}
