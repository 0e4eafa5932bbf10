package aclscript

import (
	"cmp"
	"maps"
	"regexp"
	"slices"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

// A doubt lasts to the end of one of these.
const (
	inConstruct = iota
	inLoop
	inFunction
	inShell
)

// scope is what a subshell copies.
type scope struct {
	vars     map[string]expand.Variable // "@" has the arguments
	funcs    map[string]*syntax.Stmt
	restore  []func()         // undoes the local variables of the running function
	doubts   [inShell + 1]int // the lines of the constructs and jumps that may keep the running command from being reached
	inherits bool             // code that was not read may have set any variable
	prefix   []string         // the commands that started the running shell
	captured bool             // standard output goes to a command or a file
	line     int
}

// shell follows one script.
type shell struct {
	Script
	scope

	name               string
	linesAbove, caller int
	checks             int // how many commands ran that are not assumed to succeed
	mayEnd             int // the first line at which the script may end early
	work               int

	redirections []string
	input        string
	globbed      bool // during an expansion

	reached  map[*syntax.Stmt]bool
	said     map[string]bool
	problems []error
}

var identifier = regexp.MustCompile(`[A-Za-z_]\w*`)

// doubt is the line that decides whether the running command is reached, or 0 if it certainly is.
func (s *shell) doubt() int { return cmp.Or(s.doubts[:]...) }

// doubtful runs what may run any number of times: its ACL commands are refused, and what it assigns becomes unknown.
func (s *shell) doubtful(f func()) {
	outer, line := s.doubts[inConstruct], s.line
	s.doubts[inConstruct] = cmp.Or(outer, line)
	f()
	if outer == 0 {
		f() // a later round sees the assignments of the first
	}
	s.doubts[inConstruct], s.line = outer, line
}

// skip is the rule for every construct that is not followed.
func (s *shell) skip(node syntax.Node) {
	s.checks, s.mayEnd = s.checks+1, cmp.Or(s.mayEnd, s.line)
	s.doubtful(func() { syntax.Walk(node, s.visit) })
}

func (s *shell) visit(node syntax.Node) bool {
	s.spend(0)
	switch n := node.(type) {
	case *syntax.Stmt:
		s.stmt(n)
		return false
	case *syntax.WordIter:
		s.forget(n.Name.Value)
	case *syntax.BinaryArithm:
		s.forget(lit(n.X))
	case *syntax.UnaryArithm:
		s.forget(lit(n.X))
	case *syntax.LetClause:
		s.forget(identifier.FindAllString(written(n), -1)...)
	case *syntax.ParamExp:
		if n.Param != nil && n.Exp != nil && assigns(n.Exp.Op) {
			s.forget(n.Param.Value)
		}
	}
	return true
}

func (s *shell) subshell(captured bool, stmts ...*syntax.Stmt) {
	defer func(outer scope) { s.scope = outer }(s.scope)
	s.spend(len(s.vars) + len(s.funcs))
	s.vars, s.funcs, s.captured = maps.Clone(s.vars), maps.Clone(s.funcs), s.captured || captured
	s.list(stmts)
}

func (s *shell) list(stmts []*syntax.Stmt) {
	for _, st := range stmts {
		s.stmt(st)
	}
}

func (s *shell) stmt(st *syntax.Stmt) {
	checkDepth()
	s.spend(0)
	s.reached[st], s.line = true, s.linesAbove+int(st.Pos().Line())
	defer func(outer bool) { s.captured = outer }(s.captured)
	s.redirections = nil
	s.input = ""
	for _, r := range st.Redirs {
		target := s.literal(r.Word)
		document := s.literal(r.Hdoc)
		switch r.Op {
		case syntax.Hdoc, syntax.DashHdoc:
			s.input = document
		case syntax.WordHdoc:
			s.input = target + "\n"
		case syntax.DplIn, syntax.DplOut:
		default:
			s.redirections = append(s.redirections, r.Op.String(), target)
		}
		if changes.MatchString(target + document) {
			s.refuse("the commands in a here-document are not read: move them into a script of their own")
		}
		s.captured = s.captured || r.Op != syntax.DplOut
	}
	if st.Negated {
		s.checks++
	}
	if st.Background {
		s.skip(&syntax.Stmt{Cmd: st.Cmd, Position: st.Position})
	} else if st.Cmd != nil {
		s.command(st.Cmd)
	}
}

func (s *shell) command(cmd syntax.Command) {
	switch c := cmd.(type) {
	case *syntax.CallExpr:
		s.call(c)
	case *syntax.DeclClause:
		s.declare(c)
	case *syntax.FuncDecl:
		s.define(c)
	case *syntax.Block:
		s.list(c.Stmts)
	case *syntax.Subshell:
		s.subshell(false, c.Stmts...)
	case *syntax.BinaryCmd:
		s.binary(c)
	case *syntax.IfClause:
		s.list(c.Cond)
		s.skip(&syntax.IfClause{Then: c.Then, Else: c.Else})
	case *syntax.ForClause, *syntax.WhileClause:
		outer := s.doubts[inLoop]
		s.loop(c)
		s.doubts[inLoop] = outer
	default:
		s.skip(c)
	}
}

func (s *shell) binary(c *syntax.BinaryCmd) {
	if c.Op != syntax.AndStmt && c.Op != syntax.OrStmt {
		s.subshell(true, c.X)
		s.subshell(false, c.Y)
		return
	}
	checks := s.checks
	s.stmt(c.X)
	if call, ok := c.Y.Cmd.(*syntax.CallExpr); ok && len(call.Args) > 0 && c.Op == syntax.AndStmt && s.checks == checks {
		s.stmt(c.Y)
	} else {
		s.skip(c.Y)
	}
}

// loop follows a for loop over known words.
func (s *shell) loop(cmd syntax.Command) {
	c, ok := cmd.(*syntax.ForClause)
	if !ok || c.Select || !is[*syntax.WordIter](c.Loop) {
		s.skip(cmd)
		return
	}
	iter, _ := c.Loop.(*syntax.WordIter)
	items := s.fields(iter.Items...)
	if !iter.InPos.IsValid() {
		items = s.Get("@").List
	}
	if slices.ContainsFunc(items, isUnknown) {
		s.skip(c)
		return
	}
	for _, item := range items {
		s.set(iter.Name.Value, scalar(item))
		s.list(c.Do)
	}
}
