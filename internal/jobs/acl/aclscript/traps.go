package aclscript

import (
	"regexp"
	"strings"
)

// trap is the action of a trap command. It is never certain to run, so it need not be removed when the script replaces it.
type trap struct {
	text string
	line int
}

// runningTrap says why an action runs.
type runningTrap struct {
	cause  status // of the command before it
	atExit bool
}

func (s *shell) setTrap(args []string) {
	if len(args) > 0 && args[0] == "--" {
		args = args[1:]
	}
	if len(args) < 2 || strings.HasPrefix(args[0], "-") {
		return
	}
	action := trap{text: args[0], line: s.line}
	s.process.traps = append(s.process.traps, action)
	for _, event := range args[1:] {
		switch strings.ToUpper(event) {
		case "ERR":
			s.process.errorTraps = append(s.process.errorTraps, action)
		case "EXIT", "0":
			s.process.exitTraps = append(s.process.exitTraps, action)
		case "DEBUG":
			s.setDebugTrap(action)
		case "RETURN":
			s.refuseConstruct("a trap for " + event)
		}
	}
}

var (
	onlyAssignments = regexp.MustCompile(`^(\s*[A-Za-z_]\w*=(\$?\w*|"\$\w+"|\$\{\w+\}|"\$\{\w+\}")(;|\s|$))*$`)
	assignedName    = regexp.MustCompile(`(\w+)=`)
)

// setDebugTrap follows an action that runs before every command, if it only assigns, as last=$BASH_COMMAND does.
func (s *shell) setDebugTrap(action trap) {
	if !onlyAssignments.MatchString(action.text) {
		s.refuseConstruct("a trap for DEBUG that does more than assign")
		return
	}
	s.forkFailedCheck() // under set -u, now or later
	for _, match := range assignedName.FindAllStringSubmatch(action.text, -1) {
		name := match[1]
		s.writable(name)
		s.obscure(name)
		s.setByTrap = append(s.setByTrap, name)
	}
}

// refuseIfTrapHidesFailure makes sure that the running process still ends with an error after a failed check.
func (s *shell) refuseIfTrapHidesFailure() {
	atEnd := s.copyState()
	s.runTraps(s.process.exitTraps, runningTrap{cause: failure(), atExit: true})
	s.state = atEnd
	if line := s.process.failureHiddenAt; line > 0 {
		s.line = line
		s.refuse("a trap may exit with 0 here after a failed check has skipped ACL commands: " +
			"begin the trap with status=$?, and end it with exit $status")
	}
}

// runTraps follows actions that may run.
func (s *shell) runTraps(traps []trap, running runningTrap) {
	if s.trap != nil {
		return
	}
	defer s.restore(s.surroundings)
	s.trap = &running
	s.fatal = false
	last := s.status
	line := s.line
	for _, action := range traps {
		s.line = action.line
		s.linesAbove = action.line - 1
		s.perhaps(func() {
			s.status = running.cause
			s.statements(s.parse(action.text).Stmts)
		})
	}
	s.status = last
	s.line = line
}
