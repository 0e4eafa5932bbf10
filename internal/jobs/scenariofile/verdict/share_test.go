package verdict

import (
	"testing"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/step/health"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func TestASharePassesOnlyIfItHoldsForEveryPossibleTotal(t *testing.T) {
	oneError := counts{fleet.CountResponses: 1000, fleet.CountErrors: 1}
	oneRefusal := counts{fleet.CountRefused: 1}
	app := func(g *Group) { g.Spec.App = &topology.App{} }
	for _, c := range []struct {
		condition string // on a group of 10
		tally     fleet.Tally
		change    func(*Group)
		want      outcome.Outcome
	}{
		{"errors <= 0.1%", fleet.Tally{Counts: oneError}, nil, outcome.Passed},
		{"errors < 0.1%", fleet.Tally{Counts: oneError}, nil, outcome.Failed},
		{"errors < 1%", fleet.Tally{Connected: 10}, nil, outcome.Inconclusive},
		{"errors > 0.01%", fleet.Tally{Counts: oneError, Health: health.Details{UnsureErrors: "why"}}, app, outcome.Inconclusive},
		{"errors = 100%", fleet.Tally{Counts: counts{fleet.CountResponses: 1, fleet.CountErrors: 2}}, nil, outcome.Inconclusive},
		{"throttled < 1%", fleet.Tally{Counts: oneError}, nil, outcome.Passed},
		{"throttled < 1%", fleet.Tally{Counts: oneError, Throttled: 10}, nil, outcome.Inconclusive},
		{"throttled < 1%", fleet.Tally{Counts: oneError}, app, outcome.Inconclusive},
		{"refused > 90%", fleet.Tally{Counts: oneRefusal}, nil, outcome.Passed},
		{"refused > 90%", fleet.Tally{Counts: oneRefusal, Opening: 9}, nil, outcome.Inconclusive},
		{"refused < 20%", fleet.Tally{Counts: oneRefusal, Opening: 9}, nil, outcome.Inconclusive},
		{"refused > 90%", fleet.Tally{Counts: oneRefusal, NotDue: 9}, nil, outcome.Inconclusive},
		{"refused > 90%", fleet.Tally{Counts: oneRefusal, Waiting: 9}, func(g *Group) { g.connectedInStep = true }, outcome.Inconclusive},
		{"connected >= 90%", fleet.Tally{Connected: 9, GaveUp: 1}, nil, outcome.Passed},
		{"connected > 90%", fleet.Tally{Connected: 9, GaveUp: 1}, nil, outcome.Failed},
		{"connected = 100%", fleet.Tally{Connected: 1, NotDue: 9}, nil, outcome.Failed},
		{"connected < 20%", fleet.Tally{Connected: 1, NotDue: 9}, nil, outcome.Inconclusive},
		{"connected = 100%", fleet.Tally{Connected: 10, Unconfirmed: 1}, nil, outcome.Inconclusive},
		{"waiting < 5%", fleet.Tally{}, func(g *Group) { g.stopped = true }, outcome.Inconclusive},
		{"working >= 90%", fleet.Tally{Working: 9, Undecided: 1}, app, outcome.Passed},
		{"working >= 99%", fleet.Tally{Working: 9, Undecided: 1}, app, outcome.Inconclusive},
	} {
		c.tally.Started = true
		g := groupOf("busy", &c.tally)
		if c.change != nil {
			c.change(g)
		}
		if got := (Groups{g}).Check("until", parseCheck(t, c.condition)); got.Outcome != c.want || got.NoEvidence {
			t.Errorf("%s on %+v = %+v, want %s", c.condition, c.tally, got, c.want)
		}
	}
}

func TestAShareOfNothingHasNoEvidenceAsTheCountHas(t *testing.T) {
	all := Groups{groupOf("busy", &fleet.Tally{Started: true, Connected: 10})}
	for _, text := range []string{"refused = 0", "refused < 1%"} {
		if got := all.Check("assert", parseCheck(t, text)); got.Outcome != outcome.Inconclusive || !got.NoEvidence {
			t.Errorf("%s = %+v, want no evidence", text, got)
		}
	}
	if got := all.Check("assert", parseCheck(t, "refused > 50%")); got.Outcome != outcome.Inconclusive || got.NoEvidence {
		t.Errorf("refused > 50%% = %+v, want it not measured", got)
	}
}

func TestAnApplicationsShareOfErrorsIsOfWhatWasDue(t *testing.T) {
	g := apps(nil, seconds(15, 10, 5)) // three commits were denied, beside many empty fetches
	g.Counts = counts{fleet.CountResponses: 572, fleet.CountErrors: 3, fleet.CountDenied: 3}
	for _, text := range []string{"errors < 1%", "denied < 99%"} {
		if got := (Groups{g}).Check("assert", parseCheck(t, text)); got.Outcome != outcome.Failed {
			t.Errorf("%s = %+v, want it failed", text, got)
		}
	}
}
