package scenariofile

import (
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/step/condition"
)

func TestTheTimeLeftFollowsTheRecentRate(t *testing.T) {
	for name, c := range map[string]struct {
		unit   condition.Unit
		values []float64 // 20 seconds apart
		want   string
	}{
		"steady":      {condition.Count, []float64{0, 205}, "10.2/s, about 1m18s left"},
		"slower now":  {condition.Count, []float64{0, 859, 899}, "2.0/s, about 51s left"},
		"too slow":    {condition.Count, []float64{0, 2}, "0.1/s, timeout in 9m40s"},
		"stalled":     {condition.Count, []float64{0, 500, 500}, ""},
		"too high":    {condition.Count, []float64{0, 1200}, ""},
		"one reading": {condition.Count, []float64{10}, ""},
		"not a count": {condition.Bytes, []float64{0, 200}, ""},
	} {
		p := waitProgress{limit: 10 * time.Minute}
		for i, value := range c.values {
			p.add(progressReading{time.Duration(i) * 20 * time.Second, value})
		}
		if got := p.forecast(&condition.Condition{Metric: condition.Metric{Unit: c.unit}, Value: 1000}); got != c.want {
			t.Errorf("%s: forecast = %q, want %q", name, got, c.want)
		}
	}
}
