package connbench

import (
	"slices"
	"strings"
	"testing"
)

func TestOnlyTheStepThatALimitEndedHasItAsBottleneck(t *testing.T) {
	const limit, rate = MaxConnections + "=20", "--rate"
	earlierStep := func(e *evidence) {
		e.steps = slices.Insert(e.steps, 0, stepEvidence{Step: Step{Want: 10, Connections: 10, PerSecond: 490}})
	}
	for name, c := range map[string]struct {
		changes []change
		want    []string // a part of each step's bottleneck
	}{
		"one step":           {nil, []string{limit}},
		"two steps":          {[]change{earlierStep}, []string{rate, limit}},
		"an interrupted run": {[]change{func(e *evidence) { e.interrupted = true }}, []string{rate}},
	} {
		e := evidenceWith(withLimits(limit), timeout, belowRate)
		e.steps[0].PerSecond = 490 // nearly the requested rate
		for _, apply := range c.changes {
			apply(e)
		}
		steps := judge(e).steps
		for i, want := range c.want {
			if got := steps[i].bottleneck; !strings.Contains(got, want) {
				t.Errorf("%s: bottleneck of step %d = %q, want %q in it", name, i+1, got, want)
			}
		}
	}
}
