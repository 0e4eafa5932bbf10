package benchgate

import (
	"testing"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/bench/connbench"
)

const quota = "the cgroup's CPU quota ran out"

func shortOfCPU(r *connbench.Result) {
	for i := range r.Steps {
		r.Steps[i].CPUShortage = quota
	}
}

// endedByShortage makes the run one that ended at 38 connections, with no limit to explain that.
func endedByShortage(kind connbench.Kind) change {
	return func(r *connbench.Result) {
		shortOfCPU(r)
		r.Verdict = connbench.Verdict{Kind: kind, Connections: 38, CPUShortage: quota}
	}
}

func mayHaveMissedRate(r *connbench.Result) { r.Verdict.CPUShortage = quota }

// underRate makes a creation rate set the pace of the second step.
func underRate(r *connbench.Result) {
	complete(r)
	r.Steps[1].PacedByRate = true
	r.Verdict.Kind = connbench.EndLimit
	r.Verdict.Limit = &connbench.LimitValue{Name: connbench.CreationRate, Key: connbench.CreationRate, Value: 5}
}

func slower(r *connbench.Result) {
	for i := range r.Steps {
		r.Steps[i].First.P99 *= 10
		r.Steps[i].PerSecond /= 10
	}
}

func TestAShortageOfCPUTimeLeavesOnlyLateResultsUndecided(t *testing.T) {
	for _, c := range []struct {
		assertion     string
		run, shortage change
		without, with outcome.Outcome
	}{
		{"response.p99<1us", complete, shortOfCPU, failed, unmeasured},
		{"response.p99<1h", complete, shortOfCPU, passed, passed},
		{"response.p99>1us", complete, shortOfCPU, passed, unmeasured},
		{"rate>1000000/s", complete, shortOfCPU, failed, unmeasured},
		{"rate>1/s", complete, shortOfCPU, passed, passed},
		{"rate<1000000/s", complete, shortOfCPU, passed, unmeasured},
		{"broker.cpu<1us", complete, shortOfCPU, failed, failed},
		{"broker.rss<1KiB", complete, shortOfCPU, failed, failed},
		{"connected>100", complete, shortOfCPU, failed, failed},

		// A limit explains these.
		{"connected=100", stuck, shortOfCPU, failed, failed},
		{"waiting=0", stuck, shortOfCPU, failed, failed},
		{"admission.p99<500ms", stuck, shortOfCPU, failed, failed},
		{"limit=40", stuck, shortOfCPU, passed, passed},

		{"response.p99<1us", underRate, shortOfCPU, failed, failed},

		// With more CPU time, the run might have reached a rate.
		{"connected>=100", complete, mayHaveMissedRate, passed, unmeasured},
		{"connected<100", complete, mayHaveMissedRate, failed, unmeasured},
		{"limit=40", stuck, mayHaveMissedRate, passed, unmeasured},
		{"connected=100", stuck, mayHaveMissedRate, failed, failed},

		// Only timeouts or the latency bound explain these.
		{"connected=100", stuck, endedByShortage(connbench.EndSlow), failed, unmeasured},
		{"broker.cpu<1us", stuck, endedByShortage(connbench.EndSlow), failed, unmeasured},
		{"connected<=40", stuck, endedByShortage(connbench.EndSlow), passed, unmeasured},
		{"connected>=30", stuck, endedByShortage(connbench.EndSlow), passed, unmeasured},
		{"waiting=0", stuck, endedByShortage(connbench.EndSlow), failed, unmeasured},
		{"admission.p99<500ms", stuck, endedByShortage(connbench.EndSlow), failed, unmeasured},
		{"connected=100", ended(connbench.EndLatency), endedByShortage(connbench.EndLatency), failed, unmeasured},
	} {
		o := &Options{Assertions: []string{c.assertion}}
		without := check(t, o, run(t, c.run)).Outcome
		with := check(t, o, run(t, c.run, c.shortage)).Outcome
		if without != c.without || with != c.with {
			t.Errorf("%s is %s, and %s with a shortage; want %s and %s", c.assertion, without, with, c.without, c.with)
		}
	}
}

func TestAShortageOfCPUTimeNeverHelpsARunToPassItsBaseline(t *testing.T) {
	slowerFirstStep := func(r *connbench.Result) { r.Steps[0].First.P99 *= 10 }
	moreCPU := func(r *connbench.Result) { r.Steps[1].CPU.TargetMicros *= 10 }
	for name, c := range map[string]struct {
		baseline, run []change
		want          outcome.Outcome
	}{
		"as fast despite a shortage":       {nil, []change{shortOfCPU}, passed},
		"slower":                           {nil, []change{slower}, failed},
		"slower in a shortage":             {nil, []change{slower, shortOfCPU}, unmeasured},
		"more CPU time in a shortage":      {nil, []change{moreCPU, shortOfCPU}, failed},
		"as slow as a starved baseline":    {[]change{slower, shortOfCPU}, []change{slower}, unmeasured},
		"slower than a starved baseline":   {[]change{shortOfCPU}, []change{slower}, failed},
		"slower under a rate":              {nil, []change{underRate, slower, shortOfCPU}, failed},
		"slower before a rate":             {nil, []change{underRate, slowerFirstStep, shortOfCPU}, unmeasured},
		"fewer connections in a shortage":  {nil, []change{fewer, endedByShortage(connbench.EndSlow)}, unmeasured},
		"fewer connections, not explained": {nil, []change{fewer, ended(connbench.EndUnexplained)}, failed},
	} {
		baseline := saveBaseline(t, run(t, append([]change{complete}, c.baseline...)...))
		r := run(t, append([]change{complete}, c.run...)...)
		if got := check(t, &Options{Baseline: baseline}, r); got.Outcome != c.want {
			t.Errorf("%s: %+v, want %s", name, got, c.want)
		}
	}
	cutOff := saveBaseline(t, run(t, endedByShortage(connbench.EndSlow)))
	if _, err := New(&Options{Baseline: cutOff}); err == nil {
		t.Error("a run that a shortage ended was accepted as a baseline")
	}
}

func fewer(r *connbench.Result) {
	r.Steps[1].Connections = 38
	r.Verdict.Connections = 38
}

func TestLateRequestsInAShortageOfCPUTimeAreNotMeasured(t *testing.T) {
	for _, c := range []struct {
		requests connbench.Requests
		want     outcome.Outcome
	}{
		{connbench.Requests{Responses: 9, Stalled: 1}, unmeasured},
		{connbench.Requests{Responses: 9, Stalled: 1, Errors: 1}, failed},
		{connbench.Requests{Responses: 9, Dropped: 1}, failed},
		{connbench.Requests{Responses: 9}, passed},
	} {
		r := run(t, complete, shortOfCPU)
		r.Load.Behaviour = "metadata"
		for i := range r.Steps {
			r.Steps[i].Requests = &c.requests
		}
		if got := check(t, &Options{Assertions: []string{"connected=100"}}, r).Outcome; got != c.want {
			t.Errorf("%+v in a shortage: %s, want %s", c.requests, got, c.want)
		}
	}
}
