package aclscript

import (
	"maps"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// state holds the shell's state on one execution path through the script. The slices in its variables, functions and
// arguments are never changed in place.
type state struct {
	scopes []scope // the global variables, and then those of each running function
	args   []word  // the positional parameters $1, $2 and so on
	// the possible bodies of each function; a nil body means that the function may be undefined
	functions map[string][]*syntax.Stmt
	options   map[string]truth // the options of the "set" and "shopt" builtins, by their long names
	status    status           // the status of the last command
	// a variable that is in no scope may still be set, so ${VAR:-default} cannot be taken to yield the default
	anySet   bool
	required []string // variables that are in no scope, but that the script has checked to be set

	jumped      bool // control has left this path, as by break, return or exit, so the following statements are skipped
	failedLine  int  // the line of a kafka-acls or setup command that has failed on this path, or 0
	setupFailed bool // the command at failedLine is a setup command, not kafka-acls

	lookedUp map[string]bool // the variables that were looked up; all paths and child shells share it
}

func newState(lookedUp map[string]bool) *state {
	return &state{
		scopes:    []scope{bashVariables()},
		functions: map[string][]*syntax.Stmt{},
		options:   map[string]truth{},
		status:    success(),
		lookedUp:  lookedUp,
	}
}

func (s *shell) copyState() *state {
	c := *s.state
	c.functions = maps.Clone(s.functions)
	c.options = maps.Clone(s.options)
	c.scopes = nil
	for _, variables := range s.scopes {
		s.spend(len(variables) + len(s.functions))
		c.scopes = append(c.scopes, maps.Clone(variables))
	}
	return &c
}

// mergeStates returns what is known if either path was taken. It may change a, and b may be nil.
func mergeStates(a, b *state) *state {
	if b == nil || b.jumped {
		return a
	}
	if a.jumped {
		return b
	}
	a.status = mergedStatus(a, b)
	a.failedLine = min(a.failedLine, b.failedLine)
	a.setupFailed = a.failedLine > 0 && (a.setupFailed || b.setupFailed)
	a.required = inBoth(a.required, b.required)
	a.anySet = a.anySet || b.anySet
	if !slices.Equal(a.args, b.args) {
		a.args = changedArguments()
	}
	for depth := range a.scopes {
		mergeScopes(a.scopes[depth], b.scopes[depth])
	}
	for _, name := range keysOfBoth(a.options, b.options) {
		a.options[name] = a.options[name].merge(b.options[name])
	}
	for _, name := range keysOfBoth(a.functions, b.functions) {
		a.functions[name] = mergeBodies(a.bodies(name), b.bodies(name))
	}
	return a
}

// mergedStatus presumes the status of the expected path, if only one of the two is expected.
func mergedStatus(a, b *state) status {
	if a.failedLine > 0 {
		a, b = b, a
	}
	onlyOneExpected := a.failedLine == 0 && b.failedLine > 0
	if onlyOneExpected && a.status.ok != maybe && a.status != b.status {
		return status{ok: a.status.ok, presumed: true, ofSetup: a.status.ofSetup || b.setupFailed}
	}
	return a.status.merge(b.status)
}

func mergeScopes(a, b scope) {
	for _, name := range keysOfBoth(a, b) {
		x, inA := a[name]
		y, inB := b[name]
		merged := variable{
			values:     x.values,
			isArray:    x.isArray || y.isArray,
			isSet:      x.isSet && y.isSet,
			exported:   x.exported && y.exported,
			readOnly:   x.readOnly.merge(y.readOnly),
			opaque:     x.opaque || y.opaque,
			temporary:  x.temporary || y.temporary,
			mayBeOuter: x.mayBeOuter || y.mayBeOuter || inA != inB,
		}
		if inA != inB || !slices.Equal(x.values, y.values) {
			merged.values = mergeValues(name, x, y)
		}
		a[name] = merged
	}
}

// mergeValues returns the value of a variable on which two paths differ. It is unknown, unless the script is looking for Kafka's
// tool in several places.
func mergeValues(name string, a, b variable) []word {
	if a.isArray || b.isArray {
		return unknownList("$" + name)
	}
	either := slices.Concat(a.values, b.values)
	either = slices.DeleteFunc(either, func(w word) bool { return w.text == "" })
	isOther := func(w word) bool { return !kafkaTool.MatchString(w.text) }
	if len(either) == 0 || slices.ContainsFunc(either, isOther) {
		return []word{unknownWord("$" + name)}
	}
	if len(either) == 1 || slices.ContainsFunc(texts(either), isToolOrEmpty) {
		return []word{{text: Unknown("$"+name) + toolOrEmpty()}}
	}
	return []word{toolIn(name)}
}

// toolIn is the value of a variable that has some path of Kafka's tool.
func toolIn(name string) word { return word{text: Unknown("$"+name) + "/kafka-acls"} }

// toolOrEmpty ends the value of a variable that names Kafka's tool on some paths, and is empty on others.
func toolOrEmpty() string { return Unknown(" (may be empty)") + "/kafka-acls" }

func isToolOrEmpty(text string) bool { return strings.HasSuffix(text, toolOrEmpty()) }

func inBoth(a, b []string) (both []string) {
	for _, name := range b {
		if slices.Contains(a, name) {
			both = append(both, name)
		}
	}
	return both
}

// bodies returns what a command name may stand for. A nil body is a builtin or a program.
func (p *state) bodies(name string) []*syntax.Stmt {
	if bodies, ok := p.functions[name]; ok {
		return bodies
	}
	return []*syntax.Stmt{nil}
}

func mergeBodies(a, b []*syntax.Stmt) []*syntax.Stmt {
	for _, body := range a {
		if !slices.Contains(b, body) {
			b = append(slices.Clip(b), body)
		}
	}
	return b
}

func keysOfBoth[V any](a, b map[string]V) []string {
	keys := slices.Collect(maps.Keys(a))
	for key := range b {
		if _, inA := a[key]; !inA {
			keys = append(keys, key)
		}
	}
	return keys
}
