package suites

import (
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

func TestOnlyASkipForTheKernelMakesAPassInconclusive(t *testing.T) {
	passed, failed := report.Spec{Outcome: outcome.Passed}, report.Spec{Outcome: outcome.Failed}
	forTarget := report.Spec{Outcome: outcome.Skipped, Lacks: report.LackTarget}
	forKernel := report.Spec{Outcome: outcome.Skipped, Lacks: report.LackKernel}
	forRoot := report.Spec{Outcome: outcome.Skipped, Lacks: report.LackKernel, NeedsRoot: true}
	for name, c := range map[string]struct {
		specs               []report.Spec
		want                outcome.Outcome
		degraded, namesSudo bool
	}{
		"the target":    {[]report.Spec{passed, forTarget}, outcome.Passed, false, false},
		"the kernel":    {[]report.Spec{passed, forKernel}, outcome.Inconclusive, true, false},
		"root":          {[]report.Spec{passed, forRoot}, outcome.Inconclusive, true, true},
		"all need root": {[]report.Spec{forRoot}, outcome.Skipped, false, true},
		"a failure too": {[]report.Spec{failed, forRoot}, outcome.Failed, false, false},
	} {
		r := &report.Report{Specs: c.specs}
		r.Conclude()
		requireKernelFeatures(r)
		if r.Outcome != c.want || r.Degraded != c.degraded || strings.Contains(r.Reason, "sudo") != c.namesSudo {
			t.Errorf("%s: verdict = %+v, want %+v", name, r.Verdict, c)
		}
	}
}
