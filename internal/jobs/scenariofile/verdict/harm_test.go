package verdict

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/internal/step/health"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// periodOf returns what one client sees in a step of 20 requests. The letters are: s for served, d for denied, e for
// errors, 1 for one error and then success, b for throttled and behind, t for only throttled, u for no response yet,
// f for one error at the end, x for a dropped connection, k for kept out, and l for late without a throttle time.
// Further, r is for errors that a library would retry, g for given up, w for a wait that has just begun, and o for lost
// records.
func periodOf(letter rune) *fleet.Tally {
	t := fleet.NewTally()
	t.Started, t.Requests, t.Connected, t.Working = true, true, 1, 1
	t.Counts[fleet.CountResponses] = 20
	t.Finished[fleet.DelayLatency] = make([]time.Duration, 20)
	switch letter {
	case 'o':
		t.Working, t.Counts[fleet.CountErrors], t.Health.Lost = 0, 20, 20
	case 'd', 'e', 'r':
		t.Working = 0
		t.Counts[fleet.CountErrors] = 20
		t.Health = health.Details{Failing: 1, Rejected: 20}
		if letter == 'r' {
			t.Health = health.Details{}
		}
		if letter == 'd' {
			t.Counts[fleet.CountDenied] = 20
		}
	case '1':
		t.Counts[fleet.CountErrors] = 1
		t.Health.Rejected = 1
	case 'b', 't':
		t.Throttled = 1
		if letter == 'b' {
			t.Health.Postponed = 1
		}
	case 'l':
		t.Health.Postponed = 1
	case 'f':
		t.Working, t.Counts[fleet.CountErrors], t.Health.Rejected, t.Health.Failing = 0, 1, 1, 1
	case 'x':
		t.Counts = counts{fleet.CountDropped: 1}
		t.Unconfirmed = 1
	case 'k', 'w':
		t.Connected, t.Working, t.Waiting, t.Health.Unserved = 0, 0, 1, 1
		t.Counts[fleet.CountRefused] = 1
		t.Pending[fleet.AdmissionLatency] = []time.Duration{map[rune]time.Duration{'k': time.Minute}[letter]}
	case 'g':
		t.Connected, t.Working, t.GaveUp, t.Counts[fleet.CountDropped] = 0, 0, 1, 1
	case 'u':
		t.Working, t.Undecided, t.Health.Unanswered = 0, 1, 1
		t.Counts = counts{}
	}
	return t
}

// ledgerAfter passes the steps, in which the group a sees what the letters say. The first step connects it.
func ledgerAfter(t *testing.T, group, steps, letters string) *Ledger {
	t.Helper()
	p := planSteps(t, group, steps)
	l := NewLedger(p)
	for i, letter := range letters {
		s := &p.Steps[i]
		l.Begin(s)
		if !s.Does.KeepsResponses {
			l.MarkChange()
		}
		l.Add(Tallies{"a": periodOf(letter)}, time.Now())
		l.EndWait()
		var results []CheckResult
		checks := slices.Concat(s.Until, s.Assert)
		for k := range checks {
			c := &checks[k]
			result := l.Groups().Check("assert", c)
			result.Outcome = outcome.Passed
			if c.Op == condition.Equal { // it may have been judged before the step's end
				result.Value = &c.Value
			}
			results = append(results, result)
		}
		l.Pass(results)
	}
	return l
}

func TestHarmIsUncheckedUnlessTheFileExpectsItsStretch(t *testing.T) {
	const wait = "{for: 1s}"
	assert := func(condition string) string { return "{for: 1s, assert: {" + condition + "}}" }
	for _, c := range []struct {
		steps     []string
		letters   string
		unchecked int
	}{
		{[]string{wait, wait}, "sss", 0},
		{[]string{wait, wait}, "sds", 1},
		{[]string{wait, wait}, "ses", 1},
		{[]string{wait, wait}, "dss", 1},
		{[]string{wait, assert("denied: '> 0'"), wait, wait}, "sddds", 0},
		{[]string{assert("denied: '> 0'"), wait, wait}, "sdud", 0},
		{[]string{assert("denied: '> 0'"), wait, wait}, "sdsd", 1},
		{[]string{wait, wait, assert("denied: '> 0'")}, "sdsd", 1},
		{[]string{assert("records: 0")}, "sd", 0},
		{[]string{assert("records: '< 20'")}, "sd", 0},
		{[]string{"{until: {records: 5}}"}, "sd", 1},
		{[]string{"{until: {records: ['>= 5', '<= 9']}}"}, "sd", 1},
		{[]string{"{until: {records: '>= 5'}, assert: {a.records: '< 9'}}"}, "sd", 1},
		{[]string{"{until: {records: '>= 5'}, assert: {a.records: 0}}"}, "sd", 0},
		{[]string{"{until: {responses: '>= 9'}, assert: {records: '<= 9'}}"}, "sd", 1},
		{[]string{assert("records: '<= 100000'")}, "sd", 1},
		{[]string{assert("responses: '< 100000'")}, "sd", 1},
		{[]string{assert("errors: '< 100000'")}, "sd", 1},
		{[]string{assert("throttled: '> 0'")}, "sd", 1},
		{[]string{assert("refused: '> 0'")}, "sd", 1},
		{[]string{assert("errors: '< 10%'")}, "s1", 0},
		{[]string{assert("errors: '< 5'")}, "s1", 0},
		{[]string{assert("errors: '< 5'"), wait}, "s11", 1},
		{[]string{assert("denied: 0")}, "s1", 1},
		{[]string{assert("errors: 0")}, "s1", 1},
		{[]string{"{restart: b}"}, "es", 1},
		{[]string{"{restart: b, for: 1s, assert: {errors: '< 5'}}"}, "f1", 1},
		{[]string{"{kill: b}", "{start: b}", wait, wait}, "srrrs", 0},
		{[]string{"{restart: b}", wait, wait}, "srse", 1},
		{[]string{"{restart: b}", wait}, "sds", 1},
		{[]string{"{restart: c}", wait}, "ses", 1}, // another cluster
		{[]string{"{cut: [dc, b]}", "{heal: [dc, b]}", wait}, "surs", 0},
		{[]string{wait}, "sb", 1},
		{[]string{wait}, "st", 0},
		{[]string{assert("throttled: '> 0'"), wait}, "sbb", 0},
		{[]string{assert("denied: '> 0'")}, "sb", 1},
	} {
		for _, group := range []string{producer, "app: java-producer, topic: t"} {
			l := ledgerAfter(t, group, strings.Join(c.steps, ", "), c.letters)
			if got := l.unexpectedHarm(l.Groups()[0]); len(got) != c.unchecked {
				t.Errorf("%s; %v with %s: harm = %q, want %d entries", group, c.steps, c.letters, got, c.unchecked)
			}
		}
	}
}

func TestABoundOnErrorsNeedsAResponseToEachClientSinceTheLastChangeOfAccess(t *testing.T) {
	const group = producer + ", every: 10m, " + scramLogin // so no first request is in flight
	for _, c := range []struct {
		steps, letters, condition string
		awaits                    bool
	}{
		{"{for: 1s}", "uu", "denied = 0", true},
		{"{for: 1s}", "uu", "errors < 5%", true},
		{"{for: 1s}", "uu", "throttled = 0", false},
		{"{for: 1s}", "su", "denied = 0", false},
		{"{for: 1s}", "ww", "denied = 0", true},
		{"{for: 1s}", "wk", "denied = 0", false},
		{"{for: 1s}", "sw", "denied = 0", true},
		{"{for: 1s}", "sk", "denied = 0", false},
		{"{restart: b}", "su", "denied = 0", false},
		{"{password: {alice: x}}", "su", "denied = 0", true},
		{"{restart: b, with: {config: {super.users: 'User:alice'}}}", "su", "denied = 0", true},
	} {
		l := ledgerAfter(t, group, c.steps, c.letters)
		l.Tallies["a"].Counts[fleet.CountResponses] = 1 // of another client
		l.Tallies["a"].Health.NoteResponse(time.Now())
		got := l.Groups().Check("assert", parseCheck(t, c.condition))
		if (got.Awaits != "") != c.awaits || (got.Outcome == outcome.Passed) == c.awaits {
			t.Errorf("%+v: check = %+v", c, got)
		}
	}
}

func TestOnlyClientsThatWereNotDueAreUncheckedAfterTheTimeout(t *testing.T) {
	for every, want := range map[string]outcome.Outcome{"1s": outcome.Inconclusive, "10m": outcome.Passed} {
		l := ledgerAfter(t, producer+", every: "+every, "{for: 1s}", "uu")
		l.Tallies["a"].Counts[fleet.CountResponses] = 1
		check := parseCheck(t, "denied = 0")
		l.StopWaiting(check)
		got := l.Groups().Check("assert", check)
		if unchecked := l.unansweredClients(); got.Outcome != want || (len(unchecked) == 1) != (want == outcome.Passed) {
			t.Errorf("every %s: check = %+v, unchecked %q, want %s", every, got, unchecked, want)
		}
		l.Add(Tallies{"a": periodOf('s')}, time.Now())
		if unchecked := l.unansweredClients(); len(unchecked) > 0 {
			t.Errorf("every %s: after a response, unchecked = %q", every, unchecked)
		}
	}
}

func TestClientsThatAreStillConnectingAtTheTimeoutLeaveABoundOpenUntilTheyAreKeptOut(t *testing.T) {
	for until, unchecked := range map[string]int{"refused: '> 0'": 0, "attempts: '> 0'": 1} {
		l := ledgerAfter(t, producer, "{until: {"+until+"}, timeout: 1s}", "ww")
		check := parseCheck(t, "denied = 0")
		l.StopWaiting(check)
		if got := l.Groups().Check("assert", check); got.Outcome != outcome.Inconclusive {
			t.Errorf("until %s: while connecting, check = %+v, want it inconclusive", until, got)
		}
		l.Add(Tallies{"a": periodOf('k')}, time.Now())
		got := l.Groups().Check("assert", check)
		l.judgeAnswers(append(l.step.Until, *check))
		if lines := l.unansweredClients(); got.Outcome != outcome.Passed || len(lines) != unchecked {
			t.Errorf("until %s: check = %+v, unchecked %q, want a pass and %d entries", until, got, lines, unchecked)
		}
	}
}

func TestABoundThatPassesWithoutClientsThatAreKeptOutLeavesThemUnchecked(t *testing.T) {
	for _, c := range []struct {
		steps, letters string
		unchecked      int
	}{
		{"{for: 1s, assert: {denied: 0}}", "kk", 1},
		{"{for: 1s, assert: {denied: 0}}", "sk", 0},
		{"{for: 1s, assert: {denied: 0}}", "ku", 1}, // it connected after the bound was judged
		{"{for: 1s, assert: {denied: 0}}, {for: 1s}", "kks", 0},
		{"{for: 1s, assert: {denied: 0, connected: 0}}", "kk", 0},
		{"{for: 1s, assert: {dropped: 0}}", "kk", 0},
		{"{until: {records: 1}, assert: {denied: 0}}", "kk", 1},
		{"{until: {responses: 1}, assert: {denied: 0}}", "kk", 1},
	} {
		if got := ledgerAfter(t, producer, c.steps, c.letters).unansweredClients(); len(got) != c.unchecked {
			t.Errorf("%+v: unchecked = %q", c, got)
		}
	}
}

func TestUntilEndsAtOnceOnlyIfTooFewFirstRecordsAreDueInTime(t *testing.T) {
	for unused, isFinal := range map[int]bool{99: true, 33: false} {
		g := groupOf("busy", &fleet.Tally{Started: true, Connected: 100 - unused, Waiting: unused, Health: health.Details{Unused: unused}})
		g.Spec.Count = 100
		g.Spec.Every = time.Minute
		g.timeout = 30 * time.Second
		if got := (Groups{g}).Check("until", parseCheck(t, "connected = 100")); got.Outcome != outcome.Inconclusive || got.Final != isFinal {
			t.Errorf("with %d unused, check = %+v, want it inconclusive and final: %t", unused, got, isFinal)
		}
	}
}

func TestAFaultDoesNotExplainAQuotaThatHoldsARecoveredGroupBack(t *testing.T) {
	const quota = "{quota: {client-id: a, producer_byte_rate: 1}}, "
	for _, last := range []string{"{for: 1s}", "{restart: b, for: 1s}"} {
		l := ledgerAfter(t, producer, quota+last, "ssl")
		if got := l.unexpectedHarm(l.Groups()[0]); len(got) != 1 {
			t.Errorf("%s: harm = %q, want 1 entry", last, got)
		}
	}
}

func TestAFaultExplainsOneDropOfEachProducerWithoutAcks(t *testing.T) {
	for _, c := range []struct {
		steps, letters string
		unchecked      int
	}{
		{"{restart: b}", "sx", 0},
		{"{restart: b}, {for: 1s}", "sxx", 1},
		{"{kill: b}, {start: b}", "sxx", 1},
		{"{cut: [dc, b]}, {heal: [dc, b]}", "sxx", 1},
		{"{for: 1s, assert: {a.dropped: 0}}", "sx", 1},
		{"{for: 1s, assert: {dropped: 1}}, {for: 1s}", "sux", 1}, // the first drop is another group's
		{"{for: 1s, assert: {a.dropped: '> 0'}}", "sx", 0},
	} {
		l := ledgerAfter(t, producer+", acks: 0", c.steps, c.letters)
		if got := l.unexpectedHarm(l.Groups()[0]); len(got) != c.unchecked {
			t.Errorf("%+v: harm = %q", c, got)
		}
	}
}

func TestAFaultDoesNotExcuseRecordsThatABrokerRefuses(t *testing.T) {
	for steps, letters := range map[string]string{
		"{restart: b}, {for: 1s}, {restart: b}":                      "sees",
		"{kill: b, until: {connected: 0}}, {start: b}, {restart: b}": "skes",
	} {
		l := ledgerAfter(t, producer, steps, letters)
		if got := l.unexpectedHarm(l.Groups()[0]); len(got) != 1 {
			t.Errorf("%s: harm = %q, want 1 entry", steps, got)
		}
	}
}

func TestAFaultDoesNotExcuseRecordsThatAProducerGivesUp(t *testing.T) {
	const heal = ", {heal: [dc, b]}"
	cut := func(condition string) string { return "{cut: [dc, b], for: 1s, assert: {" + condition + "}}" }
	for _, c := range []struct {
		steps, letters string
		unchecked      int
	}{
		{"{cut: [dc, b]}" + heal, "sos", 1},
		{"{cut: [dc, b]}" + heal, "srs", 0}, // errors that are no records
		{"{restart: b}, {for: 1s}", "sos", 1},
		{cut("working: 0") + heal, "sos", 1},
		{cut("errors: '> 0'") + heal, "sos", 0},
		{cut("errors: '> 0'") + ", {for: 1s}" + heal, "soos", 0},
		{cut("errors: '> 0'") + heal + ", {restart: b}", "soso", 1},
		{"{for: 1s}", "so", 1},
		{"{for: 1s, assert: {working: 0}}, {restart: b}", "soo", 0}, // it was kept out before the fault
	} {
		l := ledgerAfter(t, "app: java-producer, topic: t", c.steps, c.letters)
		if got := l.unexpectedHarm(l.Groups()[0]); len(got) != c.unchecked {
			t.Errorf("%+v: harm = %q", c, got)
		}
	}
}
