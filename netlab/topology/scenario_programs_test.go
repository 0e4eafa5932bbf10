package topology

import (
	"slices"
	"testing"
)

const startApp = "steps:\n  - exec: {name: app, in: dc, cmd: x, background: true}\n"

func TestStopAndAwaitReferToNamedPrograms(t *testing.T) {
	steps := parse(t, scenarioLab+startApp+`  - {stop: app, timeout: 5s}
  - exec: {name: app, in: dc, cmd: x, background: true}
  - {await: app, status: 3, output: '^lost \d+'}
  - {stop: lb}
  - {start: lb}
  - {stop: lb, status: 0}
`).Scenario.Steps
	if s := steps[1]; s.Name != "stop app" || !slices.Equal(s.Programs, []string{"app"}) || len(s.Names) > 0 || s.Exit.Status != 0 {
		t.Errorf("stop = %+v", s)
	}
	if e := steps[3].Exit; e.Status != 3 || !e.Output.MatchString("lost 12") || e.OutputAt.Line != 9 {
		t.Errorf("await expects %+v", e)
	}
	if steps[4].Exit != nil || steps[6].Exit == nil {
		t.Errorf("stop of a node expects %+v, and with status %+v; want only the latter", steps[4].Exit, steps[6].Exit)
	}
}

func TestProgramProblemsAreReportedAtTheirPosition(t *testing.T) {
	for _, c := range [][2]string{
		{"{exec: {name: lb, in: dc, cmd: x}}", `7:13: name "lb" is taken: it is a node`},
		{"{exec: {name: app, in: dc, cmd: x}}", "program app is already running"},
		{"{exec: {name: 'a b', in: dc, cmd: x}}", "letters, digits and hyphens"},
		{"{exec: {in: dc, cmd: x, status: 1}}", "status is a key of the step"},
		{"{exec: {in: dc, cmd: x, background: true}, output: a}", "output is checked when the program ends"},
		{"{exec: {name: once, in: dc, cmd: x}}\n  - {await: once}", "program once has ended in an earlier step"},
		{"{stop: ap}", `unknown node or program "ap": did you mean "app"?`},
		{"{stop: [app, app]}", "program app has ended"},
		{"{stop: [app, lb]}", "separate steps"},
		{"{await: [app, lb]}", "lb is a node"},
		{"{await: []}", "await is empty"},
		{"{kill: app}", "kill is for nodes"},
		{"{stop: b1, status: 0}", "b1 is not one"},
		{"{restart: lb, status: 0}", "status has no effect"},
		{"{stop: app, status: 256}", `7:17: invalid status "256": want an exit status from 0 to 255`},
		{"{stop: app, status: }", "invalid status"},
		{"{stop: app, output: 'lost (0'}", `7:17: invalid output "lost (0": missing closing )`},
		{"{stop: app, output: ''}", "matches every line"},
		{"{stop: app, output: 'ok|'}", "matches every line"},
		{"{stop: app, output: 'a\\nb'}", "one line at a time"},
		{"{stop: app, output: [a, b]}", "want a single value"},
	} {
		expectProblem(t, scenarioLab+startApp+"  - "+c[0]+"\n", c[1])
	}
}
