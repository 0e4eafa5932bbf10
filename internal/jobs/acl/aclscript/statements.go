package aclscript

import "mvdan.cc/sh/v3/syntax"

func (s *shell) statements(stmts []*syntax.Stmt) {
	fatal := s.fatal
	for i, stmt := range stmts {
		s.fatal = fatal && i == len(stmts)-1
		s.statement(stmt)
	}
}

func (s *shell) statement(stmt *syntax.Stmt) {
	if s.jumped {
		return
	}
	checkDepth()
	s.spend(0)
	s.reached[stmt] = true
	s.line = s.lineOf(stmt)
	if stmt.Background {
		s.background(stmt)
		return
	}
	defer s.restore(s.surroundings)
	s.tested = s.tested || stmt.Negated
	s.fatal = s.fatal && !stmt.Negated
	opened := s.redirect(stmt)
	setupAnswers := s.setupAnswers
	s.command(stmt.Cmd)
	s.line = s.lineOf(stmt)
	s.status = s.status.and(opened)
	if stmt.Negated {
		s.status.ok = s.status.ok.not()
	}
	if !s.tested && hasOwnStatus(stmt.Cmd) {
		if s.status.presumed && s.setupAnswers > setupAnswers { // the command passes on a failure that the script expects
			s.status = unknownStatus()
		}
		s.handleFailure()
	}
}

// hasOwnStatus reports whether set -e applies to a command itself, and not only to the commands in it.
func hasOwnStatus(cmd syntax.Command) bool {
	switch c := cmd.(type) {
	case *syntax.Block, *syntax.IfClause, *syntax.CaseClause, *syntax.ForClause, *syntax.WhileClause, *syntax.TimeClause:
		return false
	case *syntax.BinaryCmd:
		return isPipeline(c)
	}
	return true
}

func isPipeline(c *syntax.BinaryCmd) bool { return c.Op == syntax.Pipe || c.Op == syntax.PipeAll }

func (s *shell) command(cmd syntax.Command) {
	switch c := cmd.(type) {
	case nil: // only redirections
		s.noteFiles(nil)
		s.status = success()
	case *syntax.CallExpr:
		s.simpleCommand(c)
	case *syntax.DeclClause:
		s.declaration(c)
	case *syntax.FuncDecl:
		s.define(c)
	case *syntax.Block:
		s.statements(c.Stmts)
	case *syntax.Subshell:
		s.status = s.subshell(s.failureEndsScript(), c.Stmts...)
	case *syntax.BinaryCmd:
		if isPipeline(c) {
			s.pipeline(c)
		} else {
			s.andOr(c)
		}
	case *syntax.IfClause:
		s.ifClause(c)
	case *syntax.CaseClause:
		s.caseClause(c)
	case *syntax.ForClause:
		s.forLoop(c)
	case *syntax.WhileClause:
		s.whileLoop(c)
	case *syntax.TestClause:
		s.test(func() truth { return s.testClause(c) })
	case *syntax.ArithmCmd:
		s.test(func() truth { return s.arithmeticTest(c.X) })
	case *syntax.LetClause:
		for _, expr := range c.Exprs {
			s.setOutcome(s.arithmeticTest(expr))
		}
	case *syntax.TimeClause:
		if c.Stmt != nil {
			s.statement(c.Stmt)
		}
	default:
		s.refuseConstruct("this kind of command")
	}
}

func (s *shell) setOutcome(ok truth) { s.status = status{ok: ok} }

// andOr follows a && b, or a || b.
func (s *shell) andOr(c *syntax.BinaryCmd) {
	end := s.newJunction()
	s.leftOperand(c, end)
	s.statement(c.Y)
	s.arrive(end)
}

// leftOperand follows what stands before && or ||. In a && b && c, the path on which a fails goes straight to the end, so that c
// sees what b has assigned.
func (s *shell) leftOperand(c *syntax.BinaryCmd, end *junction) {
	checkDepth()
	defer s.restore(s.surroundings)
	s.tested = true
	isOr := c.Op == syntax.OrStmt
	if isOr {
		s.fatal = s.exitsWithError(c.Y)
	}
	stmt := c.X
	if chain, ok := stmt.Cmd.(*syntax.BinaryCmd); ok && chain.Op == c.Op {
		s.leftOperand(chain, end)
		stmt = chain.Y
	}
	s.statement(stmt)
	s.jumpOnTest(stmt, isOr, end)
}

// condition follows the commands after if, while or until.
func (s *shell) condition(stmts []*syntax.Stmt) {
	defer s.restore(s.surroundings)
	s.tested = true
	s.inCondition = true
	s.fatal = false
	s.statements(stmts)
}

func (s *shell) ifClause(c *syntax.IfClause) {
	end := s.newJunction()
	for ; c != nil && len(c.Cond) > 0; c = c.Else {
		otherwise := s.newJunction()
		s.condition(c.Cond)
		s.jumpOnTest(c.Cond[len(c.Cond)-1], false, otherwise)
		s.statements(c.Then)
		s.line = s.lineOf(c)
		s.jump(end)
		s.arrive(otherwise)
	}
	if c == nil {
		s.status = success()
	} else {
		s.statements(c.Then) // else
	}
	s.arrive(end)
}

func (s *shell) caseClause(c *syntax.CaseClause) {
	defer s.restore(s.surroundings)
	fatal := s.fatal
	subject := s.expandText(c.Word)
	end := s.newJunction()
	body := s.newJunction() // of the next item, which ;& reaches without a match
	for _, item := range c.Items {
		nextItem := s.newJunction()
		s.line = s.lineOf(c)
		for _, choice := range item.Patterns {
			s.branch(s.matches(subject, choice), body)
		}
		s.jump(nextItem)
		s.arrive(body)
		body = s.newJunction()
		s.fatal = fatal && item.Op == syntax.Break
		s.statements(item.Stmts)
		if len(item.Stmts) == 0 {
			s.status = success()
		}
		s.line = s.lineOf(c)
		switch item.Op {
		case syntax.Break:
			s.jump(end)
		case syntax.Fallthrough:
			s.jump(body)
		default:
			s.refuseConstruct(item.Op.String())
		}
		s.arrive(nextItem)
	}
	s.status = success()
	s.arrive(body)
	s.arrive(end)
}
