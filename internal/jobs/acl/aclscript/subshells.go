package aclscript

import (
	"regexp"
	"slices"

	"mvdan.cc/sh/v3/syntax"
)

// process holds the state of one shell or subshell that is being interpreted.
type process struct {
	// checksPass is set if a failed check in this shell would end the whole script with an error. The reader then
	// assumes that such checks pass.
	checksPass bool
	end        *junction
	failed     *junction // where paths with a failed check end; commands that they skip still count as run
	// the line at which the last path exited the shell, or 0 if a path reached the end of the script
	endedAt        int
	accidentalExit string // why the shell exits at endedAt, if the author may not have intended that

	traps           []trap
	errorTraps      []trap // the traps for ERR
	exitTraps       []trap // the traps for EXIT
	failureHiddenAt int    // the line at which a trap may turn a failure into exit status 0; 0 if there is none
}

// failures returns where a path goes that ends the process with an error.
func (p *process) failures() *junction {
	if p.checksPass {
		return p.failed
	}
	return p.end
}

// runProcess follows statements on a copy of the state, and returns their exit status.
func (s *shell) runProcess(p *process, stmts []*syntax.Stmt) status {
	defer s.restore(s.surroundings)
	outer := s.state
	line := s.line
	s.state = s.copyState()
	p.end = s.newJunction()
	p.failed = &junction{scopes: len(s.scopes)}
	s.process = p
	s.loops = nil
	s.fatal = true
	s.fatalCall = p.checksPass
	firstCommand := len(s.report.Commands)
	if s.function != nil {
		s.function = p.end // return leaves only the subshell
	}

	s.statements(stmts)
	if !s.jumped {
		p.endedAt = 0
	}
	s.arrive(p.end)
	s.arrive(p.failed)
	result := s.status
	if s.jumped || len(p.traps) > 0 { // only a signal ends it, or a trap may change its status
		result = unknownStatus()
	}
	s.jumped = false
	if p.checksPass && s.reliesOnCheck(firstCommand) {
		s.refuseIfTrapHidesFailure()
	}
	s.runTraps(p.traps, runningTrap{cause: unknownStatus()})

	s.state = outer
	s.line = line
	return result
}

func (s *shell) subshell(checksPass bool, stmts ...*syntax.Stmt) status {
	p := &process{checksPass: checksPass}
	if s.options["errtrace"] != no {
		p.errorTraps = slices.Clone(s.process.errorTraps)
	}
	return s.runProcess(p, stmts)
}

func (s *shell) pipeline(c *syntax.BinaryCmd) {
	defer s.restore(s.surroundings)
	pipefail := s.options["pipefail"]
	captured := s.captured

	s.captured = true
	left := s.subshell(s.failureEndsScript() && pipefail == yes, c.X)
	left = left.and(presumedSuccess()) // it fails if the right side stops reading

	s.captured = captured
	s.input = &stream{}
	right := s.subshell(s.failureEndsScript(), c.Y)

	switch pipefail {
	case yes:
		s.status = right.and(left)
	case maybe:
		s.status = right.merge(right.and(left))
	case no:
		s.status = right
	}
}

// background follows a command with &. The script may end before it does.
func (s *shell) background(stmt *syntax.Stmt) {
	foreground := *stmt
	foreground.Background = false
	s.detached(&foreground)
	s.status = success()
}

// detached follows a subshell that the script does not wait for.
func (s *shell) detached(stmts ...*syntax.Stmt) {
	hangsAt := s.hangsAt
	end := s.newJunction()
	end.reason = "which runs in the background, so that its order and its end are not known: run it in the foreground"
	s.fork(end)
	s.subshell(false, stmts...)
	s.arrive(end)
	s.hangsAt = hangsAt
}

// substitution stands for the output of a command in messages, because the command may have a password.
const substitution = "$(...)"

var findsTool = regexp.MustCompile(`^\$\((which|command -v) kafka-acls(\.sh)?\b[^-]*(kafka-acls[^-]*)*\)$`)

// commandSubstitution follows $(...), and returns its output.
func (s *shell) commandSubstitution(c *syntax.CmdSubst) word {
	if len(c.Stmts) == 0 { // a comment in backquotes
		return word{}
	}
	if c.TempFile || c.ReplyVar {
		s.refuseConstruct("${ command; }")
	}
	defer s.restore(s.surroundings)
	s.captured = true
	checksPass := c == s.givesStatus && s.failureEndsScript()
	errexit := s.options["errexit"]
	s.options["errexit"] = errexit.and(s.options["inherit_errexit"])
	s.status = s.subshell(checksPass, c.Stmts...)
	s.options["errexit"] = errexit
	s.substitutions++
	if findsTool.MatchString(written(c)) {
		return word{text: Unknown(substitution) + "/kafka-acls"}
	}
	return unknownWord(substitution)
}

// processSubstitution follows <(...) and >(...), which run in the background.
func (s *shell) processSubstitution(c *syntax.ProcSubst) {
	defer s.restore(s.surroundings)
	s.captured = true
	s.detached(c.Stmts...)
}
