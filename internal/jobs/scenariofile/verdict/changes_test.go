package verdict

import (
	"slices"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

const (
	producer  = "behaviour: produce, topic: t"
	lowLimit  = "{config: {b: {max.connections.per.ip: 1}}}"
	lowQuota  = "{quota: {client-id: a, producer_byte_rate: 1}}"
	reconnect = "{disconnect: a}, {connect: a, until: {a.connected: 1}}"
)

// served returns the tally of one client that is connected and gets responses.
func served() *fleet.Tally {
	return &fleet.Tally{Started: true, Connected: 1, Working: 1, Counts: counts{fleet.CountResponses: 1}}
}

// uncheckedAfter passes all steps, in each of which the group a has this tally, and returns what they leave unchecked.
// It takes the duration of a step from its key "for".
func uncheckedAfter(t *testing.T, group, steps string, tally func() *fleet.Tally) []string {
	t.Helper()
	p := planSteps(t, group, steps)
	l := NewLedger(p)
	for i := range p.Steps {
		s := &p.Steps[i]
		l.Begin(s)
		if !s.Does.KeepsResponses {
			l.MarkChange()
		}
		l.Tallies = Tallies{"a": tally()}
		l.Tallies["a"].Requests = p.Group("a").Behaviour != "idle"
		l.noteTime(time.Now().Add(s.For))
		l.Pass(slices.Repeat([]CheckResult{{Outcome: outcome.Passed}}, len(s.Until)+len(s.Assert)))
	}
	return l.Unchecked()
}

func TestAChangeStaysUntriedUntilTheGroupHasMetItAndWasChecked(t *testing.T) {
	const check = ", {for: 1s, assert: {a.connected: 1}}"
	const app = "app: java-producer, topic: t, " + scramLogin
	for _, c := range []struct {
		group, steps string
		tried        bool
	}{
		{producer, lowLimit + check, false},
		{producer, lowLimit + ", " + reconnect, true},
		{producer, lowLimit + ", {disconnect: a}", false},
		{producer, lowLimit + ", {disconnect: a}, {connect: a, for: 5s}", false},
		{producer, lowLimit + ", {restart: b}" + check, true},
		{producer, lowLimit + ", {restart: c}" + check, false},
		{producer, reconnect + ", " + lowLimit + check, false},
		{producer, "{config: {c: {max.connections.per.ip: 1}}}", true}, // another cluster
		{producer, "{disconnect: a}, " + lowLimit, false},
		{producer, "{disconnect: a}, {restart: b}", true}, // the group has retired
		{producer + ", lifetime: 10s", lowLimit + check, false},
		{producer + ", lifetime: 500ms", lowLimit + check, true},
		{producer, `{quota: {ip: "<default>", connection_creation_rate: 1}}` + check, false},
		{producer, lowQuota + check, false},
		{producer, lowQuota + ", {for: 12s}", false},
		{producer, lowQuota + ", {for: 12s}" + check, true},
		{producer, "{quota: {client-id: other, producer_byte_rate: 1}}", true},
		{producer, "{cut: [dc, b]}", false},
		{producer, "{cut: [dc, b]}" + check, true},
		{"behaviour: idle", "{cut: [dc, b], for: 1s, assert: {a.dropped: 0}}", false},
		{app, "{password: {alice: x}}, {restart: b}" + check, true},
		{app, "{use-password: {a: x}}, {restart: b}" + check, false}, // an application keeps its own credentials
		{app, "{use-password: {a: x}}, " + reconnect, true},
		{app, "{use-password: {a: x}}", false},
		{app, "{trust: {a: [lab]}}" + check, false},
		{"app: java-producer, topic: t, listener: SSL, user: alice", "{certificate: {user: alice}}, {restart: b}" + check, false},
	} {
		if got := uncheckedAfter(t, c.group, c.steps, served); (len(got) == 0) != c.tried {
			t.Errorf("%s; %s: unchecked = %q, want tried: %t", c.group, c.steps, got, c.tried)
		}
	}
}

func TestHarmLeavesAChangeUntriedUnlessAConditionIsAboutIt(t *testing.T) {
	lockedOut := func(t *fleet.Tally) { t.Connected = 0 }
	denied := func(t *fleet.Tally) { t.Counts[fleet.CountErrors] = 1 }
	throttled := func(t *fleet.Tally) { t.Throttled = 1 }
	silent := func(t *fleet.Tally) { t.Counts = counts{} }
	for _, c := range []struct {
		harm      func(*fleet.Tally)
		condition string
		tried     bool
	}{
		{lockedOut, "failed: 0", false},
		{lockedOut, `dropped: ">= 1"`, false},
		{lockedOut, `connected: "< 100%"`, true},
		{lockedOut, `refused: "> 0"`, true},
		{denied, "connected: 100%", false},
		{denied, `errors: "< 5"`, true},
		{denied, "denied: 0", false}, // they are other errors
		{denied, "records: 0", true},
		{throttled, "errors: 0", false},
		{throttled, `throttled: "< 5"`, true},
		{silent, "connected: 100%", false},
	} {
		harmed := func() *fleet.Tally {
			tally := served()
			c.harm(tally)
			return tally
		}
		steps := lowLimit + ", {restart: b, for: 1s, assert: {" + c.condition + "}}"
		if got := uncheckedAfter(t, producer, steps, harmed); (len(got) == 0) != c.tried {
			t.Errorf("%s on %+v: unchecked = %q, want tried: %t", c.condition, harmed(), got, c.tried)
		}
	}
}

func TestAQuotasWindowBeginsWhenTheGroupIsConnected(t *testing.T) {
	p := planSteps(t, producer, lowQuota)
	l := NewLedger(p)
	l.Begin(&p.Steps[1])
	l.MarkChange()
	now := time.Now()
	for _, c := range []struct {
		after     time.Duration
		connected int
		awaits    bool
	}{{time.Minute, 0, true}, {10 * time.Second, 1, true}, {time.Second, 1, false}, {time.Second, 0, false}} {
		now = now.Add(c.after)
		l.Tallies = Tallies{"a": {Started: true, Connected: c.connected}}
		l.noteTime(now)
		if got := l.awaitsQuotaWindow("a"); got != c.awaits {
			t.Errorf("%+v: awaitsQuotaWindow = %t", c, got)
		}
	}
}

func TestAGroupThatNoConditionCoversIsUnchecked(t *testing.T) {
	p := planSteps(t, producer, "{connect: other, until: {a.records: 5}}")
	l := NewLedger(p)
	l.Begin(&p.Steps[1])
	l.Tallies = Tallies{"a": served(), "other": served()}
	l.Pass([]CheckResult{{Outcome: outcome.Passed}})
	if got := l.Unchecked(); len(got) != 1 {
		t.Errorf("unchecked = %q, want only the group other", got)
	}
}

func TestHarmToOneGroupDoesNotExcuseHarmToAnother(t *testing.T) {
	app, flood := groupOf("busy", served()), groupOf("flood", served())
	for text, want := range map[string]bool{
		"refused > 0": false, "connected = 15": false, "connected < 100%": false,
		"busy.refused > 0": true, "connected = 0": true, "connected < 50%": true, "records = 0": true,
	} {
		if got := (Groups{app, flood}).expectsHarm(parseCheck(t, text), app); got != want {
			t.Errorf("expectsHarm(%s) = %t, want %t", text, got, want)
		}
	}
}

func TestALowerBoundOnAllGroupsDoesNotBoundTheErrorsOfOne(t *testing.T) {
	g := groupOf("busy", &fleet.Tally{Connected: 10, Counts: counts{fleet.CountErrors: 3, fleet.CountDenied: 3}})
	for text, isHarmed := range map[string]bool{"denied > 0": true, "errors >= 1": true, "denied < 5": false, "errors < 50%": false} {
		if got := g.describeHarm([]topology.Check{*parseCheck(t, text)}); (got != "") != isHarmed {
			t.Errorf("harm(%s) = %q, want harm: %t", text, got, isHarmed)
		}
	}
}

func TestTheChecksOfAnExitAreNotTakenForConditions(t *testing.T) {
	p := planSteps(t, producer, "{await: c, status: 1, assert: {a.connected: 1}}")
	l := NewLedger(p)
	l.Begin(&p.Steps[1])
	l.Tallies = Tallies{"a": served()}
	l.Pass([]CheckResult{{Kind: "await", Outcome: outcome.Passed}, {Kind: "assert", Outcome: outcome.Inconclusive, NoEvidence: true}})
	if got := l.Unchecked(); len(got) != 1 {
		t.Errorf("unchecked = %q, want the group, whose only condition had no evidence", got)
	}
}

func TestAGroupWithoutAnOlderConnectionHasMetAChange(t *testing.T) {
	const app = "app: java-producer, topic: t, " + scramLogin
	const lockedOut = "{for: 1s, assert: {connected: 0}}, "
	for _, c := range []struct {
		group, steps, letters string
		age                   time.Duration // of the oldest connection
		isMet                 bool
	}{
		{producer, lowLimit, "ss", 0, true},
		{producer, lowLimit, "ss", time.Hour, false},
		{producer, lowLimit, "ws", time.Hour, false}, // it was admitted under the old limit
		{producer, lockedOut + lowLimit, "sks", time.Hour, true},
		{producer, lockedOut + "{for: 1s}, " + lowLimit, "skss", time.Hour, false},
		{app, "{password: {alice: x}}", "ss", 0, true},
		{app, "{use-password: {a: x}}", "ss", 0, false}, // an application keeps its own credentials
	} {
		l := ledgerAfter(t, c.group, c.steps, c.letters)
		period := periodOf('s')
		period.Health.NoteAttempt(time.Now().Add(time.Millisecond - c.age))
		l.Add(Tallies{"a": period}, time.Now())
		if got := l.untried["a"][0].isMet(); got != c.isMet {
			t.Errorf("%+v: isMet = %t", c, got)
		}
	}
}
