package aclscript

import (
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// assignment is NAME=value, NAME=(values), one of these with +=, or a bare NAME in a declaration. Its values are expanded.
type assignment struct {
	name    string
	values  []word
	isArray bool
	appends bool
	bare    bool
}

func (s *shell) expandAssignment(node *syntax.Assign) assignment {
	a := assignment{name: node.Name.Value, appends: node.Append, bare: node.Naked}
	a.isArray = node.Array != nil || node.Index != nil
	hasIndex := func(e *syntax.ArrayElem) bool { return e.Index != nil }
	switch {
	case !a.isArray:
		a.values = []word{s.expandText(node.Value)}
	case node.Index != nil || slices.ContainsFunc(node.Array.Elems, hasIndex):
		s.skipExpression(node)
		a.values = unknownList("$" + a.name)
		a.appends = false
	default:
		for _, element := range node.Array.Elems {
			a.values = append(a.values, s.expandList(element.Value)...)
		}
	}
	return a
}

func (s *shell) assign(a assignment) {
	switch {
	case a.isArray && a.appends:
		s.setArray(a.name, slices.Concat(s.elements(a.name), a.values))
	case a.isArray:
		s.setArray(a.name, a.values)
	case a.appends:
		s.set(a.name, joinWords(slices.Concat(s.variable(a.name).values, a.values), ""))
	default:
		s.set(a.name, a.values[0])
	}
}

// assignForCommand follows the assignments before a command name. They go to the innermost scope, which ends with the command.
func (s *shell) assignForCommand(nodes []*syntax.Assign) {
	for _, node := range nodes {
		a := s.expandAssignment(node)
		old := s.writable(a.name)
		v := scalar(joinWords(a.values, ""))
		v.exported = true
		v.temporary = true
		v.opaque = old.opaque || a.isArray || a.appends
		s.innermost()[a.name] = v
		s.store(a.name, v)
	}
}

// declaration follows declare, typeset, local, export and readonly. They expand all their arguments before they assign any.
func (s *shell) declaration(c *syntax.DeclClause) {
	builtin := c.Variant.Value
	flags, assignments, understood := s.expandDeclaration(c)
	plainGlobal := flags == "-g" || flags == "" && s.function == nil
	plainExport := builtin == "export" && flags == ""
	onlyAssigns := plainExport || builtin != "readonly" && plainGlobal
	s.status = success()
	switch {
	case len(c.Assigns) > 0:
		s.refuseConstruct("an assignment before " + builtin)
	case builtin == "nameref", builtin != "export" && strings.Contains(flags, "n"):
		s.refuseConstruct("a name reference")
	case builtin == "local" && s.function == nil:
		s.status = failure()
		for _, a := range assignments {
			if a.isArray { // bash assigns an array before local fails
				s.assign(a)
			}
		}
	case strings.ContainsAny(flags, "fFp"):
		s.status = unknownStatus()
		if builtin == "export" || strings.Contains(flags, "x") {
			s.noteCall([]string{builtin, flags}, true) // another program may call the function
		}
	case !understood && !onlyAssigns:
		s.refuseConstruct(builtin + " with a name that is not written out")
	default:
		for _, a := range assignments {
			s.declare(builtin, flags, a)
		}
	}
	if !understood {
		s.forgetAll()
		s.status = unknownStatus()
	}
}

// expandDeclaration understands flags, and names that are written out.
func (s *shell) expandDeclaration(c *syntax.DeclClause) (flags string, assignments []assignment, understood bool) {
	understood = true
	var flagWords []string
	for _, arg := range c.Args {
		if arg.Name != nil {
			a := s.expandAssignment(arg)
			if arg.Value != nil && len(s.expandBraces(arg.Value)) > 1 { // unlike a plain assignment, a declaration expands braces
				a.values = unknownList("$" + a.name)
			}
			assignments = append(assignments, a)
			continue
		}
		text := s.expandText(arg.Value).text
		if isFlag(text) && len(assignments) == 0 {
			flagWords = append(flagWords, text)
		} else {
			understood = false
		}
	}
	return strings.Join(flagWords, ""), assignments, understood
}

func (s *shell) declare(builtin, flags string, a assignment) {
	old := s.variable(a.name)
	global := strings.Contains(flags, "g")
	local := s.function != nil && !global && builtin != "export" && builtin != "readonly"
	s.checkDeclarable(builtin, flags, a, local)
	if old.readOnly != no && s.changesExisting(a, local) {
		s.redeclareReadOnly(a, old.readOnly)
		return
	}
	if local {
		s.makeLocal(a.name)
	}
	if !a.bare {
		s.assign(a)
	}
	s.store(a.name, withAttributes(s.variable(a.name), builtin, flags))
	if global && s.depthOf(a.name) > 0 { // bash has assigned the global variable behind a local one
		s.obscure(a.name)
	}
}

// checkDeclarable refuses the declarations for which bash has special rules.
func (s *shell) checkDeclarable(builtin, flags string, a assignment, local bool) {
	plainLocal := local && flags == "" && !a.bare && !a.appends
	if s.variable(a.name).temporary && !plainLocal { // bash may then keep the variable after the call
		s.refuseConstruct("declaring a variable that is set in front of the function's name")
	}
	isUsualLocal := local && flags == "" && (a.name == "_" || a.name == "OPTIND")
	if computedByBash.MatchString(a.name) && builtin != "export" && !isUsualLocal {
		s.refuse("$%s is one of bash's own variables, and cannot be declared: give it another name", a.name)
	}
}

// changesExisting reports whether a declaration needs the existing variable to be writable. A local variable may hide a
// read-only one of a calling function, but not a global one.
func (s *shell) changesExisting(a assignment, local bool) bool {
	if !local {
		return !a.bare
	}
	depth := s.depthOf(a.name)
	ofCaller := depth > 0 && depth < len(s.scopes)-1
	return !ofCaller || s.variable(a.name).mayBeOuter
}

func withAttributes(v variable, builtin, flags string) variable {
	v.exported = v.exported || builtin == "export" || strings.Contains(flags, "x")
	if !v.isArray && strings.ContainsAny(flags, "aA") {
		v.isArray = true
		v.values = slices.Clone(v.values)
		for i, value := range v.values {
			v.values[i].spreads = isUnknown(value.text) // it may have been unset
		}
	}
	v.opaque = v.opaque || strings.Trim(flags, "-agrx") != "" // such as -i and -l, which change what is assigned
	if builtin == "readonly" || strings.Contains(flags, "r") {
		v.readOnly = yes
	}
	return v
}

// makeLocal adds a variable without a value to the running function, unless the function has it.
func (s *shell) makeLocal(name string) {
	v := s.innermost()[name]
	v.temporary = s.variable(name).temporary
	v.opaque = v.opaque || slices.Contains(s.setByTrap, name)
	if v.mayBeOuter {
		v.values = unknownList("$" + name)
		v.mayBeOuter = false
		v.isSet = false
	}
	s.innermost()[name] = v
}

// redeclareReadOnly follows a declaration that fails if the variable is read-only.
func (s *shell) redeclareReadOnly(a assignment, readOnly truth) {
	mayEndShell := s.tested && s.options["errexit"] != no // set -e applies to this error even in a condition
	if a.isArray || mayEndShell {
		s.writable(a.name)
	}
	s.forget(a.name)
	s.setOutcome(s.status.ok.and(readOnly.not()))
}
