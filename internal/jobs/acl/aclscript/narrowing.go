package aclscript

import (
	"regexp"

	"mvdan.cc/sh/v3/syntax"
)

// The tests whose result says something about an unknown variable.
const (
	testStart = `^(?:\[\[?|test) `
	testEnd   = `(?: \]\]?)?$`
)

var (
	zeroTest  = regexp.MustCompile(testStart + `"?\$\{?(\w+)\}?"? (-ne|-gt|!=|-eq|==?) "?0"?` + testEnd)
	emptyTest = regexp.MustCompile(testStart + `(-z|! -[fx]|-[nfx]) "\$\{?(\w+)(?::-)?\}?"` + testEnd)
)

// narrow applies the result of a test to its variable: a saved exit status is not 0, or the name of Kafka's tool is not empty.
func (p *state) narrow(test *syntax.Stmt, passed bool) {
	_, isClause := test.Cmd.(*syntax.TestClause)
	isTest := isClause || startsWith(test, "[") || startsWith(test, "test")
	if p.jumped || !isTest {
		return
	}
	text := written(test)
	if match := zeroTest.FindStringSubmatch(text); match != nil {
		name := match[1]
		notZero := passed == isOneOf(match[2], "-ne -gt !=")
		if notZero && p.textOf(name) == anyCode().text {
			p.replaceValue(name, failureCode())
		}
	}
	if match := emptyTest.FindStringSubmatch(text); match != nil {
		name := match[2]
		notEmpty := passed == isOneOf(match[1], "-n -f -x")
		if notEmpty && p.textOf(name) == Unknown("$"+name)+toolOrEmpty() {
			p.replaceValue(name, toolIn(name))
		}
	}
}

// jumpOnTest is [shell.jumpIf] after a statement that may be such a test. Both paths are narrowed.
func (s *shell) jumpOnTest(test *syntax.Stmt, passed bool, j *junction) {
	earlier := j.waiting
	j.waiting = nil
	s.jumpIf(truthOf(passed), j)
	s.narrow(test, !passed)
	if j.waiting == nil {
		j.waiting = earlier
		return
	}
	j.waiting.narrow(test, passed)
	j.waiting = mergeStates(j.waiting, earlier)
}

func (p *state) textOf(name string) string { return joinWords(p.variable(name).values, " ").text }

func (p *state) replaceValue(name string, value word) {
	v := p.variable(name)
	v.values = []word{value}
	p.scopes[p.depthOf(name)][name] = v
}
