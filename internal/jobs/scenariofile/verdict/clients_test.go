package verdict

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

type counts = map[fleet.Counter]int

func TestACounterShowsItsDenominatorAndHasNoEvidenceWithoutOne(t *testing.T) {
	for _, c := range []struct {
		tally           fleet.Tally
		condition, note string
		want            outcome.Outcome
	}{
		{fleet.Tally{Connected: 4, Opening: 2, Counts: counts{fleet.CountOpened: 4}}, "refused = 0", "0 of 4 attempts, 2 pending", outcome.Passed},
		{fleet.Tally{Connected: 4}, "refused = 0", "no evidence: 0 of 0 attempts", outcome.Inconclusive},
		{fleet.Tally{Opening: 3, Waiting: 3}, "failed < 2", "no evidence: 0 of 0 attempts, 3 pending", outcome.Inconclusive},
		{fleet.Tally{Connected: 4}, "refused > 0", "0 of 0 attempts", outcome.Failed},
		{fleet.Tally{Connected: 3, Counts: counts{fleet.CountDropped: 1}}, "dropped <= 1", "1 of 4 connections", outcome.Passed},
		{fleet.Tally{Waiting: 3, Open: 3, Opening: 3}, "dropped = 0", "no evidence: 0 of 0 connections", outcome.Inconclusive},
		{fleet.Tally{Connected: 4}, "attempts = 0", "0 for 4 clients", outcome.Passed},
		{fleet.Tally{Waiting: 4, Requests: true}, "records = 0", "0 for 4 due requests", outcome.Passed},
		{fleet.Tally{Connected: 1, Counts: counts{fleet.CountResponses: 1}}, "denied = 0", "0 of 1 response", outcome.Passed},
	} {
		c.tally.Started = true
		got := Groups{groupOf("busy", &c.tally)}.Check("assert", parseCheck(t, c.condition))
		if got.Outcome != c.want || got.Note != c.note || got.NoEvidence != (c.want == outcome.Inconclusive) {
			t.Errorf("%s on %+v = %+v, want %s (%s)", c.condition, c.tally, got, c.want, c.note)
		}
	}
}

func TestAnUpperBoundOnRecordsIsNotMeasuredUntilARequestWasDue(t *testing.T) {
	all := Groups{groupOf("busy", &fleet.Tally{Started: true, Connected: 4, Requests: true})}
	for _, text := range []string{"records = 0", "responses < 5"} {
		got := all.Check("assert", parseCheck(t, text))
		if got.Outcome != outcome.Inconclusive || got.NoEvidence || got.Wait == 0 {
			t.Errorf("%s = %+v, want it not measured, and a wait", text, got)
		}
	}
}

func TestAStepNeedsOneConditionWithEvidence(t *testing.T) {
	none, passed := CheckResult{Outcome: outcome.Inconclusive, NoEvidence: true}, CheckResult{Outcome: outcome.Passed}
	for _, c := range []struct {
		checks []CheckResult
		want   outcome.Outcome
	}{
		{nil, outcome.Passed},
		{[]CheckResult{none, none}, outcome.Inconclusive},
		{[]CheckResult{none, passed}, outcome.Passed},
		{[]CheckResult{passed, {Outcome: outcome.Inconclusive}}, outcome.Inconclusive},
		{[]CheckResult{none, {Outcome: outcome.Failed}}, outcome.Failed},
	} {
		if got := WorstOf(c.checks); got != c.want {
			t.Errorf("worstOf(%+v) = %s, want %s", c.checks, got, c.want)
		}
	}
}

func TestAnUpperBoundAfterUntilWaitsForTheFirstAttemptOfEachNewGroup(t *testing.T) {
	busy := groupOf("busy", &fleet.Tally{Started: true, Connected: 10, Counts: counts{fleet.CountOpened: 10}})
	other := groupOf("other", &fleet.Tally{Started: true, Waiting: 10, Opening: 10, Counts: counts{fleet.CountAttempts: 10}})
	other.connectedInStep = true
	other.until = append(other.until, *parseCheck(t, "busy.connected = 10"))
	for text, waits := range map[string]bool{
		"failed = 0": true, "other.refused < 3": true, "busy.failed = 0": false, "other.connected = 0": false, "other.attempts = 10": false,
	} {
		if got := (Groups{busy, other}).Check("assert", parseCheck(t, text)); got.Wait > time.Hour != waits || got.Outcome == outcome.Passed == waits {
			t.Errorf("%s = %+v, want waiting: %t", text, got, waits)
		}
	}
}

func TestClientsThatGaveUpEarlierInAnOutageCountInItsAdmission(t *testing.T) {
	admissions := map[fleet.Latency][]time.Duration{fleet.AdmissionLatency: {time.Second}}
	busy, other := groupOf("busy", &fleet.Tally{Started: true, Waiting: 1}), groupOf("other", &fleet.Tally{GaveUp: 1, GivenUp: admissions})
	other.givenUpWaits = Groups{busy, other}.givenUpWaitsInOutage()["other"]
	busy.Tally, other.Tally = &fleet.Tally{Started: true, Connected: 1, Finished: admissions}, &fleet.Tally{GaveUp: 1}
	if got := (Groups{busy, other}).Check("assert", parseCheck(t, "admission.max < 9s")); got.Outcome != outcome.Inconclusive {
		t.Errorf("admission.max = %+v, want it inconclusive", got)
	}
	if got := (Groups{busy, other}).givenUpWaitsInOutage(); len(got) > 0 {
		t.Errorf("lostInOutage() after the outage = %v, want none", got)
	}
}

func TestApplicationsReportOnlyWhatTheyMeasure(t *testing.T) {
	g := groupOf("busy", &fleet.Tally{
		Started: true, Requests: true, Open: 20, Working: 6, Undecided: 1, LastError: "refused", Counts: counts{fleet.CountResponses: 6},
	})
	g.Spec.App = &topology.App{Real: true}
	all := Groups{g}
	for text, want := range map[string]string{
		"working >= 6":     "passed library",
		"working = 10":     "failed library",
		"working = 7":      "inconclusive 1 applications have not heard from every leader in this step yet",
		"connections = 20": "passed kernel",
		"attempts = 0":     "passed kernel: 0 for 10 clients",
		"denied = 0":       "passed library: 0 of 6 responses",
		"dropped = 0":      "inconclusive the library of group busy does not report dropped",
	} {
		if got := all.Check("assert", parseCheck(t, text)); string(got.Outcome)+" "+got.Note != want {
			t.Errorf("%s = %s %s, want %s", text, got.Outcome, got.Note, want)
		}
	}
	if got := all.Check("assert", parseCheck(t, "working = 7")).Wait; got != 3*time.Second {
		t.Errorf("the wait for working = %v, want every and 2s", got)
	}
	got := strings.Join(slices.Concat(slices.Sorted(maps.Keys(all.Figures()["busy"])), all.Absent(), all.LastErrors()), "|")
	const want = "attempts|connections|denied|errors|records|responses|working|" +
		"busy: 3 of 10 applications are not working: refused|busy: 6 of 10 working; last error: refused"
	if got != want {
		t.Errorf("figures and notes = %q, want %q", got, want)
	}
}
