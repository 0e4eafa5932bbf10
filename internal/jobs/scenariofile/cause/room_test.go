package cause

import (
	"testing"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/peaks"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// admittedDespite makes the step's first "until" fail with the value 0, because five clients of one address have connected
// under a per-IP limit.
func admittedDespite(limit int64) func(*Evidence) {
	return func(e *Evidence) {
		g := e.Groups[0]
		g.Counts = map[fleet.Counter]int{fleet.CountAttempts: 5}
		g.Open, g.Connected, g.Waiting = 5, 5, 0
		failed := &verdict.CheckResult{Outcome: outcome.Failed, Value: new(0.0)}
		e.Unmet = []verdict.Unmet{{Condition: &e.Step.Until[0], Result: failed}}
		e.Peaks = []*peaks.Peak{
			{Limit: "max.connections.per.ip", SetTo: &limit, MostSeen: new(int64(5)), Broker: "broker1", Address: "10.1.0.7"},
		}
	}
}

func TestALimitWithRoomIsACauseOnlyIfTheConditionIsAboutIt(t *testing.T) {
	const expectDrops = "{until: {dropped: '> 0'}}"
	const found = "room max.connections.per.ip [a] step "
	for _, c := range []struct {
		name  string
		limit int64
		steps []string
		want  string
	}{
		{"waiting clients, far from the limit", 50, []string{"{connect: a, until: {waiting: 2}}"}, ""},
		{"waiting clients, near the limit", 6, []string{"{connect: a, until: {waiting: 2}}"}, found + "0"},
		{"drops, near the limit", 6, []string{connectGroup, expectDrops}, ""},
		{"drops after a step has set it", 50, []string{connectGroup, "{config: {broker1: {max.connections.per.ip: 50}}}", expectDrops}, found + "2"},
		{"drops after another change", 6, []string{connectGroup, "{cut: [dc, broker1]}", expectDrops}, ""},
		{"refusals after a restart", 6, []string{connectGroup, "{restart: broker1, until: {refused: '> 0'}}"}, found + "0"},
		{"refusals, and new connections beyond the limit", 4, []string{"{connect: a, until: {refused: '> 0'}}"}, ""},
		{"more connections", 6, []string{"{connect: a, until: {connected: 5}}"}, ""},
	} {
		e := inLastStep(t, oneBroker+natGroup, c.steps...)
		admittedDespite(c.limit)(e)
		if got := summarize(limitsWithRoom(e)); got != c.want {
			t.Errorf("expecting %s: findings = %q, want %q", c.name, got, c.want)
		}
	}
}

func TestALimitOfOtherClientsIsNotTheNearest(t *testing.T) {
	for _, other := range []peaks.Peak{
		{Limit: "listener.name.ssl.max.connections"},
		{Limit: "max.ssl.connections"},
		{Limit: "max.connections.per.ip.overrides", Address: "10.1.0.8"},
	} {
		e := inLastStep(t, oneBroker+natGroup, "{connect: a, until: {refused: '> 0'}}")
		admittedDespite(50)(e)
		other.Broker, other.SetTo, other.MostSeen = "broker1", new(int64(4)), new(int64(3))
		e.Peaks = append(e.Peaks, &other)
		if got, want := summarize(limitsWithRoom(e)), "room max.connections.per.ip [a] step 0"; got != want {
			t.Errorf("beside %s: findings = %q, want %q", other.Limit, got, want)
		}
	}
}
