package verdict

import (
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func TestOnlyAMetricOfResponsesNeedsOneAfterTheLastChange(t *testing.T) {
	changed := time.Unix(1e9, 0)
	before, after := changed.Add(-time.Second), changed.Add(time.Second)
	for name, c := range map[string]struct {
		condition    string
		tally        fleet.Tally
		lastAnswered time.Time
		wantGap      bool
	}{
		"errors":            {"errors = 0", fleet.Tally{Connected: 5, Requests: true}, before, true},
		"denials":           {"denied = 0", fleet.Tally{Connected: 5, Requests: true}, before, true},
		"throttling":        {"throttled = 0", fleet.Tally{Connected: 5, Requests: true}, before, true},
		"request latency":   {"request.max < 1s", fleet.Tally{Connected: 5, Requests: true}, before, true},
		"no response yet":   {"errors = 0", fleet.Tally{Waiting: 5, Requests: true}, time.Time{}, true},
		"pushes only":       {"errors = 0", fleet.Tally{Connected: 5}, before, true},
		"a new response":    {"errors = 0", fleet.Tally{Connected: 5, Requests: true}, after, false},
		"another counter":   {"refused = 0", fleet.Tally{Connected: 5, Requests: true}, before, false},
		"another latency":   {"admission.max < 1s", fleet.Tally{Connected: 5, Requests: true}, before, false},
		"idle clients":      {"errors = 0", fleet.Tally{Connected: 5}, time.Time{}, false},
		"no running client": {"errors = 0", fleet.Tally{Requests: true}, before, false},
	} {
		g := groupOf("busy", &c.tally)
		g.lastChange = changed
		g.Health.LastAnswered = c.lastAnswered
		q := &evaluation{Check: parseCheck(t, c.condition), observed: &condition.Observation{}}
		if gap := responsesPredateTheChange(q, g); (gap != nil) != c.wantGap {
			t.Errorf("%s: gap = %+v, want one: %t", name, gap, c.wantGap)
		}
	}
}
