package condition

import "testing"

func TestAnyPercentileHasTheFamilyAndTraitsOfItsLatency(t *testing.T) {
	scope := Scope{Metrics: ScenarioMetrics(), AnyPercentile: true}
	for _, name := range []string{"delay.p50", "delay.p99.9", "delay.p0.0001", "delay.max"} {
		c, err := scope.Lookup(name)
		m := &c.Metric
		if err != nil || m.Name != name || !m.Is(Delay) || !m.IsLatency() || !m.Has(NeedsApp) {
			t.Errorf("Lookup(%q) = %+v, %v, want a latency of the family %s that needs an app", name, m, err, Delay)
		}
	}
}
