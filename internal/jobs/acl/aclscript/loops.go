package aclscript

import (
	"cmp"
	"reflect"
	"slices"

	"mvdan.cc/sh/v3/syntax"
)

// loop has the targets of continue and break.
type loop struct{ next, end *junction }

func (s *shell) forLoop(c *syntax.ForClause) {
	end := s.newJunction()
	switch header := c.Loop.(type) {
	case *syntax.WordIter:
		s.wordLoop(c, header, end)
	case *syntax.CStyleLoop:
		s.arithmeticTest(header.Init)
		s.status = success()
		s.repeat(func() {
			s.branch(s.arithmeticTest(header.Cond).not(), end)
			s.loopBody(c.Do, end)
			s.arithmeticTest(header.Post)
		})
	}
	s.arrive(end)
}

func (s *shell) wordLoop(c *syntax.ForClause, header *syntax.WordIter, end *junction) {
	name := header.Name.Value
	items := s.args
	if header.InPos.IsValid() {
		items = s.expandList(header.Items...)
	}
	if c.Select || !hasKnownLength(items) {
		s.status = unknownStatus()
		s.repeat(func() {
			s.fork(end)
			s.forget(name, "REPLY")
			s.loopBody(c.Do, end)
		})
		return
	}
	if len(items) == 0 {
		s.status = success()
	}
	if computedByBash.MatchString(name) && name != "_" {
		s.refuse("$%s is one of bash's own variables, and cannot count a loop: give it another name", name)
	}
	for _, item := range items {
		s.set(name, item)
		s.loopBody(c.Do, end)
	}
}

func (s *shell) whileLoop(c *syntax.WhileClause) {
	end := s.newJunction()
	result := success() // a loop has the status of the last command in its body
	s.repeat(func() {
		body := s.newJunction()
		s.loopCondition(c.Cond)
		s.jumpIf(truthOf(!c.Until), body)
		s.status = result
		s.jump(end)
		s.arrive(body)
		s.loopBody(c.Do, end)
		result = s.status
	})
	s.arrive(end)
}

// loopCondition hides the enclosing loops, so that a break or continue in a condition is refused.
func (s *shell) loopCondition(stmts []*syntax.Stmt) {
	defer s.restore(s.surroundings)
	s.loops = nil
	s.condition(stmts)
}

func (s *shell) loopBody(body []*syntax.Stmt, end *junction) {
	defer s.restore(s.surroundings)
	s.fatal = false
	next := s.newJunction()
	s.loops = append(slices.Clip(s.loops), loop{next: next, end: end})
	s.statements(body)
	s.arrive(next)
}

// repeat follows the rounds of a loop one by one, for as long as each is certain to run. Paths leave it only by a jump.
func (s *shell) repeat(round func()) {
	line := s.line
	for range maxRounds {
		before := s.copyState()
		linesRead := s.linesRead
		round()
		s.line = line
		if s.jumped {
			return
		}
		endless := linesRead == s.linesRead && reflect.DeepEqual(before, s.state)
		s.rounds++
		if endless || s.doubt() > 0 || s.rounds > maxAllRounds {
			break
		}
	}
	arrivals := s.arrivals()
	s.repeatAnyNumber(round)
	if s.arrivals() == arrivals { // no path leaves the loop
		s.noteHang()
	}
}

// noteHang follows a path that waits forever.
func (s *shell) noteHang() {
	if s.failedLine == 0 {
		s.hangsAt = cmp.Or(s.hangsAt, s.line)
	}
}

// repeatAnyNumber follows an unknown number of rounds. What a round changes becomes unknown, until a round changes nothing more.
func (s *shell) repeatAnyNumber(round func()) {
	line := s.line
	inDoubt := s.newJunction()
	inDoubt.line = cmp.Or(s.doubt(), line)
	for !s.jumped {
		before := s.copyState()
		round()
		s.line = line
		s.state = mergeStates(s.state, before)
		s.jumped = reflect.DeepEqual(before, s.state)
	}
	s.arrive(inDoubt)
}
