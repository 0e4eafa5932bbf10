package verdict

import (
	"strings"
	"testing"
	"time"
)

func TestGroupsThatRacedForSlotsAreAdvisedOnlyTheirSum(t *testing.T) {
	p := planSteps(t, "behaviour: idle", "{disconnect: a}, {connect: [a, other], for: 1s}")
	l := NewLedger(p)
	l.Begin(&p.Steps[2])
	l.Add(Tallies{"a": periodOf('s'), "other": periodOf('g')}, time.Now())
	l.Pass(nil)
	if got := l.Unchecked(); len(got) != 1 || !strings.HasSuffix(got[0], "assert: {connected: 1}}") {
		t.Errorf("unchecked = %q, want one line with a condition on both groups", got)
	}
}
