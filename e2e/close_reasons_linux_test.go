package e2e

import (
	"maps"
	"strings"
	"testing"
)

func TestAFailedStepHasTheBrokersCloseReasonsOfThatStep(t *testing.T) {
	code, r := runScenarios(t, writeFile(t, t.TempDir(), "reasons.yaml", `name: test
brokers: 2
defaults: {broker: {config: {max.connections.per.ip.overrides: "10.1.0.9:0"}}}
subnets: {dc: {cidr: 10.1.0.0/24}}
clients:
  early: {count: 4, from: 10.1.0.9}
  late: {count: 6, from: 10.1.0.9}
steps:
  - {connect: early, until: {refused: 4}}
  - {for: 300ms}
  - {connect: late, until: {connected: 6}, timeout: 1s}
`))
	if code != 1 || len(r.Scenarios[0].Steps) != 3 {
		t.Fatalf("run = exit %d, want 1 in the last step: %+v", code, r)
	}
	s := r.Scenarios[0]
	want := map[string]int{"per_ip_limit": 6}
	if got := s.Steps[2].CloseReasons; !maps.Equal(got, want) || !strings.Contains(s.Message, "per_ip_limit") {
		t.Errorf("close reasons = %v, want %v, also in the message:\n%s", got, want, s.Message)
	}
}
