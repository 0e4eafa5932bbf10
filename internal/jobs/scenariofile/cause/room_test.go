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
		{"drops, far from the limit", 50, []string{connectGroup, expectDrops}, ""},
		{"drops, near the limit", 6, []string{connectGroup, expectDrops}, found + "0"},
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
