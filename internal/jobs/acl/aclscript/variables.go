package aclscript

import (
	"regexp"
	"slices"
)

type scope map[string]variable

type variable struct {
	values     []word // none if it is not set
	isArray    bool
	isSet      bool // for certain, even if its value is not known
	exported   bool // for certain; any other variable may be exported, too
	readOnly   truth
	opaque     bool // it does not keep what is assigned to it, so its value is never known
	temporary  bool // it is set for one command, as in NAME=value command
	mayBeOuter bool // on some path it is not in this scope, so an assignment may reach an outer one
}

const defaultIFS = " \t\n"

// Bash's own variables.
var (
	readOnlyInBash = regexp.MustCompile(`^(UID|EUID|PPID|SHELLOPTS|BASHOPTS|BASH_VERSINFO)$`)
	computedByBash = regexp.MustCompile(`^(_|GROUPS|S?RANDOM|SECONDS|LINENO|BASHPID|BASH_[A-Z0_]+|EPOCH(SECONDS|REALTIME)|` +
		`FUNCNAME|PIPESTATUS|DIRSTACK|HISTCMD|OPTIND|COMP_WORDBREAKS)$`)
	setAtStart   = regexp.MustCompile(`^(BASH|PWD|OLDPWD|SHLVL|OPTERR|PS[124])$`)
	setIfMissing = regexp.MustCompile(`^(HOSTNAME|HOSTTYPE|MACHTYPE|OSTYPE|PATH|SHELL|TERM)$`)
)

func bashVariables() scope { return scope{"IFS": scalar(word{text: defaultIFS})} }

func bashOverrides(name string) bool {
	return name == "IFS" || readOnlyInBash.MatchString(name) || computedByBash.MatchString(name) || setAtStart.MatchString(name)
}

func scalar(value word) variable {
	value.spreads = false
	return variable{values: []word{value}}
}

// inherit takes a variable from the environment of a new shell.
func (p *state) inherit(name string, value word) {
	if bashOverrides(name) {
		return
	}
	v := scalar(value)
	v.exported = true
	p.scopes[0][name] = v
}

// depthOf returns the index of the innermost scope that has a variable, or else that of the global scope. Each lookup of a
// variable must go through it, so that a [Reader] knows which variables matter.
func (p *state) depthOf(name string) int {
	p.lookedUp[name] = true
	for depth, variables := range slices.Backward(p.scopes) {
		if _, ok := variables[name]; ok {
			return depth
		}
	}
	return 0
}

// variable returns a variable. One that the script has not set has an unknown value.
func (p *state) variable(name string) variable {
	v, ok := p.scopes[p.depthOf(name)][name]
	if !ok {
		v = scalar(unknownWord("$" + name))
		v.isSet = slices.Contains(p.required, name)
	}
	if readOnlyInBash.MatchString(name) {
		v.readOnly = yes
	}
	if computedByBash.MatchString(name) {
		v.opaque = true
	}
	return v
}

// elements returns a variable as a list. One whose value is not known may be unset, or an array.
func (p *state) elements(name string) []word {
	v := p.variable(name)
	if !v.isArray && slices.ContainsFunc(texts(v.values), isUnknown) {
		return unknownList("$" + name)
	}
	return v.values
}

// isUntouched reports whether nothing is known that may have set a variable.
func (p *state) isUntouched(name string) bool {
	_, inScope := p.scopes[p.depthOf(name)][name]
	setByBash := bashOverrides(name) || setIfMissing.MatchString(name)
	return !inScope && !setByBash && !p.anySet
}

// noteSet remembers that a check has found a variable to be set.
func (p *state) noteSet(name string) {
	variables := p.scopes[p.depthOf(name)]
	if v, ok := variables[name]; ok {
		v.isSet = true
		variables[name] = v
	} else if !slices.Contains(p.required, name) {
		p.required = append(slices.Clip(p.required), name)
	}
}

// store replaces a variable, with its attributes.
func (p *state) store(name string, v variable) {
	if v.opaque {
		v.values = unknownList("$" + name)
	}
	if v.mayBeOuter {
		p.forgetInAllScopes(name)
	}
	p.scopes[p.depthOf(name)][name] = v
}

// set assigns a value. In an array, that is the first element.
func (s *shell) set(name string, value word) {
	v := s.writable(name)
	if len(value.text) > maxValue {
		value = unknownWord("$" + name)
	}
	v.values = scalar(value).values
	v.isSet = true
	if v.isArray {
		v.values = unknownList("$" + name)
	}
	s.store(name, v)
}

func (s *shell) setArray(name string, values []word) {
	if computedByBash.MatchString(name) {
		s.refuse("$%s is one of bash's own variables, and cannot hold this list: give it another name", name)
	}
	s.spend(stepWork * len(values))
	v := s.writable(name)
	v.values = values
	v.isSet = false
	v.isArray = true
	s.store(name, v)
}

// writable returns a variable that is about to be assigned. If it is read-only, bash abandons the enclosing commands.
func (s *shell) writable(name string) variable {
	v := s.variable(name)
	if v.readOnly != no {
		s.refuse("$%s is read-only, so this assignment fails in bash: give the variable another name", name)
	}
	return v
}

// forget makes the values of variables unknown.
func (p *state) forget(names ...string) {
	for _, name := range names {
		v := p.variable(name)
		v.values = unknownList("$" + name)
		v.isSet = false
		p.store(name, v)
	}
}

func (p *state) forgetInAllScopes(name string) {
	for depth, variables := range p.scopes {
		if v, ok := variables[name]; ok || depth == 0 {
			v.values = unknownList("$" + name)
			v.isSet = false
			variables[name] = v
		}
	}
}

// forgetAll follows code that may set any variable. That code is assumed to leave IFS as it is.
func (s *shell) forgetAll() {
	s.anySet = true
	for _, variables := range s.scopes {
		for name := range variables {
			s.spend(0)
			if name != "IFS" && name != "BASH_SOURCE" {
				s.forgetInAllScopes(name)
			}
		}
	}
}

// obscure gives up on a variable: no later assignment makes it known.
func (p *state) obscure(name string) {
	p.forgetInAllScopes(name)
	for _, variables := range p.scopes {
		if v, ok := variables[name]; ok {
			v.opaque = true
			variables[name] = v
		}
	}
}

func (p *state) innermost() scope { return p.scopes[len(p.scopes)-1] }
func (s *shell) pushScope()       { s.scopes = append(s.scopes, scope{}) }
func (s *shell) popScope()        { s.scopes = s.scopes[:len(s.scopes)-1] }
