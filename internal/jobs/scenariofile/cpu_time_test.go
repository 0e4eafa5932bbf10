package scenariofile

import (
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/cause"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestALateNodeDoesNotExcuseTheExitStatusOfAnother(t *testing.T) {
	for earlierNode, want := range map[outcome.Outcome]outcome.Outcome{
		outcome.Passed: outcome.Inconclusive,
		outcome.Failed: outcome.Failed,
	} {
		r := &run{Scenario: &Scenario{}, ledger: &verdict.Ledger{}}
		result := &StepResult{Outcome: outcome.Failed, Checks: []verdict.CheckResult{{Outcome: earlierNode}}}
		r.step = &currentStep{StepResult: result}
		wait := verdict.CPUWait{Elapsed: time.Second, Lost: time.Second}
		step := &plan.Step{Step: &topology.Step{}}
		r.excuseLateness(step, verdict.Latef("still running"), wait, &machine.Shortage{}, cause.Findings{})
		if r.step.Outcome != want {
			t.Errorf("after a node that %s, the step is %s, want %s", earlierNode, r.step.Outcome, want)
		}
	}
}
