package verdict

import (
	"strings"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func TestClientsAndApplicationsThatAreNotServedAtTheEndAreUnchecked(t *testing.T) {
	for _, c := range []struct {
		steps, letters string
		unchecked      int
	}{
		{"{for: 1s}", "ks", 0},
		{"{for: 1s, assert: {errors: 0}}", "sk", 1},
		{"{for: 1s, assert: {errors: 0}}", "sg", 1},
		{"{for: 1s, assert: {HEALTH: '<= 100'}}", "sk", 1},
		{"{for: 1s, assert: {HEALTH: 0}}", "sk", 0},
		{"{for: 1s, assert: {refused: '> 0'}}", "sk", 0},
		{"{for: 1s, assert: {dropped: '> 0'}}", "sg", 0},
		{"{for: 1s, assert: {dropped: '> 0'}}", "sk", 1},
		{"{for: 1s, assert: {HEALTH: 0}}, {for: 1s}", "skk", 0},
		{"{for: 1s, assert: {HEALTH: 0}}, {for: 1s}, {for: 1s}", "sksk", 1},
		{"{for: 1s, assert: {HEALTH: 0}}, {disconnect: a}, {connect: a, for: 1s}", "skgk", 1},
		{"{for: 1s, assert: {HEALTH: 0}}, {connect: other}", "skk", 0},
		{"{for: 1s, assert: {HEALTH: 0}}, {connect: other}, {disconnect: other}", "skkk", 1},
		{"{for: 1s, assert: {HEALTH: 0}}, {connect: other}, {disconnect: other}", "sggg", 0},
		{"{disconnect: a}", "kg", 1},
		{"{for: 1s}, {disconnect: a}", "skg", 1},
		{"{for: 1s}, {disconnect: a}", "ssg", 0},
	} {
		for group, metric := range map[string]string{producer: "connected", "app: java-producer, topic: t": "working"} {
			l := ledgerAfter(t, group, strings.ReplaceAll(c.steps, "HEALTH", metric), c.letters)
			if got := l.unexpectedlyUnserved(l.Groups()[0]); len(got) != c.unchecked {
				t.Errorf("%s; %+v: unchecked = %q", group, c, got)
			}
		}
	}
}

func TestARunWaitsForClientsThatHaveJustBegunToConnect(t *testing.T) {
	for next, unchecked := range map[rune]int{'s': 0, 'k': 1} {
		l := ledgerAfter(t, producer, "{for: 1s}", "sw")
		ending := l.BeginEnding(nil)
		if ending.Awaited() == "" {
			t.Fatal("the end awaits nobody, want a wait")
		}
		l.Add(Tallies{"a": periodOf(next)}, time.Now())
		ending.Close()
		if got := l.Unchecked(); len(got) != unchecked || ending.Awaited() != "" {
			t.Errorf("after %c: unchecked = %q with a wait for %q, want %d and no wait", next, got, ending.Awaited(), unchecked)
		}
	}
}

func TestALaterStepKeepsOnlyTheNumberOfClientsThatAConditionExpected(t *testing.T) {
	for _, c := range []struct {
		condition string
		gaveUp    []int // of 10, in the step with the condition and then in the next
		unchecked int
	}{
		{"connected = 8", []int{2, 2}, 0},
		{"connected = 8", []int{2, 3}, 1},
		{"connected >= 80%", []int{2}, 0},
		{"connected >= 80%", []int{3}, 1}, // an until that held earlier
		{"connected >= 1", []int{2, 2}, 1},
		{"waiting = 0", []int{2}, 1},
	} {
		l := ledgerAfter(t, producer, "{for: 1s}", "s")
		l.plan.Group("a").Count = 10
		passed := []topology.Check{*parseCheck(t, c.condition)}
		for _, n := range c.gaveUp {
			l.Add(Tallies{"a": {Started: true, Connected: 10 - n, GaveUp: n}}, time.Now())
			l.judgeService(passed)
			passed = nil
		}
		if got := l.Unchecked(); len(got) != c.unchecked {
			t.Errorf("%+v: unchecked = %q", c, got)
		}
	}
}

func TestTheLockoutOfOneGroupDoesNotAccountForAnother(t *testing.T) {
	app := groupOf("busy", &fleet.Tally{Counts: counts{fleet.CountRefused: 2}})
	flood := groupOf("other", &fleet.Tally{Counts: counts{fleet.CountRefused: 8}})
	for text, want := range map[string]bool{
		"refused > 0": false, "refused = 10": true, "busy.refused > 0": true,
		"waiting > 0": false, "connected < 100%": false, "waiting = 20": true, "connected < 50%": true,
	} {
		if got := (Groups{app, flood}).expectsUnserved(parseCheck(t, text), app); got != want {
			t.Errorf("expectsUnserved(%s) = %t, want %t", text, got, want)
		}
	}
}

func TestAGroupThatIsOnlySlowToConnectIsNotLockedOut(t *testing.T) {
	for _, c := range []struct {
		counts      counts
		isLockedOut bool
	}{
		{counts{}, false},
		{counts{fleet.CountRefused: 5}, false},
		{counts{fleet.CountFailed: 1}, true},
		{counts{fleet.CountFailed: 1, fleet.CountOpened: 1}, false},
	} {
		if got := groupOf("busy", &fleet.Tally{Open: 5, Opening: 5, Counts: c.counts}).isLockedOut(); got != c.isLockedOut {
			t.Errorf("%+v: isLockedOut = %t", c, got)
		}
	}
}

func TestAWaitForEvidenceDoesNotMakeALooseBoundExpectALockout(t *testing.T) {
	for bound, unchecked := range map[string]int{"'<= 10'": 0, "'<= 30'": 1} {
		l := ledgerAfter(t, producer, "{for: 1s, assert: {records: "+bound+"}}", "s")
		l.Begin(&l.plan.Steps[1])
		l.Add(Tallies{"a": periodOf('k')}, time.Now())
		l.EndWait()
		l.Add(Tallies{"a": periodOf('k')}, time.Now())
		l.Pass([]CheckResult{{Outcome: outcome.Passed}})
		if got := l.unexpectedlyUnserved(l.Groups()[0]); len(got) != unchecked {
			t.Errorf("records %s: unchecked = %q, want %d entries", bound, got, unchecked)
		}
	}
}

func TestACountOfClientsExpectsNoLockoutIfTheOthersHaveNotStarted(t *testing.T) {
	for notDue, isExpected := range map[int]bool{0: true, 2: true, 3: false} {
		l := ledgerAfter(t, producer, "{until: {connected: 1}}", "s")
		l.plan.Group("a").Count = 4
		l.plan.Group("a").Rate = 1
		l.Begin(&l.plan.Steps[1])
		l.Add(Tallies{"a": {Started: true, Connected: 1, NotDue: notDue, GaveUp: 3 - notDue}}, time.Now())
		l.EndWait()
		l.Add(Tallies{"a": {Started: true, Connected: 1, GaveUp: 3}}, time.Now())
		all := l.Groups()
		until := &l.step.Until[0]
		harm := all.expectsHarm(until, all[0])
		lockout := all.expectsUnserved(until, all[0])
		if harm != isExpected || lockout != isExpected {
			t.Errorf("with %d not due, expects harm, lockout = %t, %t, want %t", notDue, harm, lockout, isExpected)
		}
	}
}
