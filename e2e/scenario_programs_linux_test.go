package e2e

import "testing"

func TestSubnetMetricsCountClientsAndProgramsWithoutEBPF(t *testing.T) {
	t.Setenv("BROKERLAB_KERNEL_OFF", "accounting")
	if code, r := runScenarios(t, "testdata/scenarios/subnets.yaml"); code != 0 {
		t.Errorf("run = exit %d, want 0: %+v", code, r)
	}
}
