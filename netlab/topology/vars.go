package topology

import (
	"bytes"
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// Variables are replaced inside single values after the YAML is parsed, and never in a shell script. A variable's value
// therefore cannot inject YAML or shell syntax.

const (
	varsKey = "vars"
	maxVars = 200
)

var (
	variableNamePattern = regexp.MustCompile(`^[A-Za-z_]\w{0,63}$`)
	// $NAME or ${NAME}; a second $ in front escapes it
	referencePattern = regexp.MustCompile(`\$?\$(?:[A-Za-z_]\w*|\{[A-Za-z_]\w*\})`)
	scriptOption     = regexp.MustCompile(`^-[A-Za-z]*c[A-Za-z]*$`)
	// valueOption matches a shell option that takes a value, as in -o pipefail.
	valueOption = regexp.MustCompile(`^([-+][A-Za-z]*[oO][A-Za-z]*|--rcfile|--init-file)$`)
)

// Variable is an entry of a file's vars.
type Variable struct {
	Value    string
	Used     bool // a value or a command in the file refers to it
	Exported bool // the file has a program, which may read it from its environment
}

// variables holds the state of a file's variables while the file is parsed.
type variables struct {
	declared      map[string]Variable
	usedAt        map[string][]string // by path of a value: the names of the variables that were replaced in it
	warnings      []string
	insertedBytes int // the total size of all replacements
}

func referredName(ref string) string { return strings.Trim(ref, "${}") }

func (v *variables) isDeclared(ref string) bool {
	_, declared := v.declared[referredName(ref)]
	return declared
}

// occursIn reports whether text refers to a declared variable.
func (v *variables) occursIn(text string) bool {
	return slices.ContainsFunc(referencePattern.FindAllString(text, -1), v.isDeclared)
}

// use returns the value of a reference, and records that its variable is used.
func (v *variables) use(ref string) string {
	variable, declared := v.declared[referredName(ref)]
	if declared {
		variable.Used = true
		v.declared[referredName(ref)] = variable
	}
	return variable.Value
}

// hint returns a suffix for the error about text that is not a number, if the text has a variable reference. Otherwise
// it returns "".
func (v *variables) hint(text string) string {
	switch ref := referencePattern.FindString(text); {
	case ref == "":
		return ""
	case v.isDeclared(ref):
		return ": it comes from the variable " + referredName(ref)
	case v.nearestName(ref) != "":
		return fmt.Sprintf(": did you mean $%s?", v.nearestName(ref))
	default:
		return fmt.Sprintf(": declare the variable, as in vars: {%s: 10}", referredName(ref))
	}
}

// nearestName returns the declared name of which ref may be a misspelling, or "".
func (v *variables) nearestName(ref string) string {
	const maxEdits = 2
	name := referredName(ref)
	if !variableNamePattern.MatchString(name) {
		return ""
	}
	return textfmt.NearestFold(name, naturalKeys(v.declared), min(maxEdits, len(name)/2))
}

// environment returns a program's environment: the file's variables, overridden by the program's own env. It marks the
// variables as exported.
func (v *variables) environment(own map[string]string) map[string]string {
	if len(v.declared) == 0 {
		return own
	}
	env := map[string]string{}
	for name, variable := range v.declared {
		env[name] = variable.Value
		variable.Exported = true
		v.declared[name] = variable
	}
	maps.Copy(env, own)
	return env
}

// topLevelEntries returns the entries of the mapping root, without reporting any problems.
func topLevelEntries(root ast.Node) []mappingEntry {
	silent := decoder{reporter: &reporter{positions: map[string]textPosition{}}}
	entries, _ := silent.mappingEntries("", root)
	return entries
}

// declareVars decodes the key vars before all other keys, so that it can be anywhere in the file. overrides replaces
// the default values.
func (d *decoder) declareVars(root ast.Node, overrides map[string]string) {
	var defaults map[string]Text
	for _, e := range topLevelEntries(root) {
		if e.key == varsKey {
			d.decodeValue(e.path, e.value, reflect.ValueOf(&defaults).Elem(), 1)
		}
	}
	if len(defaults) > maxVars {
		d.errorAt(varsKey, "has %d variables: at most %d are allowed", len(defaults), maxVars)
		return
	}
	if len(defaults) == 0 {
		return
	}
	d.vars.declared = map[string]Variable{}
	d.vars.usedAt = map[string][]string{}
	for name, defaultValue := range defaults {
		value, overridden := overrides[name]
		if !overridden {
			value = string(defaultValue)
		}
		d.vars.declared[name] = Variable{Value: value}
	}
	for _, name := range naturalKeys(defaults) {
		switch path := varsKey + "." + name; {
		case !variableNamePattern.MatchString(name):
			d.errorAt(path, "invalid variable name %.100q: want up to 64 letters, digits and _, and no digit first",
				name)
		case strings.HasPrefix(name, "BROKERLAB_"):
			d.errorAt(path, "variable name %s is reserved, as are all that begin with BROKERLAB_", name)
		case d.vars.occursIn(string(defaults[name])):
			d.errorAt(path, "the default of %s cannot use a variable: write the value out", name)
		}
	}
}

// substitute replaces the declared variables in one value.
func (d *decoder) substitute(path, text string) string {
	if len(d.vars.declared) == 0 {
		return text
	}
	return referencePattern.ReplaceAllStringFunc(text, func(ref string) string {
		if !d.vars.isDeclared(ref) {
			d.warnOfMisspelling(path, ref)
			return ref
		}
		if strings.HasPrefix(ref, "$$") {
			return ref[1:]
		}
		value := d.vars.use(ref)
		d.vars.usedAt[path] = append(d.vars.usedAt[path], referredName(ref))
		d.vars.insertedBytes += len(value)
		if d.vars.insertedBytes > maxFileBytes {
			d.errorAt(path, "variables add more than %d bytes to the file", maxFileBytes)
			return ""
		}
		return value
	})
}

// warnOfMisspelling adds a warning if an undeclared reference is close to a declared name. Other references are not
// mentioned, because they may be part of a password.
func (d *decoder) warnOfMisspelling(path, ref string) {
	if len(d.vars.warnings) >= maxProblems {
		return
	}
	if suggestion := d.vars.nearestName(ref); suggestion != "" {
		pos := d.positions[path]
		text := fmt.Sprintf("%s is not declared in vars, and is not replaced: did you mean $%s?", ref, suggestion)
		d.vars.warnings = append(d.vars.warnings, Problem{d.file, pos.line, pos.column, text}.String())
	}
}

// decodeCommand decodes the key cmd. Variables are not replaced in a shell script, which reads them from its
// environment. Elsewhere a variable must be a whole argument, because a longer argument may be code.
func (d *decoder) decodeCommand(e mappingEntry, dest reflect.Value, depth int) {
	d.literal = true
	d.decodeValue(e.path, e.value, dest, depth)
	d.literal = false
	args, _ := reflect.TypeAssert[Strings](dest)
	for i, arg := range args {
		path := fmt.Sprintf("%s[%d]", e.path, i)
		switch {
		case !d.vars.occursIn(arg):
			d.substitute(e.path, arg) // called only to warn of misspellings
		case len(args) == 1 || expectsScript(args[:i]):
			for _, ref := range referencePattern.FindAllString(arg, -1) {
				d.vars.use(ref)
			}
		case referencePattern.FindString(arg) == arg:
			args[i] = d.substitute(path, arg)
		default:
			d.rejectValue(path,
				"a variable in a cmd list must be a whole argument, as in [./app, --count, $pods]; or write cmd as one string")
		}
	}
}

// expectsScript reports whether the argument that follows those in before is a shell script, as after bash -ec.
func expectsScript(before []string) bool {
	for i, arg := range before {
		isShell := slices.Contains([]string{"sh", "ash", "bash", "dash", "ksh", "zsh"}, filepath.Base(arg))
		if isShell && asksForScript(before[i+1:]) {
			return true
		}
	}
	return false
}

// asksForScript reports whether a shell's arguments so far are all options, and -c is among them.
func asksForScript(options []string) bool {
	for i, arg := range options {
		isOption := strings.HasPrefix(arg, "-") || strings.HasPrefix(arg, "+")
		isOptionValue := i > 0 && valueOption.MatchString(options[i-1])
		if !isOption && !isOptionValue {
			return false
		}
	}
	return slices.ContainsFunc(options, scriptOption.MatchString)
}

// reportUnquotedVariable points out a likely cause of a syntax error: inside braces and brackets, YAML reads the { of
// ${NAME} as the start of a mapping.
func (r *reporter) reportUnquotedVariable(text []byte) {
	lines := bytes.Split(text, []byte{'\n'})
	pos, known := r.positions["syntax"]
	if known && pos.line <= len(lines) && bytes.Contains(lines[pos.line-1], []byte("${")) {
		r.errorAt("syntax", `inside braces and brackets, write a variable as $NAME, or in quotes as "${NAME}"`)
	}
}
