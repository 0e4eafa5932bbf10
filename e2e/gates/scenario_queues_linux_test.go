package gates

import (
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

func TestClientsQueuedBehindAFullLimitHaveTheVerdictThatTheyHaveWithoutParallel(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		group string
		steps []string
		code  int
	}{
		"a count expects them": {"", []string{"{connect: a, until: {connected: 5}, timeout: 2m}"}, 0},
		"they wait":            {"", []string{"{connect: a, until: {connected: 25%, waiting: 15}, timeout: 2m}"}, 0},
		"they send requests":   {asksOften, []string{"{connect: a, until: {connected: 5}, timeout: 2m, assert: {errors: 0}}"}, 0},
		"nothing expects them": {asksOften, []string{"{connect: a, until: {responses: '> 9'}, timeout: 2m}"}, 2},
		"they should connect":  {"", []string{"{connect: a, until: {connected: 100%}, timeout: 5s}"}, 1},
		"a higher limit admits them": {"", []string{
			"{connect: a, until: {connected: 5}, timeout: 2m}", raisesLimit, "{until: {connected: 100%}, timeout: 2m}",
			"{disconnect: a}", aConnects,
		}, 0},
	} {
		for _, pace := range []string{", parallel: 2", ""} {
			t.Run(name+pace, func(t *testing.T) {
				t.Parallel()
				head := labWithConfig("max.connections: 5") + "clients: {a: {count: 20" + pace + ", " + c.group + "}}\n"
				if code, r := (stepList{head, c.steps}).run(t); code != c.code {
					t.Errorf("run = exit %d with %q, want %d", code, r.Scenarios[0].Message, c.code)
				}
			})
		}
	}
}

func TestAQueueIsNotHeldWhileOneOfItsBrokersHasRoom(t *testing.T) {
	t.Parallel()
	harness.ExpectUnchecked(t, harness.OneTopic+harness.PlainSubnet+`brokers: 2
nodes: {broker1: {config: {max.connections: 2}}}
clients: {a: {count: 20, parallel: 2, to: [broker1, broker2]}}
steps: [{connect: a, for: 4s, assert: {connected: "<= 9"}}]
`)
}
