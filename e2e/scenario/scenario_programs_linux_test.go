package scenario

import (
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

func TestSubnetMetricsCountClientsAndProgramsWithoutEBPF(t *testing.T) {
	t.Parallel()
	if code, r := harness.RunScenariosWith(t, withoutAccounting, "../testdata/scenarios/subnets.yaml"); code != 0 {
		t.Errorf("run = exit %d, want 0: %+v", code, r)
	}
}

// losingApp reports its first argument as lost records after SIGTERM, and exits with it.
const losingApp = `trap 'echo "lost $1 records"; exit $1' TERM
touch ready
while :; do sleep 0.05; done
`

// awaitReady is a step that waits until a program handles SIGTERM.
const awaitReady = "  - exec: {in: dc, cmd: 'until rm ready; do sleep 0.02; done'}\n"

func startApp(cmd string) string {
	return "  - exec: {name: app, in: dc, background: true, cmd: '" + cmd + "'}\n"
}

type programCase struct {
	node, steps string // node is the command of the exec node lb
	code        int
	printed     []string
}

func expectPrograms(t *testing.T, cases map[string]programCase) {
	t.Helper()
	harness.NeedRoot(t)
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			harness.RunThreeAtOnce(t)
			dir := t.TempDir()
			harness.WriteFile(t, dir, "app.sh", losingApp)
			text := "name: test\nsubnets: {dc: {cidr: 10.1.0.0/24}}\nsteps:\n" + c.steps
			if c.node != "" {
				text += "nodes: {lb: {kind: exec, cmd: '" + c.node + "'}}\n"
			}
			got := harness.Brokerlab(t, "run", "--wait", "no", harness.WriteFile(t, dir, "s.yaml", text))
			words := strings.Join(strings.Fields(got.Stdout), " ")
			for _, want := range c.printed {
				if got.Code != c.code || !strings.Contains(words, want) {
					t.Errorf("run = exit %d, want %d with %q:\n%s%s", got.Code, c.code, want, got.Stdout, got.Stderr)
				}
			}
		})
	}
}

func TestAProgramDecidesTheVerdict(t *testing.T) {
	t.Parallel()
	expectPrograms(t, map[string]programCase{
		"behind a shell and a pipe": {
			"", startApp("sh app.sh 12 | cat; true") + awaitReady + "  - {stop: app, output: lost 0}\n",
			1,
			[]string{"stop app.status: expected = 0, observed 12", "observed no such line", "| lost 12 records"},
		},
		"at the end": {"", startApp("exec sh app.sh 1") + awaitReady, 1, []string{"s.yaml:4:9: end app.status: expected = 0, observed 1", "| lost 1 records"}},
		"without a name": {
			"", strings.Replace(startApp("sh app.sh 1; true"), "name: app, ", "", 1) + awaitReady,
			1,
			[]string{"end status: expected = 0, observed 1", "| lost 1 records"},
		},
		"a node at the end": {"exec sh app.sh 1", awaitReady, 1, []string{"end lb.status: expected = 0, observed 1", "| lost 1 records"}},
		"expected status": {
			"", startApp("exit 4") + "  - {await: app, status: 4}\n  - {exec: {in: dc, cmd: 'echo hi; exit 2'}, status: 2, output: ^hi$}\n",
			0,
			[]string{"✓ await app.status = 4", "✓ exec status = 2", "✓ exec output"},
		},
	})
}

//nolint:paralleltest // on busy CPUs, the expected failure can be inconclusive
func TestEachWayThatAProgramEndsIsJudged(t *testing.T) {
	kit.Long(t, "it builds a lab for each case")
	const stop = "  - stop: app\n"
	expectPrograms(t, map[string]programCase{
		"name used again": {
			"", startApp("sleep 60; true") + stop + startApp("sh app.sh 3; true") + awaitReady + "  - {stop: app, status: 3, output: ^lost 3}\n",
			0,
			[]string{"ended by SIGTERM", "✓ stop app.status = 3"},
		},
		"helper left behind": {"", startApp(`trap "exit 0" TERM; sleep 60 & touch ready; wait`) + awaitReady + stop, 0, []string{"✓ stop app.status"}},
		"ignores SIGTERM": {
			"", startApp(`trap "" TERM; touch ready; sleep 60`) + awaitReady + "  - {stop: app, timeout: 300ms}\n",
			1,
			[]string{"observed still running (the program app of line 4, 300ms after SIGTERM; killed"},
		},
		"does not end":      {"", startApp("echo busy; sleep 60") + "  - {await: app, timeout: 300ms}\n", 1, []string{"still running", "| busy"}},
		"detached":          {"", startApp("sh app.sh 1 &") + awaitReady + stop, 2, []string{"whose exit status is lost", "| lost 1 records"}},
		"detached, awaited": {"", startApp("sleep 60 &") + "  - await: app\n", 2, []string{`ended before "sleep"`}},
		"another status":    {"", startApp("exit 5") + "  - for: 30s\n  - {await: app, status: 4}\n", 1, []string{"status 4, observed exit status 5"}},
		"success, not 4":    {"", startApp("true") + "  - {await: app, status: 4}\n", 1, []string{"expected = 4, observed 0"}},
		"not found":         {"", startApp("./missing") + "  - await: app\n", 2, []string{"could not run the program app"}},
		"foreground":        {"", "  - {exec: {in: dc, cmd: echo no}, output: yes}\n", 1, []string{"observed no such line", "| no"}},
		"another failure": {
			"", startApp("echo hello; touch ready; sleep 60") + awaitReady + "  - exec: {in: dc, cmd: 'false'}\n", 1, []string{"| hello"},
		},
		"node":                  {"sh app.sh 1; true", awaitReady + "  - {stop: lb, status: 0}\n", 1, []string{"lb.status: expected = 0, observed 1", "| lost 1 records"}},
		"node without a status": {"exec sh app.sh 1", awaitReady + "  - stop: lb\n", 1, []string{"lb.status: expected = 0, observed 1"}},
		"slow to end": {
			"", "  - exec: {in: dc, background: true, cmd: 'trap \"sleep 7; exit 0\" TERM; touch ready; while :; do sleep 0.05; done'}\n" + awaitReady,
			0,
			[]string{"✓ end status = 0 0"},
		},
		"node's earlier output": {
			"[ -e again ] || echo first; touch again; exec sh app.sh 0", awaitReady + "  - restart: lb\n" + awaitReady + "  - {stop: lb, output: first}\n",
			1,
			[]string{"✓ stop lb.status", "observed no such line"},
		},
	})
}
