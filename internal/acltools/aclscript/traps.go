package aclscript

import "strings"

// trap is the action of a trap command. It is never certain to run, so it need not be removed when the script replaces it.
type trap struct {
	text string
	line int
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
		case "DEBUG", "RETURN":
			s.refuseConstruct("a trap for " + event)
		}
	}
}

// runTraps follows actions that may run after a command with the status cause.
func (s *shell) runTraps(traps []trap, cause status) {
	if s.inTrap {
		return
	}
	defer s.restore(s.surroundings)
	s.inTrap = true
	last := s.status
	line := s.line
	for _, action := range traps {
		s.line = action.line
		s.linesAbove = action.line - 1
		s.perhaps(func() {
			s.status = cause
			s.statements(s.parse(action.text).Stmts)
		})
	}
	s.status = last
	s.line = line
}
