package aclscript

import (
	"regexp"
	"slices"

	"mvdan.cc/sh/v3/syntax"
)

// test sets the status to the result of a test.
func (s *shell) test(evaluate func() truth) {
	presumptions := s.presumptions
	s.setOutcome(evaluate())
	s.afterTest = true
	s.status.presumed = s.status.ok != maybe && s.presumptions > presumptions
}

// operands takes $? after kafka-acls as 0. The result of the running test is then only presumed.
func (s *shell) operands(words ...word) []word {
	words = slices.Clone(words)
	for i, w := range words {
		if w.text == failureCode().text {
			words[i].spreads = false
		}
		if w.text == presumedZero().text {
			words[i] = word{text: "0"}
			s.presumptions++
		}
	}
	return words
}

// bracketTest evaluates the arguments of [.
func bracketTest(args []word) truth {
	last := len(args) - 1
	if last < 0 || args[last].text != "]" {
		return maybe
	}
	return testBuiltin(args[:last])
}

// testBuiltin evaluates the arguments of test or [, without the closing bracket.
func testBuiltin(args []word) truth {
	if !hasKnownLength(args) {
		return maybe
	}
	const unary, binary = 2, 3
	switch {
	case len(args) == 0:
		return no
	case len(args) == 1:
		return args[0].isEmpty().not()
	case len(args) == binary && comparisons.MatchString(args[1].text):
		return compare(args[0], args[1].text, args[2])
	case args[0].text == "!" && len(args) <= binary+1:
		return testBuiltin(args[1:]).not()
	case len(args) == unary:
		return unaryTest(args[0].text, args[1])
	}
	return maybe
}

var comparisons = regexp.MustCompile(`^(==?|!=|-(eq|ne|lt|le|gt|ge))$`)

func unaryTest(operator string, operand word) truth {
	switch operator {
	case "-z":
		return operand.isEmpty()
	case "-n":
		return operand.isEmpty().not()
	}
	return maybe
}

func compare(a word, operator string, b word) truth {
	if a.text == failureCode().text && b.text == "0" {
		a = word{text: "1"} // every failure compares with 0 as this one does
	}
	switch operator {
	case "=", "==":
		return equal(a, b)
	case "!=":
		return equal(a, b).not()
	}
	x, xKnown := a.number()
	y, yKnown := b.number()
	results := map[string]bool{"-eq": x == y, "-ne": x != y, "-lt": x < y, "-le": x <= y, "-gt": x > y, "-ge": x >= y}
	result, isComparison := results[operator]
	if !xKnown || !yKnown || !isComparison {
		return maybe
	}
	return truthOf(result)
}

func equal(a, b word) truth {
	if a.isConstant() && b.isConstant() {
		return truthOf(a.text == b.text)
	}
	if a.text == scriptName().text && a.text == b.text { // $BASH_SOURCE and $0: the script is run, not sourced
		return yes
	}
	return maybe
}

// testClause evaluates [[ ]]. The parser does not give !, && and || the precedence that they have in bash, so the result is
// unknown if it may depend on that.
func (s *shell) testClause(c *syntax.TestClause) truth {
	for node := range syntax.Preorder(c) {
		if needsPrecedence(node) {
			s.skipExpression(c)
			return maybe
		}
	}
	return s.extendedTest(c.X)
}

// needsPrecedence reports whether a node has an operand that binds less tightly than itself, without parentheses.
func needsPrecedence(node syntax.Node) bool {
	switch n := node.(type) {
	case *syntax.UnaryTest:
		return hasOperator(n.X, syntax.AndTest) || hasOperator(n.X, syntax.OrTest)
	case *syntax.BinaryTest:
		return n.Op == syntax.AndTest && (hasOperator(n.X, syntax.OrTest) || hasOperator(n.Y, syntax.OrTest))
	}
	return false
}

func hasOperator(expr syntax.TestExpr, op syntax.BinTestOperator) bool {
	binary, ok := expr.(*syntax.BinaryTest)
	return ok && binary.Op == op
}

func (s *shell) extendedTest(expr syntax.TestExpr) truth {
	checkDepth()
	switch e := expr.(type) {
	case *syntax.Word:
		return s.expandText(e).isEmpty().not()
	case *syntax.ParenTest:
		return s.extendedTest(e.X)
	case *syntax.UnaryTest:
		if e.Op == syntax.TsNot {
			return s.extendedTest(e.X).not()
		}
		if operand, ok := e.X.(*syntax.Word); ok {
			return unaryTest(e.Op.String(), s.expandText(operand))
		}
	case *syntax.BinaryTest:
		return s.binaryTest(e)
	}
	s.skipExpression(expr)
	return maybe
}

func (s *shell) binaryTest(e *syntax.BinaryTest) truth {
	if e.Op == syntax.AndTest || e.Op == syntax.OrTest {
		return s.logicalTest(e)
	}
	left, leftIsWord := e.X.(*syntax.Word)
	right, rightIsWord := e.Y.(*syntax.Word)
	if !leftIsWord || !rightIsWord {
		s.skipExpression(e)
		return maybe
	}
	subject := s.operands(s.expandText(left))[0]
	switch e.Op {
	case syntax.TsMatch, syntax.TsMatchShort:
		return s.matches(subject, right)
	case syntax.TsNoMatch:
		return s.matches(subject, right).not()
	default:
		other := s.expandText(right)
		if comparisons.MatchString(e.Op.String()) {
			s.forgetAssignedIn(subject)
			s.forgetAssignedIn(other)
		}
		return compare(subject, e.Op.String(), other)
	}
}

// logicalTest evaluates && and || in [[ ]]. The right side is expanded only if it is needed.
func (s *shell) logicalTest(e *syntax.BinaryTest) truth {
	left := s.extendedTest(e.X)
	end := s.newJunction()
	defer s.arrive(end)
	if e.Op == syntax.AndTest {
		s.branch(left.not(), end)
		return left.and(s.extendedTest(e.Y))
	}
	s.branch(left, end)
	return left.or(s.extendedTest(e.Y))
}
