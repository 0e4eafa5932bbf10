package verdict

import (
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

const (
	mutualTLS  = "listener: SSL, user: alice"
	scramLogin = "listener: SASL_SSL, user: alice, mechanism: SCRAM-SHA-256"
)

// planSteps plans a file with the standalone brokers b and c. Its first step connects the group a, which goes to b.
func planSteps(t *testing.T, group, steps string) *plan.Plan {
	t.Helper()
	text := "name: s\nnodes: {b: {kind: broker}, c: {kind: broker}}\nsubnets: {dc: {cidr: 10.1.0.0/24}}\n" +
		"users: {alice: {}}\ntopics: {t: {}}\nclients: {a: {count: 1, to: b, " + group + "}, other: {count: 1, to: c}}\n" +
		"steps: [{connect: a, until: {connections: 1}}, " + steps + "]\n"
	lab, err := topology.Parse("s.yaml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	p, err := plan.New("s.yaml", lab, plan.Flags{})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestApplicationsThatHaveNotConnectedSinceAChangeAreNamed(t *testing.T) {
	for _, kind := range []string{"real: false", "real: true"} {
		p := planSteps(t, mutualTLS+", app: java-producer, topic: t, "+kind, "{certificate: {node: b, ca: new}}")
		l := NewLedger(p)
		l.Begin(&p.Steps[1])
		l.Tallies["a"] = &fleet.Tally{Started: true, Working: 1, Counts: counts{}}
		l.MarkChange()
		if notes := l.Groups().Absent(); len(notes) != 1 {
			t.Errorf("%s: notes = %q, want one about the change", kind, notes)
		}
		l.Tallies["a"].Counts = counts{fleet.CountAttempts: 1, fleet.CountOpened: 1}
		if notes := l.Groups().Absent(); len(notes) != 0 {
			t.Errorf("%s: after a new connection, notes = %q", kind, notes)
		}
	}
}

func TestNoFailuresAfterAChangeOfCredentialsNeedsAnAttemptOfEachAffectedGroup(t *testing.T) {
	const password = "{password: {alice: x}}"
	for _, c := range []struct {
		group, steps, condition string
		attempts                int // of the group a, after the last action
		want                    outcome.Outcome
	}{
		{mutualTLS, "{certificate: {node: b}}", "failed = 0", 0, outcome.Inconclusive},
		{mutualTLS, "{certificate: {user: alice}}", "failed < 2", 0, outcome.Inconclusive},
		{mutualTLS, "{trust: {b: [lab]}}", "failed = 0", 0, outcome.Inconclusive},
		{mutualTLS, "{trust: {a: [lab]}}", "failed = 0", 0, outcome.Inconclusive},
		{scramLogin, "{use-password: {a: x}}", "failed = 0", 0, outcome.Inconclusive},
		{scramLogin, password, "failed = 0", 0, outcome.Inconclusive},
		{scramLogin, password + ", {for: 1s}", "failed = 0", 0, outcome.Inconclusive},
		{scramLogin, password + ", {connect: other, for: 1s}", "failed = 0", 0, outcome.Inconclusive},
		{scramLogin, password + ", {for: 1s}", "failed = 0", 1, outcome.Passed},
		{scramLogin, password, "failed = 0", 1, outcome.Passed},
		{scramLogin, password, "dropped = 0", 0, outcome.Passed},
		{scramLogin, password, "other.failed = 0", 0, outcome.Passed},
		{scramLogin, "{for: 1s}", "failed = 0", 0, outcome.Passed},
		{scramLogin, password, "connected = 2", 0, outcome.Passed},
		{scramLogin + ", lifetime: 1s", password, "connected = 2", 0, outcome.Inconclusive},
		{scramLogin + ", lifetime: 1s", password, "connected = 2", 1, outcome.Passed},
		{scramLogin + ", lifetime: 1s", password, "connected >= 1", 0, outcome.Passed}, // by the other group
	} {
		p := planSteps(t, c.group, c.steps)
		l := NewLedger(p)
		for i := range p.Steps {
			l.Begin(&p.Steps[i])
			l.Tallies = Tallies{ // a makes two attempts during the action of the second step
				"a":     {Started: true, Connected: 1, Counts: counts{fleet.CountOpened: map[int]int{1: 2}[i]}},
				"other": {Started: true, Connected: 1, Counts: counts{fleet.CountOpened: 7}},
			}
			l.MarkChange()
		}
		l.Tallies["a"].Counts[fleet.CountOpened] += c.attempts
		l.Tallies["a"].Counts[fleet.CountRefused] = 3 // these never met the credentials
		if got := l.Groups().Check("assert", parseCheck(t, c.condition)); got.Outcome != c.want {
			t.Errorf("%+v: check = %+v", c, got)
		}
	}
}

func TestDoubtsAboutSeveralGroupsWithALifetimeAddUp(t *testing.T) {
	var all Groups
	for _, name := range []string{"a", "b"} {
		spec := &topology.Clients{Name: name, Count: 5, Lifetime: 1}
		all = append(all, &Group{Tally: &fleet.Tally{Started: true, Connected: 5}, Spec: spec, hasNewCredentials: true})
	}
	if got := all.Check("assert", parseCheck(t, "connected >= 5")); got.Outcome != outcome.Inconclusive {
		t.Errorf("check = %+v, want it inconclusive", got)
	}
}

func TestAttemptsFromBeforeAChangeAreForgottenOnceRefused(t *testing.T) {
	l := NewLedger(nil)
	tally := &fleet.Tally{Opening: 3, Counts: counts{fleet.CountRefused: 7}}
	l.untried["a"] = []*untriedChange{{awaitsLogin: true, earlierAttempts: 10}}
	l.carryAttempts(Groups{{Tally: tally, Spec: &topology.Clients{Name: "a"}}})
	if earlier, changed := l.untriedCredentials("a"); earlier != 3 || !changed {
		t.Errorf("untriedCredentials = %d, %t, want the 3 attempts that are under way", earlier, changed)
	}
}

func TestAProducerWithoutAcksProvesNothingWhileItCannotSend(t *testing.T) {
	for _, c := range []struct {
		tally     fleet.Tally
		condition string
		want      outcome.Outcome
	}{
		{fleet.Tally{}, "dropped = 0", outcome.Passed},
		{fleet.Tally{Counts: counts{fleet.CountErrors: 3}}, "dropped = 0", outcome.Inconclusive},
		{fleet.Tally{Unconfirmed: 3}, "dropped = 0", outcome.Inconclusive},
		{fleet.Tally{Unconfirmed: 3}, "timeouts = 0", outcome.Inconclusive},
		{fleet.Tally{Unconfirmed: 3, Counts: counts{fleet.CountDropped: 1}}, "dropped >= 1", outcome.Passed},
	} {
		c.tally.Started, c.tally.Connected = true, 3
		g := groupOf("busy", &c.tally)
		g.Spec.Acks = "0"
		if got := (Groups{g}).Check("assert", parseCheck(t, c.condition)); got.Outcome != c.want {
			t.Errorf("%s on %+v = %+v, want %s", c.condition, c.tally, got, c.want)
		}
	}
}

func TestOnlyTheFirstChangeOfAStepDiscardsSuccesses(t *testing.T) {
	for step, want := range map[string][3]int{"{restart: [b, c]}": {10, 1, 0}, "{pause: b}": {10, 0, 0}} {
		for _, group := range []string{"app: java-producer, topic: t", "behaviour: produce, topic: t"} {
			p := planSteps(t, group, step)
			l := NewLedger(p)
			l.Begin(&p.Steps[1])
			seen := counts{fleet.CountResponses: 3, fleet.CountErrors: 1, fleet.CountRecords: 2}
			l.Tallies["a"] = &fleet.Tally{Started: true, Counts: seen}
			l.MarkChange()
			seen[fleet.CountResponses] += 10
			l.MarkChange()
			if got := [3]int{seen[fleet.CountResponses], seen[fleet.CountErrors], seen[fleet.CountRecords]}; got != want {
				t.Errorf("%s, %s: responses, errors and records = %v, want %v", step, group, got, want)
			}
		}
	}
}

func TestNoErrorsAfterAStopNeedsAResponseToARequestAfterTheLastEnd(t *testing.T) {
	p := planSteps(t, "behaviour: metadata", "{stop: [b, c]}")
	l := NewLedger(p)
	l.Begin(&p.Steps[1])
	tally := &fleet.Tally{Started: true, Waiting: 1, Requests: true, Counts: counts{}}
	l.Tallies["a"] = tally
	beforeBoth := time.Now()
	l.MarkChange()
	between := time.Now()
	l.MarkChange()
	for i, c := range []struct {
		sent time.Time
		want outcome.Outcome
	}{{beforeBoth, outcome.Inconclusive}, {between, outcome.Inconclusive}, {time.Now(), outcome.Passed}} {
		tally.Counts[fleet.CountResponses]++
		tally.Health.NoteResponse(c.sent)
		if got := l.Groups().Check("assert", parseCheck(t, "errors = 0")); got.Outcome != c.want {
			t.Errorf("after response %d, check = %+v, want %s", i, got, c.want)
		}
	}
}

func TestAnAwaitedEndCountsFromTheNextStep(t *testing.T) {
	p := planSteps(t, "behaviour: metadata", "{await: b, status: 1}, {for: 1s, assert: {errors: 0}}")
	l := NewLedger(p)
	tally := &fleet.Tally{Started: true, Waiting: 1, Requests: true, Counts: counts{fleet.CountResponses: 1}}
	tally.Health.NoteResponse(time.Now())
	for i, want := range []outcome.Outcome{outcome.Passed, outcome.Inconclusive} {
		step := &p.Steps[i+1]
		l.Begin(step)
		l.Tallies["a"] = tally
		if got := l.Groups().Check("assert", parseCheck(t, "errors = 0")); got.Outcome != want {
			t.Errorf("in step %s, check = %+v, want %s", step.Name, got, want)
		}
	}
}
