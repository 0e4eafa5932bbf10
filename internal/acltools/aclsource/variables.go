package aclsource

import (
	"bytes"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/acltools/aclscript"
	"github.com/brokerlab/brokerlab/internal/acltools/filekind"
)

// This file follows variables from one file to another.

// checkVariables makes a gap of a variable that decides an ACL, if another file may give it a value that the script was not read with.
func (r *reader) checkVariables(in *input, run scriptRun) {
	report := func(name string, setter *input) {
		message := fmt.Sprintf("%s: $%s decides an ACL, and %s may set it: set it in the script, or only in the container that runs it",
			in.place(in.linesAbove+1), name, setter.name())
		r.addUncertain(message)
		r.addGap(in, gap{message: message, code: "$" + name})
	}
	for _, name := range slices.Concat(run.Assumed, slices.Sorted(maps.Keys(run.options.Env))) {
		if !in.mentions(name) {
			continue
		}
		if setter := r.setterOf(name, in, run); setter != nil && in.dependsOn(name, run) {
			report(name, setter)
		}
	}
	if !in.isCommand() {
		return
	}
	if name := run.process.Written.Assumed; name != "" {
		r.warn(fmt.Sprintf("%s: $%s is assumed not to be set when Compose starts, so its default applies", in.place(in.linesAbove+1), name))
	}
	for _, name := range run.process.Interpolated {
		if setter := r.setterForCompose(name); setter != nil {
			report(name, setter)
		}
	}
}

func isArgument(name string) bool { return strings.Trim(name, "0123456789") == "" }

// passesArguments reports whether a text may call a script with arguments.
func (in *input) passesArguments(script *input) bool {
	call := regexp.MustCompile(regexp.QuoteMeta(strings.ToValidUTF8(path.Base(script.location), "")) + `["']?[ \t]+[^\s&|;>#)]`)
	for line := range strings.Lines(filekind.WithoutComments(string(in.text))) {
		if call.MatchString(line) && !copiesFile.MatchString(line) {
			return true
		}
	}
	return false
}

var copiesFile = regexp.MustCompile(`^\s*(COPY|ADD|cp|docker cp) `)

// dependsOn reports whether the script's ACLs are not known without the value of a variable.
func (in *input) dependsOn(name string, run scriptRun) bool {
	o := run.options
	o.Env = maps.Clone(o.Env)
	delete(o.Env, name)
	o.Unknown = []string{name}
	if position, err := strconv.ParseUint(name, 10, 8); err == nil {
		o.HasArgs = true
		o.Args = slices.Repeat([]string{aclscript.Unknown("$" + name)}, int(position))
	}
	without, err := aclscript.ReadWith(in.name(), string(in.text), o)
	return err != nil || !sameChanges(run.Script, without)
}

func (in *input) assigns(name string) bool {
	return in.mentions(name) && slices.Contains(assignedIn(filekind.WithoutComments(string(in.text))), name)
}

// setterOf returns a file that may set a variable for a script, or nil.
func (r *reader) setterOf(name string, script *input, run scriptRun) *input {
	_, isGiven := run.options.Env[name]
	for _, in := range r.texts() {
		if in == script {
			continue
		}
		isCaller := in.hasCommands() && script.location != "" && in.mentions(path.Base(script.location))
		if isArgument(name) && isCaller && in.passesArguments(script) {
			return in
		}
		isEnvironment := in.kind == filekind.Variables || in.kind == filekind.Runner || in.exports(name)
		maySet := isCaller || (isEnvironment && !isGiven)
		if maySet && in.assigns(name) {
			return in
		}
	}
	if isGiven {
		return r.setterForCompose(run.process.Variables[name].Assumed)
	}
	for _, p := range r.processes {
		if _, isSet := p.Variables[name]; isSet && run.process == nil {
			return p.file
		}
	}
	return nil
}

func (in *input) exports(name string) bool {
	return in.kind == filekind.Script && bytes.Contains(in.text, []byte("export "+name))
}

func (in *input) maySetForCompose() bool {
	startsCompose := in.hasCommands() && in.mentions("compose")
	isOtherEnvFile := in.kind == filekind.Variables && in.partOf == "" && !filekind.IsExample(in.within)
	return startsCompose || isOtherEnvFile
}

// setterForCompose returns a file that may start Compose with a variable, or nil.
func (r *reader) setterForCompose(name string) *input {
	for _, in := range r.inputs {
		if in.maySetForCompose() && in.assigns(name) {
			return in
		}
	}
	return nil
}

// judgeVariables covers the variables of environment files that are about access, or that unevaluated text uses.
func (r *reader) judgeVariables(files []*input) {
	if len(files) == 0 {
		return
	}
	used := r.unevaluatedVariables()
	for _, in := range files {
		lines := strings.Split(filekind.WithoutComments(string(in.text)), "\n")
		isEvaluated := in.partOf != "" || r.isEnvironmentOfAProcess(in)
		for i, line := range slices.Backward(lines) { // a variable can use earlier ones
			name, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(line), "export "), "=")
			namesAccess := !isEvaluated && filekind.MentionsAccess(line)
			if used[name] || namesAccess || strings.HasPrefix(name, "COMPOSE_PROFILES") {
				in.addPassage(in.linesAbove+i+1, Uncompared, variableTitle(line), line)
				maps.Copy(used, variablesOf(line))
			}
		}
	}
}

// variableTitle names the variable of a line, without its value.
func variableTitle(line string) string {
	if names := assignedIn(line); len(names) > 0 {
		return fmt.Sprintf("the variable %.100s", names[0])
	}
	return "a variable"
}

// judgeComposeVariables covers the lines of other files that set a variable from which Compose takes an access setting or an ACL.
// Only .env has been read, but --env-file and the caller's environment win over it.
func (r *reader) judgeComposeVariables() {
	names := r.composeVariables()
	if len(names) == 0 {
		return
	}
	for _, in := range r.inputs {
		if !in.maySetForCompose() {
			continue
		}
		for i, line := range strings.Split(filekind.WithoutComments(string(in.text)), "\n") {
			if slices.ContainsFunc(assignedIn(line), func(name string) bool { return names[name] }) {
				in.addPassage(i+1, Uncompared, variableTitle(line)+", which a Compose file uses", strings.TrimSpace(line))
			}
		}
	}
}

// composeVariables returns the variables that Compose puts into an access setting, or into a variable of a script about access.
func (r *reader) composeVariables() map[string]bool {
	names := map[string]bool{}
	for _, p := range r.processes {
		for name, sources := range p.Sources {
			isSetting := p.settings != nil && filekind.MentionsAccess(name)
			isInScript := slices.ContainsFunc(p.runs, func(in *input) bool { return in.bears && in.mentions(name) })
			for _, source := range sources {
				if isSetting || isInScript {
					names[source] = true
				}
			}
		}
	}
	return names
}

// isEnvironmentOfAProcess reports whether a container has the variable of a ConfigMap's entry.
func (r *reader) isEnvironmentOfAProcess(in *input) bool {
	return slices.ContainsFunc(r.processes, func(p *process) bool {
		v := p.Variables[path.Base(in.location)]
		return fmt.Sprint(v.Name, "=", v.Value) == string(in.text)
	})
}

// unevaluatedVariables returns the variables that passages use.
func (r *reader) unevaluatedVariables() map[string]bool {
	used := map[string]bool{}
	for _, in := range r.inputs {
		for _, p := range in.passages {
			if p.line == 0 {
				p.text = string(in.text)
			}
			maps.Copy(used, variablesOf(p.text))
		}
	}
	return used
}

// variablesOf returns the variables that a text expands.
func variablesOf(text string) map[string]bool {
	names := map[string]bool{}
	for _, match := range variableUse.FindAllStringSubmatch(text, -1) {
		names[match[1]] = true
	}
	return names
}
