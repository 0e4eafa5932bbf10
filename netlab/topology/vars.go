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

// Variables are replaced in single values after the YAML is parsed, and never in a shell's script. So a value cannot become syntax.

const (
	varsKey = "vars"
	maxVars = 200
)

var (
	variableName = regexp.MustCompile(`^[A-Za-z_]\w{0,63}$`)
	reference    = regexp.MustCompile(`\$?\$(?:[A-Za-z_]\w*|\{[A-Za-z_]\w*\})`) // with $$, it stands for itself
	scriptOption = regexp.MustCompile(`^-[A-Za-z]*c[A-Za-z]*$`)
	valueOption  = regexp.MustCompile(`^([-+][A-Za-z]*[oO][A-Za-z]*|--rcfile|--init-file)$`) // of a shell, as in -o pipefail
)

// Variable is an entry of a file's vars.
type Variable struct {
	Value    string
	Used     bool // a value or a command of the file names it
	Exported bool // the file has a program, which may read it from its environment
}

// variables are those of one file, while it is read.
type variables struct {
	declared map[string]Variable
	usedAt   map[string][]string // the names that were replaced in a value, by its path
	warnings []string
	inserted int // bytes
}

func referredName(ref string) string { return strings.Trim(ref, "${}") }

func (v *variables) isDeclared(ref string) bool {
	_, declared := v.declared[referredName(ref)]
	return declared
}

func (v *variables) occursIn(text string) bool {
	return slices.ContainsFunc(reference.FindAllString(text, -1), v.isDeclared)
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

// hint completes the error for a value that was written as text.
func (v *variables) hint(text string) string {
	switch ref := reference.FindString(text); {
	case ref == "":
		return ""
	case v.isDeclared(ref):
		return ": it comes from the variable " + referredName(ref)
	case v.nearest(ref) != "":
		return fmt.Sprintf(": did you mean $%s?", v.nearest(ref))
	default:
		return fmt.Sprintf(": declare the variable, as in vars: {%s: 10}", referredName(ref))
	}
}

// nearest returns the declared name that a reference may be a misspelling of, or "".
func (v *variables) nearest(ref string) string {
	const maxEdits = 2
	name := referredName(ref)
	if !variableName.MatchString(name) {
		return ""
	}
	return textfmt.NearestFold(name, natural(v.declared), min(maxEdits, len(name)/2))
}

// environment returns the variables, overridden by a program's own env.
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

// topLevel returns the keys of a document, and reports no problem.
func topLevel(root ast.Node) []entry {
	silent := decoder{report: &report{places: map[string]place{}}}
	entries, _ := silent.entries("", root)
	return entries
}

// declare reads vars, wherever the key is in the file. given overrides the defaults.
func (d *decoder) declare(root ast.Node, given map[string]string) {
	var defaults map[string]Text
	for _, e := range topLevel(root) {
		if e.key == varsKey {
			d.value(e.path, e.value, reflect.ValueOf(&defaults).Elem(), 1)
		}
	}
	if len(defaults) > maxVars {
		d.at(varsKey, "has %d variables: at most %d are allowed", len(defaults), maxVars)
		return
	}
	if len(defaults) == 0 {
		return
	}
	d.vars.declared = map[string]Variable{}
	d.vars.usedAt = map[string][]string{}
	for name, usual := range defaults {
		value, isGiven := given[name]
		if !isGiven {
			value = string(usual)
		}
		d.vars.declared[name] = Variable{Value: value}
	}
	for _, name := range natural(defaults) {
		switch path := varsKey + "." + name; {
		case !variableName.MatchString(name):
			d.at(path, "invalid variable name %.100q: want up to 64 letters, digits and _, and no digit first", name)
		case strings.HasPrefix(name, "BROKERLAB_"):
			d.at(path, "variable name %s is reserved, as are all that begin with BROKERLAB_", name)
		case d.vars.occursIn(string(defaults[name])):
			d.at(path, "the default of %s cannot use a variable: write the value out", name)
		}
	}
}

// substitute replaces the declared variables in one value.
func (d *decoder) substitute(path, text string) string {
	if len(d.vars.declared) == 0 {
		return text
	}
	return reference.ReplaceAllStringFunc(text, func(ref string) string {
		if !d.vars.isDeclared(ref) {
			d.warnOfMisspelling(path, ref)
			return ref
		}
		if strings.HasPrefix(ref, "$$") {
			return ref[1:]
		}
		value := d.vars.use(ref)
		d.vars.usedAt[path] = append(d.vars.usedAt[path], referredName(ref))
		d.vars.inserted += len(value)
		if d.vars.inserted > maxFile {
			d.at(path, "variables add more than %d bytes to the file", maxFile)
			return ""
		}
		return value
	})
}

// warnOfMisspelling names only what is near a declared name. Other text may be part of a password.
func (d *decoder) warnOfMisspelling(path, ref string) {
	if len(d.vars.warnings) >= maxProblems {
		return
	}
	if near := d.vars.nearest(ref); near != "" {
		at := d.places[path]
		text := fmt.Sprintf("%s is not declared in vars, and is not replaced: did you mean $%s?", ref, near)
		d.vars.warnings = append(d.vars.warnings, Problem{d.file, at.line, at.column, text}.String())
	}
}

// command decodes cmd. A shell takes variables from its environment. Another program gets one only as a whole argument, because
// a longer argument may be code.
func (d *decoder) command(e entry, to reflect.Value, depth int) {
	d.literal = true
	d.value(e.path, e.value, to, depth)
	d.literal = false
	args, _ := reflect.TypeAssert[Strings](to)
	for i, arg := range args {
		path := fmt.Sprintf("%s[%d]", e.path, i)
		switch {
		case !d.vars.occursIn(arg):
			d.substitute(e.path, arg) // for its warnings
		case len(args) == 1 || expectsScript(args[:i]):
			for _, ref := range reference.FindAllString(arg, -1) {
				d.vars.use(ref)
			}
		case reference.FindString(arg) == arg:
			args[i] = d.substitute(path, arg)
		default:
			d.bad(path, "a variable in a cmd list must be a whole argument, as in [./app, --count, $pods]; or write cmd as one string")
		}
	}
}

// expectsScript reports whether the argument after these is the script of a shell, as after bash -ec.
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

// unquotedVariable names a likely cause of a syntax error: inside braces and brackets, YAML takes the { of ${NAME} for its own.
func (r *report) unquotedVariable(text []byte) {
	lines := bytes.Split(text, []byte{'\n'})
	at, known := r.places["syntax"]
	if known && at.line <= len(lines) && bytes.Contains(lines[at.line-1], []byte("${")) {
		r.at("syntax", `inside braces and brackets, write a variable as $NAME, or in quotes as "${NAME}"`)
	}
}
