package suites

import (
	"fmt"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// requireKernelFeatures makes a run inconclusive that has passed without the specs that need a kernel feature. Unlike
// those that need a feature of the target, they would have run on another machine, or as root.
func requireKernelFeatures(r *report.Report) {
	var needRoot, needFeature int
	for i := range r.Specs {
		switch s := &r.Specs[i]; {
		case s.Outcome != outcome.Skipped || s.Lacks != report.LackKernel:
		case s.NeedsRoot:
			needRoot++
		default:
			needFeature++
		}
	}
	var reasons []string
	if needFeature > 0 {
		reasons = append(reasons,
			fmt.Sprintf("%d of %d specs were skipped: this kernel lacks a required feature", needFeature, r.Totals.Specs))
	}
	if needRoot > 0 {
		reasons = append(reasons, fmt.Sprintf("%d of %d specs need root: run with sudo", needRoot, r.Totals.Specs))
	}
	if len(reasons) == 0 {
		return
	}
	switch reason := strings.Join(reasons, "; "); r.Outcome {
	case outcome.Passed:
		r.SetVerdict(outcome.Verdict{Outcome: outcome.Inconclusive, Reason: reason, Degraded: true})
	case outcome.Skipped:
		r.Reason = "nothing was checked: " + reason
	default: // a spec that did not pass matters more
	}
}
