package aclscript

import (
	"regexp"
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// hasUnstableQuotes matches what bash decodes first and then parses again, if it stands in "${...}".
var hasUnstableQuotes = regexp.MustCompile(`\$'[^']*(\\'|")`)

// parameter expands $NAME and ${...}. The result of a form that is not followed is unknown.
func (s *shell) parameter(p *syntax.ParamExp, q quoting) []piece {
	if q != unquoted && p.Exp != nil && hasUnstableQuotes.MatchString(written(p)) {
		s.refuseConstruct(`a quote inside $'...' inside "${...}"`)
	}
	selector := p.Param.Value
	if index, ok := p.Index.(*syntax.Word); ok {
		selector = index.Lit()
	}
	switch {
	case p.Names != 0, p.Excl, p.Repl != nil:
	case selector == "@", selector == "*":
		return s.listParameter(p, selector, q)
	case p.Slice == nil:
		return s.scalarParameter(p, q)
	}
	s.skipExpression(p)
	if selector == "@" || p.Names != 0 {
		return expanded(q, unknownList(describe(p))...)
	}
	return expanded(q, unknownWord(describe(p)))
}

// describe names an expansion without its operands, which may have a password.
func describe(p *syntax.ParamExp) string { return "${" + p.Param.Value + "...}" }

// listParameter expands $@, ${NAME[@]}, their forms with *, their lengths, and ${@:2}.
func (s *shell) listParameter(p *syntax.ParamExp, selector string, q quoting) []piece {
	list := s.listOf(p)
	if p.Length {
		if p.Index != nil && !s.variable(p.Param.Value).isArray {
			s.applyNounset(p.Param.Value, maybe)
		}
		return expanded(q, lengthOf(list, describe(p)))
	}
	ifs, known := s.separators()
	joinsWithSpace := known && strings.HasPrefix(ifs, " ")
	switch {
	case selector == "*" && q == inDoubleQuotes && known:
		return expanded(q, joinWords(list, ifs[:min(len(ifs), 1)]))
	case joinsWithSpace && q != unquoted, ifs == defaultIFS:
		return expanded(q, list...)
	case selector == "@" && (q != unquoted || strings.Trim(ifs, defaultIFS) == ""):
		return expanded(q, list...)
	}
	return expanded(q, unknownList(describe(p))...) // with such an IFS, the result depends on where the list stands
}

func (s *shell) listOf(p *syntax.ParamExp) []word {
	name := p.Param.Value
	list := s.args
	if p.Index != nil {
		list = s.elements(name)
	}
	if p.Exp == nil && p.Slice == nil {
		return list
	}
	if p.Slice != nil && p.Slice.Length == nil && p.Index == nil {
		first, _ := s.arithmetic(p.Slice.Offset).number()
		if rest, known := dropFirst(list, max(first-1, 0)); known && first > 0 {
			return rest
		}
	}
	s.skipExpression(p)
	return unknownList(describe(p))
}

func lengthOf(list []word, shown string) word {
	if !hasKnownLength(list) {
		return unknownWord(shown)
	}
	return word{text: strconv.Itoa(len(list)), assumed: anyAssumed(list)}
}

// element returns the word at an index, and whether there is one.
func element(list []word, index int, shown string) (value word, isSet truth) {
	rest, known := dropFirst(list, index)
	switch {
	case known && len(rest) == 0:
		return word{}, no
	case !known || rest[0].spreads:
		return unknownWord(shown), maybe
	case isUnknown(rest[0].text):
		return word{text: rest[0].text, assumed: rest[0].assumed}, maybe
	}
	return rest[0], yes
}

// valueOf returns a variable, an element of an array, an argument or a special parameter.
func (s *shell) valueOf(p *syntax.ParamExp) (value word, isSet truth) {
	name := p.Param.Value
	position, err := strconv.Atoi(name)
	switch {
	case err == nil && position == 0:
		return scriptName(), yes
	case err == nil:
		return element(s.args, position-1, "$"+name)
	case name == "#":
		return lengthOf(s.args, "$#"), yes
	case name == "?":
		return s.status.code(), yes
	case p.Index == nil:
		return element(s.variable(name).values, 0, "$"+name)
	}
	v := s.variable(name)
	if v.opaque && v.isArray { // its index may be a text
		s.skipExpression(p.Index)
		return unknownWord(describe(p)), maybe
	}
	index, known := s.arithmetic(p.Index).number()
	if !known || index < 0 || index > 0 && !v.isArray {
		return unknownWord(describe(p)), maybe
	}
	return element(v.values, index, describe(p))
}

func (s *shell) scalarParameter(p *syntax.ParamExp, q quoting) []piece {
	value, isSet := s.valueOf(p)
	if p.Exp != nil && testsValue.MatchString(p.Exp.Op.String()) {
		return s.conditionalParameter(p, value, isSet, q)
	}
	if !s.isCertainlySet(p) {
		s.applyNounset(p.Param.Value, isSet)
	}
	if isSet == maybe && s.options["nounset"] == yes && isPlainVariable(p) {
		s.noteSet(p.Param.Value)
	}
	switch {
	case p.Length:
	case p.Exp == nil:
		return expanded(q, value)
	case strings.ContainsAny(p.Exp.Op.String(), "#%"):
		if trimmed, known := s.trim(value, p.Exp); known {
			return expanded(q, trimmed)
		}
	default:
		s.skipExpression(p)
	}
	return expanded(q, unknownWord(describe(p)))
}

func isPlainVariable(p *syntax.ParamExp) bool {
	return p.Index == nil && syntax.ValidName(p.Param.Value)
}

// isCertainlySet reports whether a variable or an argument is known to be set, whatever its value is.
func (s *shell) isCertainlySet(p *syntax.ParamExp) bool {
	if position, err := strconv.Atoi(p.Param.Value); err == nil {
		return position <= len(s.args) && hasKnownLength(s.args[:position])
	}
	return isPlainVariable(p) && s.variable(p.Param.Value).isSet
}

// applyNounset follows set -u, under which using a variable that may not be set is a check.
func (s *shell) applyNounset(name string, isSet truth) {
	nounset := s.options["nounset"]
	switch {
	case nounset == no, isSet == yes:
	case isSet == maybe:
		s.forkFailedCheck()
	case nounset == yes:
		s.failByMistake("$" + name + " is not set under set -u")
	default:
		s.forkFailure(s.process.end)
	}
}
