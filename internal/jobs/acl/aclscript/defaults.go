package aclscript

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// testsValue matches the operators that ask whether a variable has a value. With a colon, an empty value counts as none.
var testsValue = regexp.MustCompile(`^:?[-=+?]$`)

// listExpansion matches $@, ${NAME[@]} and their forms with *.
var listExpansion = regexp.MustCompile(`[$[{][@*]`)

// conditionalParameter expands ${NAME:-default}, ${NAME:=default}, ${NAME:+alternative} and ${NAME:?message}.
func (s *shell) conditionalParameter(p *syntax.ParamExp, value word, hasValue truth, q quoting) []piece {
	operator, needsText := strings.CutPrefix(p.Exp.Op.String(), ":")
	if needsText && hasValue == yes {
		hasValue = truthOf(value.text != "")
	}
	if operator == "?" {
		s.require(p.Param.Value, value, hasValue)
		if hasValue == maybe && isPlainVariable(p) {
			s.noteSet(p.Param.Value)
		}
		return expanded(q, value)
	}
	if operator != "+" && s.mayAssumeUnset(p) {
		s.noteAssumed(p.Param.Value)
		hasValue = no
		value.assumed = !s.defaultDecides(p)
	}
	usesOperand := hasValue.not()
	if operator == "+" {
		usesOperand = hasValue
	}
	if usesOperand == no {
		return expanded(q, value)
	}
	ifs, _ := s.separators()
	hasList := listExpansion.MatchString(written(p))
	splitsOddly := hasList && ifs != defaultIFS
	if usesOperand == maybe || splitsOddly || !isPlainOperand(p.Exp.Word, q) {
		s.skipExpression(p)
		shown := describe(p)
		if q == unquoted && ifs == defaultIFS {
			shown = cmp.Or(s.describeOptionalCredentials(p), shown)
		}
		return expanded(q, word{text: Unknown(shown), spreads: hasList})
	}
	pieces := s.operandPieces(p.Exp.Word, q, value.assumed)
	if operator == "=" {
		return expanded(q, s.assignDefault(p, joinPieces(pieces)))
	}
	return pieces
}

// mayAssumeUnset reports whether a default is for a variable or an argument that only the caller of the script could have set.
func (s *shell) mayAssumeUnset(p *syntax.ParamExp) bool {
	name := p.Param.Value
	if p.Exp.Word == nil || p.Index != nil {
		return false
	}
	if syntax.ValidName(name) {
		return s.isUntouched(name)
	}
	position, _ := strconv.Atoi(name)
	return position > 0 && !s.anySet && slices.Equal(s.args, scriptArguments())
}

// defaultDecides reports whether a default counts as a constant. An empty one never does: it lets a script ask for a variable.
func (s *shell) defaultDecides(p *syntax.ParamExp) bool {
	return s.defaultsDecide && strings.Trim(written(p.Exp.Word), `"'`) != ""
}

// scriptArguments stands for the arguments of the script if they are not given.
func scriptArguments() []word { return unknownList("$@") }

// changedArguments stands for arguments that the script has changed in an unknown way. No default applies to them.
func changedArguments() []word { return unknownList("${@}") }

// isPlainOperand reports whether an operand is free of what bash treats differently in "${NAME:-operand}" than elsewhere.
func isPlainOperand(operand *syntax.Word, q quoting) bool {
	return operand == nil || q == unquoted || !strings.ContainsAny(written(operand), `'\`)
}

func (s *shell) operandPieces(operand *syntax.Word, q quoting, assumed bool) []piece {
	pieces := expanded(q, word{})
	if operand != nil {
		pieces = append(pieces, s.pieces(operand.Parts, q)...)
	}
	for i, p := range pieces {
		pieces[i].splits = !p.quoted
		pieces[i].assumed = p.assumed || assumed
	}
	return pieces
}

func (s *shell) assignDefault(p *syntax.ParamExp, value word) word {
	if p.Index != nil || !syntax.ValidName(p.Param.Value) {
		s.refuseConstruct("assigning a default to an argument or an element")
	}
	s.set(p.Param.Value, value)
	return value
}

// require follows ${NAME:?message}.
func (s *shell) require(name string, value word, hasValue truth) {
	switch {
	case hasValue == maybe:
		s.mayFail()
	case hasValue == no && value.assumed:
		s.forkFailure(s.process.end)
	case hasValue == no:
		s.failByMistake("$" + name + " has no value")
	}
}
