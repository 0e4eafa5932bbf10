package scenario

import (
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

func TestAWideGroupLeavesTheAddressesOfOtherGroupsAlone(t *testing.T) {
	t.Parallel()
	file := harness.WriteFile(t, t.TempDir(), "s.yaml", `name: apart
subnets: {dc: {cidr: 10.1.0.0/24}}
nodes: {b: {kind: broker, config: {max.connections.per.ip: 3}}}
clients:
  pods: {count: 10, from: dc}
  nat: {count: 3, from: 10.1.0.7}
  vpn: {count: 3, addresses: [10.1.0.5*3]}
steps: [{connect: [pods, nat, vpn], until: {connected: 100%}, assert: {refused: 0}}]
`)
	if code, r := harness.RunScenarios(t, file); code != 0 {
		t.Errorf("run = exit %d, want 0: %+v", code, r)
	}
}
