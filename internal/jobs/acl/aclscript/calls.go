package aclscript

import (
	"cmp"
	"regexp"
	"slices"

	"mvdan.cc/sh/v3/syntax"
)

func (s *shell) simpleCommand(c *syntax.CallExpr) {
	substitutions := s.substitutions
	words := s.expandArguments(c.Args)
	if len(words) == 0 {
		defer s.restore(s.surroundings)
		s.givesStatus = soleSubstitution(c)
		for _, node := range c.Assigns {
			s.assign(s.expandAssignment(node))
		}
		if s.substitutions == substitutions { // otherwise the last $(...) gives the status
			s.status = success()
		}
		return
	}
	if len(c.Assigns) > 0 {
		s.pushScope()
		defer s.popScope()
		s.assignForCommand(c.Assigns)
	}
	s.callAny(s.bodies(words[0].text), words)
}

// soleSubstitution returns the $(...) of a command that is NAME=$(...) or NAME="$(...)", or else nil.
func soleSubstitution(c *syntax.CallExpr) *syntax.CmdSubst {
	if len(c.Assigns) != 1 || c.Assigns[0].Value == nil || len(c.Assigns[0].Value.Parts) != 1 {
		return nil
	}
	part := c.Assigns[0].Value.Parts[0]
	if quoted, ok := part.(*syntax.DblQuoted); ok && len(quoted.Parts) == 1 {
		part = quoted.Parts[0]
	}
	sole, _ := part.(*syntax.CmdSubst)
	return sole
}

// callAny follows each meaning that the name of a command may have.
func (s *shell) callAny(bodies []*syntax.Stmt, words []word) {
	switch {
	case s.jumped: // an expansion has failed
	case len(bodies) > 1:
		end := s.newJunction()
		others := s.newJunction()
		s.fork(others)
		s.callAny(bodies[:1], words)
		s.jump(end)
		s.arrive(others)
		s.callAny(bodies[1:], words)
		s.arrive(end)
	case bodies[0] != nil:
		s.callFunction(bodies[0], words[1:])
	default:
		s.builtinOrProgram(words)
	}
}

// takenOver matches the functions that bash calls where the reader would not look for one.
var takenOver = regexp.MustCompile(`^(command_not_found_handle|declare|typeset|local|export|readonly|let)$`)

func (s *shell) define(c *syntax.FuncDecl) {
	name := c.Name.Value
	if takenOver.MatchString(name) {
		s.refuseConstruct("a function named " + name)
	}
	s.functions[name] = []*syntax.Stmt{c.Body}
	s.status = success()
}

// callFunction gives ACLs the line of the outermost call with arguments of its own, which main "$@" is not.
func (s *shell) callFunction(body *syntax.Stmt, args []word) {
	defer s.restore(s.surroundings)
	line := s.line
	outerArgs := s.args
	s.setArguments(args)
	if len(args) > 0 && !slices.Equal(s.args, outerArgs) {
		s.caller = cmp.Or(s.caller, line)
	}
	s.pushScope()
	s.loops = nil
	s.fatalCall = s.failureEndsScript()
	s.function = s.newJunction()
	s.statement(body)
	s.arrive(s.function)
	s.popScope()
	s.args = outerArgs
	s.line = line
}

func (s *shell) setArguments(args []word) {
	s.args = slices.Clone(args)
	for i := range s.args {
		s.args[i].line = 0
	}
}
