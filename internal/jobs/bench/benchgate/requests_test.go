package benchgate

import (
	"testing"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/bench/connbench"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// tenClients is a run of one step in which all clients connected.
func tenClients() *connbench.Result {
	return &connbench.Result{
		Load:    connbench.Load{Steps: []int{10}},
		Steps:   []connbench.Step{{Want: 10, Connections: 10, New: 10, Seconds: 1}},
		Totals:  &connbench.Totals{Connected: 10},
		Verdict: connbench.Verdict{Kind: connbench.EndMax, Connections: 10, Certain: true},
	}
}

func outcomeOf(t *testing.T, r *connbench.Result, assertion string) outcome.Outcome {
	t.Helper()
	g, err := New(&Options{Assertions: []string{assertion}})
	if err != nil {
		t.Fatal(err)
	}
	return g.Check([]connbench.Named{{Result: r}}).Outcome
}

func TestActiveClientsMustBeServedWhateverIsAsserted(t *testing.T) {
	fast := report.Latency{Count: 10, P99: 1000}
	for _, c := range []struct {
		requests  *connbench.Requests
		assertion string
		want      outcome.Outcome
	}{
		{&connbench.Requests{Responses: 10}, "connected=10", outcome.Passed},
		{&connbench.Requests{Responses: 10, Errors: 1}, "connected=10", outcome.Failed},
		{&connbench.Requests{Responses: 10, Dropped: 1}, "connected>5", outcome.Failed},
		{&connbench.Requests{Responses: 10, Stalled: 1}, "connected>5", outcome.Failed},
		{&connbench.Requests{Responses: 10, Behind: true}, "connected=10", outcome.Inconclusive},
		{&connbench.Requests{}, "connected=10", outcome.Inconclusive},
		{nil, "connected=10", outcome.Inconclusive},
		{&connbench.Requests{Responses: 10, Latency: fast}, "request.p99<2ms", outcome.Passed},
		{&connbench.Requests{Responses: 10, Latency: fast}, "request.p99<1ms", outcome.Failed},
	} {
		r := tenClients()
		r.Load.Behaviour = "metadata"
		r.Steps[0].Requests = c.requests
		if got := outcomeOf(t, r, c.assertion); got != c.want {
			t.Errorf("%s with %#v: %s, want %s", c.assertion, c.requests, got, c.want)
		}
	}
}

func TestARunWithFailedRequestsIsNoBaseline(t *testing.T) {
	for errors, fit := range []bool{true, false} {
		r := tenClients()
		r.Load.Behaviour = "metadata"
		r.Steps[0].Requests = &connbench.Requests{Responses: 10, Errors: errors}
		if reason := unfitReason(r); (reason == "") != fit {
			t.Errorf("unfitReason() with %d errors = %q", errors, reason)
		}
	}
}
