package connbench

import (
	"cmp"
	"slices"
	"testing"

	"github.com/brokerlab/brokerlab/scenarios/report"
)

// complete makes all steps of runs look as if they had reached their connections.
func complete(runs []Named) {
	for _, r := range runs {
		for i := range r.Result.Steps {
			s := &r.Result.Steps[i]
			s.Connections = s.Want
			s.Failed = 0
		}
	}
}

func TestHeadlinesComeFromTheLastStepThatCompleted(t *testing.T) {
	failed := savedRun(t) // in its step to 100
	completed := []Named{{"completed", savedRun(t)}}
	complete(completed)
	for want, runs := range map[string][]Named{"step to 10": {{"failed", failed}}, "step to 100": completed} {
		top := Page(runs).Sections[0].Headlines
		if len(top) < 2 || slices.ContainsFunc(top[1:], func(h report.Headline) bool { return h.Note != want }) {
			t.Errorf("headlines = %+v, want those of the %s", top, want)
		}
	}
	failed.Steps = failed.Steps[1:]
	if top := Page([]Named{{"failed", failed}}).Sections[0].Headlines; len(top) != 1 {
		t.Errorf("headlines = %+v, want only the connections without a completed step", top)
	}
}

func TestAChartOfMemoryIsInViewWhenThePageOpens(t *testing.T) {
	r := savedRun(t)
	r.Samples = []Sample{{Resident: 1 << 20}, {At: sampleEvery, Resident: 2 << 20}}
	for _, runs := range [][]Named{{{"one", r}}, {{"one", r}, {"two", r}}} {
		shown := func(s report.Section) bool {
			charts := append(slices.Clone(s.Timelines), *cmp.Or(s.Chart, &report.Timeline{}))
			return !s.Collapsed && slices.ContainsFunc(charts, func(c report.Timeline) bool { return c.Name == residentChart })
		}
		if !slices.ContainsFunc(Page(runs).Sections, shown) {
			t.Errorf("the page of %d runs has no open section with a chart of memory", len(runs))
		}
	}
}
