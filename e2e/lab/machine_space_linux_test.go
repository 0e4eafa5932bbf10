package lab

import (
	"encoding/json"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

func TestAStepThatFailsForLackOfSpaceInRunIsInconclusive(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		group   string
		code    int
		outcome string
	}{
		"records fill it": {"record-size: 500KiB, topic: t", 2, "inconclusive"},
		"another fault":   {"record-size: 2MiB, topic: t", 1, "failed"}, // above message.max.bytes, so nothing is stored
	} {
		file := harness.WriteFile(t, t.TempDir(), "s.yaml", `name: space
nodes: {b: {kind: broker}}
subnets: {dc: {cidr: 10.1.0.0/24}}
topics: {t: {}}
clients: {a: {count: 2, behaviour: produce, every: 100ms, `+c.group+`}}
steps: [{connect: a, until: {responses: ">= 30"}, assert: {errors: 0}}]
`)
		got := onMachine(t, "mount -t tmpfs -o size=8m none /run", "run", file, "--format", "json")
		var r harness.ScenarioRun
		if err := json.Unmarshal([]byte(got.Stdout), &r); err != nil {
			t.Fatalf("%s: run = %+v: %v", name, got, err)
		}
		if s := r.Scenarios[0]; got.Code != c.code || s.Outcome != c.outcome || len(s.Steps) != 1 {
			t.Errorf("%s: run = exit %d with %+v, want exit %d and a step that is %s", name, got.Code, s, c.code, c.outcome)
		}
	}
}
