package aclscript

import (
	"cmp"
	"regexp"

	"mvdan.cc/sh/v3/syntax"
)

// A check is assumed to pass only if its failure ends the whole script with an error. Then nobody takes the ACLs as applied.

// failureEndsScript reports whether the script ends with an error if the running command fails.
func (s *shell) failureEndsScript() bool {
	byErrexit := s.options["errexit"] == yes && !s.tested
	return s.process.checksPass && (byErrexit || s.fatal)
}

// exitsWithError reports whether a statement is "exit 1", or a block or a function that only prints before that.
func (s *shell) exitsWithError(stmt *syntax.Stmt) bool {
	if call, ok := stmt.Cmd.(*syntax.CallExpr); ok && len(call.Args) > 0 {
		if bodies := s.bodies(call.Args[0].Lit()); len(bodies) == 1 && bodies[0] != nil {
			stmt = bodies[0]
		}
	}
	stmts := []*syntax.Stmt{stmt}
	if block, ok := stmt.Cmd.(*syntax.Block); ok {
		stmts = block.Stmts
	}
	for i, inner := range stmts {
		if startsWith(inner, "echo") || startsWith(inner, "printf") {
			continue
		}
		if !startsWith(inner, "exit") {
			return false
		}
		text := written(inner)
		keepsStatus := i == 0 && (text == "exit" || text == "exit $?")
		return keepsStatus || exitWithError.MatchString(text)
	}
	return false
}

var exitWithError = regexp.MustCompile(`^exit [1-9]\d?$`)

// leaveAfterSetup follows a path that leaves a function or a shell because a setup command has failed. Unless the script
// then ends with an error, it expects that failure, and the commands up to the target are in doubt.
func (s *shell) leaveAfterSetup(target *junction, failureEndsScript bool) {
	if s.jumped || s.failedLine == 0 || !s.setupFailed {
		return
	}
	s.setupAnswers++
	if failureEndsScript && s.status.ok == no {
		s.checked = true
	} else {
		target.line = cmp.Or(target.line, s.failedLine)
	}
}

// reliesOnCheck reports whether a command, from the one with an index on, comes after a check.
func (s *shell) reliesOnCheck(first int) bool {
	return len(s.report.Commands) > max(first, s.report.BeforeChecks)
}

// refuseIfDefaultsFailCheck makes sure that two assumptions can hold together: that defaults apply, and that checks pass. It
// follows the script again, with defaults that decide conditions.
func (s *shell) refuseIfDefaultsFailCheck(text string, o Options) {
	assumesBoth := len(s.report.Assumed) > 0 && s.reliesOnCheck(0)
	if !assumesBoth || len(s.report.problems) > 0 {
		return
	}
	again := newShell(s.report.name, o, s.lookedUp)
	again.defaultsDecide = true
	again.runFile(text, o)
	if reached := len(again.report.Commands); reached < len(s.report.Commands) {
		s.line = s.report.Commands[reached].Line
		s.refuse("a check before this command fails if a variable has its default: %s", setIt)
	}
}
