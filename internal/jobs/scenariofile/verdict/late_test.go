package verdict

import (
	"slices"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// outcomeAfter judges a condition as the runner does if it has found no limit, cut or crash.
func outcomeAfter(t *testing.T, w CPUWait, g *Group, text string) outcome.Outcome {
	t.Helper()
	return outcomeOf(t, w, Groups{g}, "assert", text)
}

func outcomeOf(t *testing.T, w CPUWait, groups Groups, kind, text string) outcome.Outcome {
	t.Helper()
	c := parseCheck(t, text)
	result := groups.Check(kind, c)
	if result.Outcome == outcome.Failed && groups.IsOnlyLate(c, &result, w) {
		return outcome.Inconclusive
	}
	return result.Outcome
}

func TestAFailureOfStarvedApplicationsIsInconclusive(t *testing.T) {
	for _, c := range []struct {
		starved   time.Duration
		denied    int
		condition string
		want      outcome.Outcome
	}{
		{0, 0, "delay.max < 5s", outcome.Failed},
		{2 * time.Second, 0, "delay.max < 5s", outcome.Failed},
		{7 * time.Second, 0, "delay.max < 5s", outcome.Inconclusive},
		{7 * time.Second, 0, "delay.max > 5s", outcome.Passed},
		{2 * time.Second, 0, "working = 10", outcome.Failed},
		{7 * time.Second, 0, "working = 10", outcome.Inconclusive},
		{7 * time.Second, 0, "records > 5", outcome.Inconclusive},
		{7 * time.Second, 1, "working = 10", outcome.Failed},
		{7 * time.Second, 1, "errors = 0", outcome.Failed},
	} {
		g := apps(seconds(0.1), seconds(8))
		g.Health.Starved = c.starved
		g.Health.Outages = map[int]time.Duration{0: 8 * time.Second}
		g.Counts[fleet.CountErrors] = c.denied
		g.Counts[fleet.CountDenied] = c.denied
		if got := outcomeAfter(t, CPUWait{Elapsed: 8 * time.Second}, g, c.condition); got != c.want {
			t.Errorf("%s after %v without a CPU and %d denials = %s, want %s",
				c.condition, c.starved, c.denied, got, c.want)
		}
	}
}

func TestOnlyAResultThatIsLateOrTooLowIsExcused(t *testing.T) {
	const step = 10 * time.Second
	for _, c := range []struct {
		lost      time.Duration
		counts    counts
		condition string
		want      outcome.Outcome
	}{
		{9 * time.Second, nil, "connected = 10", outcome.Inconclusive},
		{9 * time.Second, nil, "connected >= 90%", outcome.Inconclusive},
		{9 * time.Second, nil, "waiting = 0", outcome.Inconclusive},
		{9 * time.Second, nil, "admission.max < 2s", outcome.Inconclusive},
		{9 * time.Second, counts{fleet.CountRefused: 2, fleet.CountTimeouts: 2}, "refused = 0", outcome.Inconclusive},
		{9 * time.Second, counts{fleet.CountRefused: 1}, "connected = 10", outcome.Inconclusive}, // a reset by a full queue

		{0, nil, "connected = 10", outcome.Failed},
		{time.Second, nil, "connected = 10", outcome.Failed},
		{5 * time.Second, nil, "admission.max < 2s", outcome.Failed},
		{9 * time.Second, nil, "connected <= 3", outcome.Failed},
		{9 * time.Second, counts{fleet.CountRefused: 1}, "refused = 0", outcome.Failed},
		{9 * time.Second, counts{fleet.CountRefused: 60}, "connected = 10", outcome.Failed},
		{9 * time.Second, counts{fleet.CountFailed: 1}, "connected = 10", outcome.Failed},
		{9 * time.Second, counts{fleet.CountErrors: 1}, "records > 5", outcome.Failed},
		{9 * time.Second, counts{fleet.CountThrottled: 1}, "records > 5", outcome.Failed},
	} {
		g := groupOf("busy", &fleet.Tally{
			Started: true, Connected: 4, Waiting: 6, Opening: 6, Counts: c.counts,
			Pending: samples{fleet.AdmissionLatency: slices.Repeat([]time.Duration{step}, 6)},
		})
		if got := outcomeAfter(t, CPUWait{Elapsed: step, Lost: c.lost}, g, c.condition); got != c.want {
			t.Errorf("%s with %v, after %v lost = %s, want %s", c.condition, c.counts, c.lost, got, c.want)
		}
	}
}

func TestStarvationInAnEarlierStepCountsOnlyWhileItsOutageLasts(t *testing.T) {
	const starved = 6 * time.Second
	for _, outageLasts := range []bool{false, true} {
		p := planSteps(t, "app: java-producer, topic: t", "{for: 1s, assert: {errors: 0}}")
		l := NewLedger(p)
		l.Begin(&p.Steps[0])
		first := apps(nil, nil).Tally
		if outageLasts {
			first = apps(nil, seconds(6)).Tally
			first.Working = 0
		}
		first.Health.Starved = starved
		first.Health.Outages = map[int]time.Duration{0: starved}
		l.Tallies["a"] = first
		l.NoteCPUWait(CPUWait{Elapsed: starved})

		l.Begin(&p.Steps[1])
		l.Tallies["a"] = apps(seconds(7), nil).Tally
		l.Tallies["a"].Health.Starved = starved + time.Second
		want := map[bool]outcome.Outcome{false: outcome.Failed, true: outcome.Inconclusive}[outageLasts]
		if got := outcomeAfter(t, CPUWait{Elapsed: time.Second}, l.Groups()[0], "delay.max < 2s"); got != want {
			t.Errorf("outage lasts: %v: delay.max = %s, want %s", outageLasts, got, want)
		}
	}
}

func TestARestartExplainsErrorsButNotASlowRecovery(t *testing.T) {
	g := apps(nil, seconds(5))
	g.restarted = true
	g.Health.Starved = 6 * time.Second
	g.Health.Outages = map[int]time.Duration{0: 5 * time.Second}
	g.Counts[fleet.CountErrors] = 1
	for text, want := range map[string]outcome.Outcome{"errors = 0": outcome.Failed, "working = 10": outcome.Inconclusive} {
		if got := outcomeAfter(t, CPUWait{Elapsed: 4 * time.Second, Lost: 3 * time.Second}, g, text); got != want {
			t.Errorf("%s = %s, want %s", text, got, want)
		}
	}
}

func TestAShortWaitDoesNotExcuseWhatItCannotHaveCaused(t *testing.T) {
	const step = 10 * time.Second
	waiting := func(name string, wait time.Duration) *Group {
		return groupOf(name, &fleet.Tally{
			Started: true, Requests: true, Connected: 9, Waiting: 1, Opening: 1,
			Counts:  counts{fleet.CountResponses: 10},
			Pending: samples{fleet.AdmissionLatency: {wait}},
		})
	}
	brief := waiting("busy", 20*time.Millisecond)
	for text, groups := range map[string]Groups{
		"connected = 20":   {brief, waiting("stuck", step)},
		"waiting = 0":      {brief, waiting("stuck", step)},
		"responses > 1000": {brief},
	} {
		w := CPUWait{Elapsed: step, Lost: 100 * time.Millisecond}
		if got := outcomeOf(t, w, groups, "assert", text); got != outcome.Failed {
			t.Errorf("%s = %s, want it failed", text, got)
		}
	}
}

func TestClientsThatWereAllAdmittedAndAllowedAreNotLate(t *testing.T) {
	g := groupOf("busy", &fleet.Tally{
		Started: true, Requests: true, Connected: 10,
		Counts: counts{fleet.CountAttempts: 10, fleet.CountOpened: 10, fleet.CountResponses: 500},
	})
	w := CPUWait{Elapsed: 10 * time.Second, Lost: 5 * time.Second}
	for text, want := range map[string]outcome.Outcome{
		"denied > 0": outcome.Failed, "failed = 10": outcome.Failed, "refused = 5": outcome.Failed, "responses > 600": outcome.Inconclusive,
	} {
		if got := outcomeOf(t, w, Groups{g}, "until", text); got != want {
			t.Errorf("until %s = %s, want %s", text, got, want)
		}
	}
}

func TestAFasterMachineDoesNotShortenALink(t *testing.T) {
	p := planSteps(t, "app: java-producer, topic: t", "{for: 1s, assert: {errors: 0}}")
	l := NewLedger(p)
	l.Begin(&p.Steps[0])
	l.Tallies["a"] = apps(seconds(0.5), nil).Tally
	subnet := p.Group("a").Origins()[0].Subnet
	l.NoteLinks(map[string]topology.Link{subnet: {RTT: 200 * time.Millisecond}})
	w := CPUWait{Elapsed: 30 * time.Second, Lost: time.Second}
	for text, want := range map[string]outcome.Outcome{"delay.max < 100ms": outcome.Failed, "delay.max < 300ms": outcome.Inconclusive} {
		if got := outcomeOf(t, w, l.Groups(), "assert", text); got != want {
			t.Errorf("%s = %s, want %s", text, got, want)
		}
	}
}
