package connbench

import (
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func TestOnlyStepsOfTheLeastSizeHaveMemoryFigures(t *testing.T) {
	o := against(t, fleet.Plaintext)
	o.Settle = time.Millisecond
	o.MemoryFrom = o.Steps[1]
	r := ran(t, o)
	if small := &r.Steps[0]; small.Storm != nil || small.Settled != nil || small.StormBytes != nil {
		t.Errorf("the small step = %+v, want no memory figure", small)
	}
	if large := &r.Steps[1]; large.Storm == nil || large.Settled == nil || r.Baseline == nil || r.After == nil {
		t.Errorf("the large step = %+v, before %v and after %v; want all memory figures", large, r.Baseline, r.After)
	}
}

func TestARunOfSmallStepsNeverWaitsForMemory(t *testing.T) {
	o := against(t, fleet.Plaintext)
	o.Settle = time.Hour
	o.MemoryFrom = UsualMemoryFrom
	o.Watch = func(l Live) {
		if l.Doing == phaseSettling || l.Doing == phaseClosed {
			t.Errorf("the run has the phase %q", l.Doing)
		}
	}
	if r := ran(t, o); r.Baseline != nil || r.After != nil || r.Peak().Settled != nil {
		t.Errorf("memory before = %v, at the peak %v and after %v, want none", r.Baseline, r.Peak().Settled, r.After)
	}
}
