package topology

import (
	"errors"
	"regexp"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/step/condition"
)

// resolveExecAction resolves an "exec" action. If the program has a name, it is recorded for later steps.
func (r *stepResolver) resolveExecAction(path string, f *FileExec, step *Step) {
	step.Names = []string{f.In}
	step.Program = Program{Name: f.Name, Cmd: f.Cmd, Env: r.vars.environment(toStringMap(f.Env))}
	if f.In == "" {
		r.errorAt(path, "in is missing: the subnet or node to run the program in")
	} else {
		r.checkKnown(path+".in", "node or subnet", f.In, r.memberNames())
	}
	if len(f.Cmd) == 0 || strings.TrimSpace(f.Cmd[0]) == "" {
		r.errorAt(path, "cmd is missing: the program to run")
	}
	if len(f.Cmd) == 1 {
		step.Program.Cmd = []string{"sh", "-c", f.Cmd[0]}
	}
	if f.Background != "" {
		var err error
		if step.Program.Background, err = strconv.ParseBool(string(f.Background)); err != nil {
			r.errorAt(path+".background", "invalid background %.100q: want true or false", f.Background)
		}
	}
	if f.Name == "" && !r.isWritten(path+".name") {
		return
	}
	r.checkName(path+".name", f.Name)
	switch {
	case r.lab.NodeNamed(f.Name) != nil:
		r.errorAt(path+".name", "name %q is taken: it is a node", f.Name)
		return
	case r.programs[f.Name]:
		r.errorAt(path+".name", "program %s is already running: stop or await it first, or use another name", f.Name)
	}
	r.programs[f.Name] = step.Program.Background
}

// isProgram reports whether an "exec" action so far has started a program with this name.
func (r *stepResolver) isProgram(name string) bool {
	_, started := r.programs[name]
	return started
}

// resolveProgramAction resolves a "stop" or "await" of named programs. It moves the names from step.Names to
// step.Programs, checks that each program is running, and records the program as ended. Any other action on a program
// is reported as a problem.
func (r *stepResolver) resolveProgramAction(path string, step *Step) {
	step.Programs, step.Names = step.Names, nil
	if !step.Action.traits().ChecksExit {
		r.errorAt(path, "%s is for nodes: end a program with stop or await, and start it with exec", step.Action)
		return
	}
	for _, name := range step.Programs {
		switch {
		case r.lab.NodeNamed(name) != nil:
			r.errorAt(path, "%s is a node: %s nodes and programs in separate steps", name, step.Action)
		case len(r.programs) == 0:
			r.errorAt(path, "unknown program %.100q: no earlier exec step has a name, and it is not a node", name)
		case !r.checkKnown(path, "program", name, naturalKeys(r.programs)):
		case !r.programs[name]:
			r.errorAt(path, "program %s has ended in an earlier step: %s needs one that runs with background: true",
				name, step.Action)
		default:
			r.programs[name] = false
		}
	}
}

// resolveExit resolves a step's "status" and "output" keys, and checks that they suit its action. It returns nil if the
// step has neither key and does not stop or await programs. An "await" of nodes without either key is reported.
func (r *stepResolver) resolveExit(path string, f *FileStep, step *Step) *Exit {
	exit := &Exit{StatusAt: r.position(path + "." + string(step.Action))}
	exitKey := "" // "status" if the step has that key, else "output" if it has that one
	if f.Output != "" || r.isWritten(path+".output") {
		exitKey = "output"
		exit.OutputAt = r.position(path + ".output")
		exit.Output = r.compileLinePattern(path+".output", f.Output)
	}
	if f.Status != "" || r.isWritten(path+".status") {
		n, err := strconv.ParseUint(string(f.Status), 10, 8)
		if err != nil {
			r.errorAt(path+".status", "invalid status %.100q: want an exit status from 0 to 255", f.Status)
		}
		exitKey = "status"
		exit.StatusAt = r.position(path + ".status")
		exit.Status = int(n)
	}
	exit.MustRun = step.Action == ActionStop && len(step.Programs) > 0 && exitKey != "status"
	exit.AnyStatus = step.Action == ActionAwait && len(step.Names) > 0 && exitKey != "status"
	nonExecNodes := r.lab.nodeNames(func(n *Node) bool { return n.Kind != Exec && slices.Contains(step.Names, n.Name) })
	switch keyPath := path + "." + exitKey; {
	case exitKey == "" && exit.AnyStatus:
		r.errorAt(path+".await", "await would accept any end of a node, even a failed start: add status or output")
	case exitKey == "" && len(step.Programs) == 0:
		return nil
	case exitKey == "":
	case step.Program.Background:
		r.errorAt(
			keyPath,
			"%s is checked when the program ends: give the program a name, and move %[1]s to a step with stop or await",
			exitKey,
		)
	case !step.Action.traits().ChecksExit:
		r.errorAt(keyPath, "%s has no effect without stop, await or exec", exitKey)
	case step.Action == ActionStop && len(nonExecNodes) > 0:
		r.errorAt(keyPath, "%s is for programs and nodes of kind exec, and %s is not one", exitKey, nonExecNodes[0])
	}
	return exit
}

// compileLinePattern compiles a regular expression for single lines of output. It reports a pattern that is invalid,
// contains a line break, or matches every line.
func (r *resolver) compileLinePattern(path, pattern string) *regexp.Regexp {
	re, err := regexp.Compile(pattern)
	if invalid, ok := errors.AsType[*syntax.Error](err); ok {
		r.errorAt(
			path,
			"invalid output %.100q: %s; want a regular expression in RE2 syntax, with \\ before a literal ( [ * + or ?",
			pattern, invalid.Code,
		)
		return nil
	}
	var printable []byte
	for c := byte(' '); c <= '~'; c++ {
		printable = append(printable, c)
	}
	switch {
	case strings.Contains(pattern, "\n") || strings.Contains(strings.ReplaceAll(pattern, `\\`, ""), `\n`):
		r.errorAt(path, "output %.100q has a line break: it is matched against one line at a time", pattern)
	case re.MatchString("") && re.Match(printable):
		r.errorAt(path, "output %.100q matches every line: want text that the program prints, such as 'lost 0 records'",
			pattern)
	}
	return re
}

// The conditions on a program's output, written as NAME.prints and NAME.never-prints.
const (
	printsMetric      = "prints"
	neverPrintsMetric = "never-prints"
)

// resolveOutputCheck resolves NAME.prints or NAME.never-prints into a condition on the number of new lines of a
// program's output that match pattern: more than 0, or exactly 0. isOutputCheck is false for any other metric.
func (r *stepResolver) resolveOutputCheck(
	path, metric, pattern string, step *Step, isUntil bool,
) (checks []Check, isOutputCheck bool) {
	i := strings.LastIndexByte(metric, '.')
	program := metric[:max(i, 0)]
	kind := metric[i+1:]
	if kind != printsMetric && kind != neverPrintsMetric {
		return nil, false
	}
	runsInStep := r.programs[program] || slices.Contains(step.Programs, program) || step.Program.Name == program
	switch {
	case !r.isProgram(program):
		r.errorAt(path, "%s needs the name of a program that an exec step has started, as in app.%s", metric, kind)
	case !runsInStep:
		r.errorAt(path, "program %s has ended in an earlier step, and prints no more", program)
	case isUntil && kind == neverPrintsMetric:
		r.errorAt(path, "until cannot wait for a line that never comes: move %s to assert", metric)
	}
	scope := condition.Scope{Metrics: []condition.Metric{{Name: kind, Prefix: condition.ProgramPrefix, Counter: true}}}
	expectedLines := "> 0"
	if kind == neverPrintsMetric {
		expectedLines = "0"
	}
	c, _ := scope.ParsePair(kind, expectedLines) // cannot fail: both arguments are valid
	c.Prefix = program
	return []Check{{Condition: c, At: r.position(path), Line: r.compileLinePattern(path, pattern)}}, true
}
