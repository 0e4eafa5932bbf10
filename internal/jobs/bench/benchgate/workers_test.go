package benchgate

import (
	"testing"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/bench/connbench"
)

func TestARunThatAWorkerEndedNeitherPassesNorFails(t *testing.T) {
	for _, kind := range []connbench.Kind{connbench.EndWorkerLost, connbench.EndWorkerOverloaded, connbench.EndWorkerUnconnected} {
		r := tenClients()
		r.Verdict.Kind = kind
		for _, assertion := range []string{"connected=10", "connected=20"} {
			if got := outcomeOf(t, r, assertion); got != outcome.Inconclusive {
				t.Errorf("%s after %q: %s", assertion, kind, got)
			}
		}
	}
}

func TestSaturatedWorkerInvalidatesTimesButNotCounts(t *testing.T) {
	r := tenClients()
	r.Steps[0].Workers = []connbench.WorkerLoad{{Name: "north"}}
	if got := outcomeOf(t, r, "rate>1/s"); got != outcome.Passed {
		t.Errorf("the rate with a worker at ease: %s", got)
	}
	r.Steps[0].Workers[0].Saturated = "it used all CPUs"
	for assertion, want := range map[string]outcome.Outcome{
		"rate>1/s": outcome.Inconclusive, "rate>100/s": outcome.Inconclusive, "connected=10": outcome.Passed,
	} {
		if got := outcomeOf(t, r, assertion); got != want {
			t.Errorf("%s: %s, want %s", assertion, got, want)
		}
	}
}
