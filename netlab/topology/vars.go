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

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// Variables are replaced inside single values after the YAML is parsed, so a variable's value cannot inject YAML
// syntax. They are not replaced in the shell script of a "cmd" key, which reads them from its environment: see
// decodeCommand.

const (
	varsKey = "vars"
	maxVars = 200
)

var (
	variableNamePattern = regexp.MustCompile(`^[A-Za-z_]\w{0,63}$`)
	// referencePattern matches $NAME or ${NAME}, with an optional second $ in front that escapes the reference.
	referencePattern = regexp.MustCompile(`\$?\$(?:[A-Za-z_]\w*|\{[A-Za-z_]\w*\})`)
	// scriptOption matches a group of shell options that includes -c, such as -ec.
	scriptOption = regexp.MustCompile(`^-[A-Za-z]*c[A-Za-z]*$`)
	// valueOption matches a shell option that takes a value, as in -o pipefail.
	valueOption = regexp.MustCompile(`^([-+][A-Za-z]*[oO][A-Za-z]*|--rcfile|--init-file)$`)
)

// Variable is an entry under a file's "vars" key.
type Variable struct {
	Value    string
	Uses     []VariableUse // the values and commands of the file that refer to it
	Exported bool          // the file has a program, which may read it from its environment
}

// VariableUse is a value that refers to a variable.
type VariableUse struct {
	Key  string // what the value is for, such as password or max.connections; in a command, the word before it
	Text string // the value as it is written
}

// variables holds the state of a file's variables while the file is parsed.
type variables struct {
	declared      map[string]Variable
	usedAt        map[string][]string // maps the path of a value to the names of the variables that were replaced in it
	warnings      []string
	insertedBytes int // the total size of all replacements
}

// referredName returns the variable name in a reference such as $NAME or ${NAME}.
func referredName(ref string) string { return strings.Trim(ref, "${}") }

// isDeclared reports whether the file declares the variable of a reference such as $NAME.
func (v *variables) isDeclared(ref string) bool {
	_, declared := v.declared[referredName(ref)]
	return declared
}

// occursIn reports whether text refers to a declared variable.
func (v *variables) occursIn(text string) bool {
	return slices.ContainsFunc(referencePattern.FindAllString(text, -1), v.isDeclared)
}

// recordUse adds a value to the uses of the declared variables that it refers to.
func (v *variables) recordUse(key, text string) {
	use := VariableUse{Key: key, Text: text}
	for _, ref := range referencePattern.FindAllString(text, -1) {
		variable, declared := v.declared[referredName(ref)]
		isEscaped := strings.HasPrefix(ref, "$$")
		isRepeated := len(variable.Uses) > 0 && variable.Uses[len(variable.Uses)-1] == use
		if declared && !isEscaped && !isRepeated {
			variable.Uses = append(variable.Uses, use)
			v.declared[referredName(ref)] = variable
		}
	}
}

// notANumberHint returns a suffix for the error about text that is not a number, if the text has a variable reference.
// Otherwise it returns "".
func (v *variables) notANumberHint(text string) string {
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

// environment returns a program's environment: the file's variables, overridden by programEnv. It marks the variables
// as exported.
func (v *variables) environment(programEnv map[string]string) map[string]string {
	if len(v.declared) == 0 {
		return programEnv
	}
	env := map[string]string{}
	for name, variable := range v.declared {
		env[name] = variable.Value
		variable.Exported = true
		v.declared[name] = variable
	}
	maps.Copy(env, programEnv)
	return env
}

// topLevelEntries returns the entries of the mapping root, without reporting any problems.
func topLevelEntries(root ast.Node) []mappingEntry {
	silent := decoder{reporter: &reporter{positions: map[string]textPosition{}}}
	entries, _ := silent.mappingEntries("", root)
	return entries
}

// declareVars decodes the "vars" key before all other keys, so that it can be anywhere in the file. The values in
// overrides replace the file's defaults.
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

// substitute replaces the references to declared variables in one value, and turns an escaped $$NAME into $NAME. It
// refuses an unescaped reference that looks misspelled, and leaves all others unchanged.
func (d *decoder) substitute(path, text string) string {
	if len(d.vars.declared) == 0 {
		return text
	}
	return referencePattern.ReplaceAllStringFunc(text, func(ref string) string {
		if !d.vars.isDeclared(ref) {
			d.refuseMisspelling(path, text, ref)
			return ref
		}
		if strings.HasPrefix(ref, "$$") {
			return ref[1:]
		}
		value := d.vars.declared[referredName(ref)].Value
		d.vars.usedAt[path] = append(d.vars.usedAt[path], referredName(ref))
		d.vars.insertedBytes += len(value)
		if d.vars.insertedBytes > maxFileBytes {
			d.errorAt(path, "variables add more than %d bytes to the file", maxFileBytes)
			return ""
		}
		return value
	})
}

// refuseMisspelling refuses an undeclared reference in a value if it is close to a declared name. The message does not
// quote it, because it may be a part of a secret.
func (d *decoder) refuseMisspelling(path, text, ref string) {
	isEscaped := strings.HasPrefix(ref, "$$")
	isPartOfPassword := d.isInPassword() && ref != text
	if meant := d.vars.nearestName(ref); meant != "" && !isEscaped && !isPartOfPassword {
		d.rejectValue(path, "has a variable that vars does not declare: did you mean $%s? If it is text, rename %[1]s", meant)
	}
}

// isInPassword reports whether the current value is a password, or a mapping of names to passwords.
func (d *decoder) isInPassword() bool { return d.purpose == "password" || d.purpose == "use-password" }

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

// decodeCommand decodes a "cmd" key. Variables are not replaced in a shell script, which reads them from its
// environment. Elsewhere a variable must be a whole argument, because a longer argument may be code.
func (d *decoder) decodeCommand(e mappingEntry, dest reflect.Value, depth int) {
	d.literal = true
	d.decodeValue(e.path, e.value, dest, depth)
	d.literal = false
	args, _ := reflect.TypeAssert[Strings](dest)
	previous := ""
	for word := range strings.FieldsSeq(strings.Join(args, " ")) {
		d.vars.recordUse(previous, word)
		previous = word
	}
	for i, arg := range args {
		path := fmt.Sprintf("%s[%d]", e.path, i)
		isScript := len(args) == 1 || expectsScript(args[:i])
		switch {
		case !isScript && referencePattern.FindString(arg) == arg:
			args[i] = d.substitute(path, arg)
		case !d.vars.occursIn(arg):
			for _, ref := range referencePattern.FindAllString(arg, -1) { // in code, it may be a variable of that code
				d.warnOfMisspelling(e.path, ref)
			}
		case isScript: // the shell replaces them
		default:
			d.rejectValue(path,
				"a variable in a cmd list must be a whole argument, as in [./app, --count, $pods]; or write cmd as one string")
		}
	}
}

// expectsScript reports whether the argument after precedingArgs is a shell script, as it is after "bash -ec".
func expectsScript(precedingArgs []string) bool {
	for i, arg := range precedingArgs {
		isShell := slices.Contains([]string{"sh", "ash", "bash", "dash", "ksh", "zsh"}, filepath.Base(arg))
		if isShell && hasScriptOption(precedingArgs[i+1:]) {
			return true
		}
	}
	return false
}

// hasScriptOption reports whether a shell's arguments so far are all options or their values, and -c is among them.
func hasScriptOption(options []string) bool {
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
