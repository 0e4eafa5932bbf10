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

func TestClientsThatAreStuckAtALimitGetNoForecast(t *testing.T) {
	const poll = 100 * time.Millisecond
	for name, c := range map[string]struct {
		connected func(elapsed time.Duration) int
		want      bool
	}{
		"stuck after a burst":    {func(d time.Duration) int { return min(int(d/poll)*10, 50) }, false},
		"stuck after a ramp":     {func(d time.Duration) int { return min(int(d/poll), 70) }, false},
		"one client in 4s":       {func(d time.Duration) int { return int(d / (4 * time.Second)) }, true},
		"a burst in each second": {func(d time.Duration) int { return int(d/time.Second) * 5 }, true},
	} {
		p := waitProgress{limit: 10 * time.Minute}
		for elapsed := time.Duration(0); elapsed < 10*time.Second; elapsed += poll {
			p.add(progressReading{elapsed, float64(c.connected(elapsed))})
		}
		if got := p.forecast(&condition.Condition{Metric: condition.Metric{Unit: condition.Count}, Value: 100}); (got != "") != c.want {
			t.Errorf("%s: forecast = %q, want one: %t", name, got, c.want)
		}
	}
}
