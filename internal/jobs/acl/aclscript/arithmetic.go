package aclscript

import (
	"cmp"
	"regexp"
	"strconv"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

var identifier = regexp.MustCompile(`[A-Za-z_]\w*`)

// arithmeticTest evaluates ((...)). A part of for ((;;)) may be nil.
func (s *shell) arithmeticTest(expr syntax.ArithmExpr) truth {
	if expr == nil {
		return yes
	}
	return compare(s.arithmetic(expr), "-ne", word{text: "0"})
}

// arithmetic evaluates an expression in which every operand is a constant integer. Any other has an unknown result.
func (s *shell) arithmetic(expr syntax.ArithmExpr) word {
	if expr == nil || !isPlainArithmetic(expr) {
		return s.skipArithmetic(expr)
	}
	env := &integers{shell: s, assigned: map[string]string{}}
	result, err := expand.Arithm(&expand.Config{Env: env}, expr)
	if env.unknown {
		return s.skipArithmetic(expr)
	}
	if err != nil {
		s.refuseConstruct("arithmetic that fails")
	}
	for name, value := range env.assigned {
		s.set(name, word{text: value, assumed: s.assumedText})
	}
	return word{text: strconv.Itoa(result), assumed: s.assumedText}
}

func (s *shell) skipArithmetic(expr syntax.ArithmExpr) word {
	result := unknownWord("$((...))")
	if expr == nil {
		return result
	}
	s.applyNounset("", maybe)
	s.checkOperands(expr)
	s.skipExpression(expr)
	text := written(&syntax.ArithmCmd{X: expr})
	if _, isWord := expr.(*syntax.Word); isWord && assignsInText.MatchString(text) { // let "n += 1"
		s.forget(identifier.FindAllString(text, -1)...)
	}
	if mayDivideByZero.MatchString(text) || s.mayLackOperand(text) { // bash then abandons the enclosing commands
		s.forkFailure(s.process.end)
	}
	return result
}

// checkOperands refuses an operand that is known not to be a number. Bash takes it as an expression, which may fail or assign.
func (s *shell) checkOperands(expr syntax.ArithmExpr) {
	syntax.Walk(expr, func(node syntax.Node) bool {
		operand, isOperand := node.(*syntax.Word)
		if !isOperand {
			return true
		}
		if match := nameOrNumber.FindStringSubmatch(written(operand)); match != nil {
			value := s.resolveOperand(match[1])
			if !isUnknown(value) && !validInteger.MatchString(value) {
				s.refuseConstruct("arithmetic on a value that is not a number to bash, such as 08,")
			}
		}
		return false
	})
}

// forgetAssignedIn follows an operand of [[ a -eq b ]], which bash evaluates as arithmetic.
func (s *shell) forgetAssignedIn(operand word) {
	if expression := s.resolveOperand(operand.text); assignsInText.MatchString(expression) {
		s.applyNounset("", maybe)
		s.forget(identifier.FindAllString(expression, -1)...)
	}
}

// resolveOperand replaces the name of a variable by its value, which may be a name again.
func (s *shell) resolveOperand(text string) string {
	const longestChain = 8
	for i := 0; i < longestChain && syntax.ValidName(text); i++ {
		text = s.textOf(text)
	}
	return text
}

// mayLackOperand reports whether a $NAME that an operator needs may be empty. The output of a command is assumed to be a number.
func (s *shell) mayLackOperand(expression string) bool {
	for _, match := range neededVariable.FindAllStringSubmatch(expression, -1) {
		name := cmp.Or(match[1], match[2])
		value := joinWords(s.variable(name).values, "").text
		if value == "" || value == Unknown("$"+name) {
			return true
		}
	}
	return false
}

var (
	neededVariable  = regexp.MustCompile(`[-+*] \$\{?([A-Za-z_]\w*)|\$\{?([A-Za-z_]\w*)\}? [*/%]`)
	plainOperand    = regexp.MustCompile(`^(0|[1-9]\d*|\$?[A-Za-z_]\w*|\$\{[A-Za-z_]\w*\})$`)
	nameOrNumber    = regexp.MustCompile(`^"?\$?\{?(\w+)\}?"?$`)
	validInteger    = regexp.MustCompile(`^\s*([-+]?(0[0-7]*|[1-9]\d*|0[xX][[:xdigit:]]+))?\s*$`)
	shiftOperator   = regexp.MustCompile(`^(<<|>>)=?$`)
	mayDivideByZero = regexp.MustCompile(` [/%]=? [^1-9]`)
	assignsInText   = regexp.MustCompile(`=|\+\+|--`)
)

// isPlainArithmetic reports whether an expression has only numbers and variables.
func isPlainArithmetic(expr syntax.ArithmExpr) bool {
	hasDollar := false
	assigns := false
	for node := range syntax.Preorder(expr) {
		if operand, ok := node.(*syntax.Word); ok && !plainOperand.MatchString(written(operand)) {
			return false
		}
		if binary, ok := node.(*syntax.BinaryArithm); ok && shiftOperator.MatchString(binary.Op.String()) {
			return false // bash and Go differ on long shifts
		}
		_, isDollar := node.(*syntax.ParamExp)
		hasDollar = hasDollar || isDollar
		assigns = assigns || assignedBy(node) != nil
	}
	return !hasDollar || !assigns // bash expands $NAME before it assigns anything, and package expand does not
}

// integers gives the variables of a shell to package expand, and keeps what an expression assigns.
type integers struct {
	shell    *shell
	assigned map[string]string
	unknown  bool // the expression has used a variable that is not a constant integer
}

func (e *integers) Get(name string) expand.Variable {
	text, ok := e.assigned[name]
	if !ok && name != "IFS" {
		value, _ := element(e.shell.variable(name).values, 0, "")
		n, known := value.number()
		e.unknown = e.unknown || !known
		text = strconv.Itoa(n)
	}
	return expand.Variable{Set: true, Kind: expand.String, Str: text}
}

func (e *integers) Set(name string, v expand.Variable) error {
	e.assigned[name] = v.Str
	return nil
}

func (*integers) Each(func(string, expand.Variable) bool) {}
