package verdict

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/internal/step/health"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

type samples = map[fleet.Latency][]time.Duration

// apps returns ten applications with these delays, and with records that have waited so long.
func apps(finished, waiting []time.Duration) *Group {
	g := groupOf("busy", &fleet.Tally{
		Started: true, Requests: true, Working: 10, Counts: counts{fleet.CountResponses: 10},
		Finished: samples{fleet.DelayLatency: finished}, Pending: samples{fleet.DelayLatency: waiting},
	})
	g.Spec.App = &topology.App{}
	if len(waiting) > 0 && slices.Max(waiting) > condition.Overdue {
		g.Working = 9
		g.Health.Oldest = health.Operation{Request: "Produce", Partition: 2, Broker: "broker3", Wait: slices.Max(waiting)}
	}
	return g
}

func seconds(all ...float64) []time.Duration {
	var durations []time.Duration
	for _, s := range all {
		durations = append(durations, time.Duration(s*float64(time.Second)))
	}
	return durations
}

func TestWhatStillWaitsCountsInDelayWithItsAge(t *testing.T) {
	for _, c := range []struct {
		finished, waiting []time.Duration
		condition         string
		want              outcome.Outcome
	}{
		{seconds(0.1, 0.2), seconds(0.05), "delay.max < 1s", outcome.Passed},
		{seconds(0.1, 6), nil, "delay.max < 5s", outcome.Failed},
		{seconds(0.1), seconds(6), "delay.max < 5s", outcome.Failed},
		{seconds(0.1), seconds(6), "delay.max > 5s", outcome.Passed},
		{seconds(0.1, 4), seconds(3), "delay.max < 5s", outcome.Inconclusive},
		{seconds(0.1, 0.1, 9), seconds(3, 4, 5, 6), "delay.p50 < 1s", outcome.Failed},
		{nil, nil, "delay.max < 5s", outcome.Inconclusive},
	} {
		if got := (Groups{apps(c.finished, c.waiting)}).Check("assert", parseCheck(t, c.condition)); got.Outcome != c.want {
			t.Errorf("%s for %v and waiting %v = %+v, want %s", c.condition, c.finished, c.waiting, got, c.want)
		}
	}
}

func TestAGrowingDelayWaitsForTheNextRecordOfItsLeader(t *testing.T) {
	g := apps(seconds(0.1), seconds(3))
	g.Round = time.Minute
	if got := (Groups{g}).Check("assert", parseCheck(t, "delay.max < 5m")); got.Outcome != outcome.Inconclusive || got.Wait < g.Round {
		t.Errorf("delay.max = %+v, want it to wait for a round", got)
	}
}

func TestUnlistedRecordsKeepAPercentileFromPassing(t *testing.T) {
	g := apps(seconds(0.1, 0.1, 0.1), seconds(60))
	g.Health.Unlisted = 100
	if got := (Groups{g}).Check("assert", parseCheck(t, "delay.p50 < 1s")); got.Outcome != outcome.Inconclusive {
		t.Errorf("delay.p50 = %+v, want it inconclusive", got)
	}
}

func TestAModelThatCannotFollowItsLibraryNeitherPassesNorFails(t *testing.T) {
	g := apps(seconds(0.1), nil)
	g.Health.Unmodelled = "why"
	for text, want := range map[string]outcome.Outcome{
		"working = 10": outcome.Inconclusive, "working = 0": outcome.Inconclusive, "errors = 0": outcome.Inconclusive, "delay.max < 1s": outcome.Inconclusive, "connections = 0": outcome.Passed,
	} {
		got := (Groups{g}).Check("assert", parseCheck(t, text))
		if got.Outcome != want || (len(got.Models) > 0) != (want == outcome.Inconclusive) {
			t.Errorf("%s = %+v, want %s", text, got, want)
		}
	}
}

func TestNotesNameTheRequestTheBrokerAndTheOutage(t *testing.T) {
	stuck := apps(nil, seconds(8))
	stuck.LastError = "an old error"
	if got := strings.Join(Groups{stuck}.LastErrors(), ""); !strings.Contains(got, "Produce of partition 2 at broker3") || strings.Contains(got, "old") {
		t.Errorf("LastErrors() = %q, want the request and its broker, and no old error", got)
	}
	recovered := apps(seconds(6), nil)
	recovered.Health.Outages = map[int]time.Duration{1: 3 * time.Second, 4: 6 * time.Second}
	if got := (Groups{recovered}).Absent(); len(got) != 1 || !strings.Contains(got[0], "2 of 10") || !strings.Contains(got[0], "6s") {
		t.Errorf("Absent() = %q, want an outage of 6s for 2 of 10", got)
	}
	if got := (Groups{apps(seconds(0.1), nil)}).Absent(); len(got) > 0 {
		t.Errorf("Absent() without an outage = %q", got)
	}
}

func TestModelsThatCompeteForConnectionsGetAWarning(t *testing.T) {
	for _, library := range []bool{false, true} {
		g := apps(nil, seconds(8))
		g.Spec.App.Real = library
		g.Open = 5
		g.Counts[fleet.CountRefused] = 20
		if got := strings.Join(Groups{g}.Absent(), "\n"); strings.Contains(got, "--real") == library {
			t.Errorf("Absent() with real: %t = %q", library, got)
		}
	}
}

func TestErrorsWithoutAResponseAreEvidenceOnlyOfErrors(t *testing.T) {
	g := apps(nil, seconds(8))
	g.Counts = counts{fleet.CountErrors: 8}
	g.Health.OtherErrors = 8
	for text, want := range map[string]outcome.Outcome{"errors > 0": outcome.Passed, "errors = 0": outcome.Failed, "denied = 0": outcome.Inconclusive, "responses > 0": outcome.Failed} {
		if got := (Groups{g}).Check("assert", parseCheck(t, text)); got.Outcome != want {
			t.Errorf("%s = %+v, want %s", text, got, want)
		}
	}
}

func TestARecordThatHasFailedIsNotMerelyUnderWay(t *testing.T) {
	g := apps(seconds(3), seconds(1))
	g.Health.Oldest = health.Operation{Request: "Produce", Wait: time.Second}
	if got := (Groups{g}).Check("assert", parseCheck(t, "delay.max < 5s")); got.Outcome != outcome.Inconclusive {
		t.Errorf("delay.max = %+v, want it inconclusive", got)
	}
}

func TestOnlyAModelsOwnGapsCallForItsLibrary(t *testing.T) {
	for name, c := range map[string]struct {
		condition string
		change    func(*Group)
		isModels  bool
	}{
		"timing decides an error": {"errors = 0", func(g *Group) { g.Health.UnsureErrors = "why" }, true},
		"a backlog":               {"working = 10", func(g *Group) { g.Health.Backlogged = 1 }, true},
		"a connection rate": {"delay.max < 1ms", func(g *Group) {
			g.exceedsRate = true
			g.Counts[fleet.CountAttempts] = 1
		}, true},
		"no response since a change": {"errors = 0", func(g *Group) {
			g.Health.UnsureErrors = "why"
			g.Requests = true
			g.lastChange = time.Now()
		}, false},
	} {
		g := apps(seconds(0.1), nil)
		g.Working = 10
		g.Counts = counts{fleet.CountResponses: 10}
		c.change(g)
		got := (Groups{g}).Check("assert", parseCheck(t, c.condition))
		if models := UndecidedModels([]CheckResult{got}); got.Outcome != outcome.Inconclusive || (len(models) > 0) != c.isModels {
			t.Errorf("%s: check = %+v, undecided models = %v", name, got, models)
		}
	}
}
