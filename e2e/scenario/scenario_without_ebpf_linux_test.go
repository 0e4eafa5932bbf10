package scenario

import (
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

func TestWithoutEBPFAStepWaitsOnlyForWhatCanBeMeasured(t *testing.T) {
	t.Parallel()
	for until, want := range map[string]int{
		"kernel.served: 5":      2,
		"kernel.established: 5": 2,
		`kernel.established: ">= 5", kernel.overflows: 0, dc.kernel.established: 5`: 0,
	} {
		step := "  - {connect: apps, until: {connected: 5, " + until + "}, timeout: 1m, assert: {connected: 5}}\n"
		began := time.Now()
		code, r := harness.RunScenariosWith(t, withoutAccounting, harness.WriteFile(t, t.TempDir(), "a.yaml", harness.ScenarioHeadWith("apps")+step))
		if took := time.Since(began); code != want || took >= time.Minute {
			t.Errorf("until %s = exit %d after %v, want %d before the timeout: %+v", until, code, took, want, r)
		}
	}
}
