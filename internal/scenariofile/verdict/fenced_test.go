package verdict

import (
	"testing"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func TestOnlyConditionsThatTheRefusalsCouldChangeDependOnThem(t *testing.T) {
	groups := Groups{groupOf("busy", &fleet.Tally{
		Started: true, Connected: 7, GaveUp: 3,
		Counts: counts{fleet.CountOpened: 7, fleet.CountRefused: 3, fleet.CountResponses: 7, fleet.CountDenied: 1},
	})}
	for _, c := range []struct {
		fenced    int
		condition string
		want      bool
	}{
		{3, "refused = 0", true},
		{3, "refused > 0", true},
		{3, "connected = 10", true},
		{3, "connected = 100%", true},
		{3, "connected <= 8", true},

		{2, "refused = 0", false},
		{2, "refused > 0", false},
		{2, "connected = 10", false},
		{50, "connected = 11", false},
		{3, "connected <= 5", false},
		{3, "connected >= 7", false},
		{3, "denied = 0", false},
	} {
		check := parseCheck(t, c.condition)
		result := groups.Check("assert", check)
		if got := groups.DependsOnRefusals(check, &result, c.fenced); got != c.want {
			t.Errorf("%s (%s) depends on %d refusals = %t, want %t", c.condition, result.Outcome, c.fenced, got, c.want)
		}
	}
}
