package aclscript

import (
	"regexp"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

var arithmeticAssignment = regexp.MustCompile(`^(\+\+|--|([-+*/%&|^]|<<|>>)?=)$`)

// skipExpression is the rule for every expression that is not evaluated: the commands in it may run, and what it may assign
// becomes unknown.
func (s *shell) skipExpression(expr syntax.Node) {
	syntax.Walk(expr, func(node syntax.Node) bool {
		s.spend(0)
		switch n := node.(type) {
		case *syntax.CmdSubst:
			s.perhaps(func() { s.commandSubstitution(n) })
			return false
		case *syntax.ProcSubst:
			s.processSubstitution(n)
			return false
		case *syntax.BinaryArithm, *syntax.UnaryArithm:
			if target, ok := assignedBy(n).(*syntax.Word); ok {
				s.forgetNamed(written(target))
			}
		case *syntax.ParamExp:
			s.skipParameter(n)
		}
		return true
	})
}

// skipParameter is skipExpression for one ${...}, without the expressions in it.
func (s *shell) skipParameter(p *syntax.ParamExp) {
	operator := ""
	if p.Exp != nil {
		operator = strings.TrimPrefix(p.Exp.Op.String(), ":")
	}
	switch operator {
	case "-", "+":
	case "=":
		s.assignDefault(p, unknownWord("$"+p.Param.Value))
	case "?":
		s.mayFail()
	default:
		s.applyNounset(p.Param.Value, maybe)
	}
}

// assignedBy returns the operand that an arithmetic operator assigns, or nil.
func assignedBy(node syntax.Node) syntax.ArithmExpr {
	if n, ok := node.(*syntax.BinaryArithm); ok && arithmeticAssignment.MatchString(n.Op.String()) {
		return n.X
	}
	if n, ok := node.(*syntax.UnaryArithm); ok && arithmeticAssignment.MatchString(n.Op.String()) {
		return n.X
	}
	return nil
}

// forgetNamed forgets the variable that a text such as NAME or NAME[1] stands for, or all variables if that is not known.
func (s *shell) forgetNamed(target string) {
	name, _, _ := strings.Cut(target, "[")
	if syntax.ValidName(name) {
		s.forget(name)
	} else {
		s.forgetAll()
	}
}
