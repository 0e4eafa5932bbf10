package aclsource

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/acltools/filekind"
)

// This file judges the files that no reader evaluates, and how files refer to each other.

// Why a file is skipped.
const (
	noBearing     = "no ACLs or broker settings"
	notUnderstood = "not understood"
)

var (
	pathWord       = regexp.MustCompile(`[\w./@+-]+`)
	variableUse    = regexp.MustCompile(`\$[{( ]*(?:env[.:])?([A-Za-z_]\w*)`)
	assignment     = regexp.MustCompile(`(?m)(?:^|[\s"',;{(\[])([A-Za-z_]\w*)["']? *(?:[?:+]?=|:\s)|^ENV +(\w+) `)
	accessOption   = regexp.MustCompile(`(?i)\S*(listeners|protocol.map|login\.config|krb5\.conf|` + filekind.AccessKeys + `)\S*`)
	credentialPath = regexp.MustCompile(`(?i)secret|jaas|trust|cert|ssl|tls|(server|kafka)\.properties`)
)

// pathsIn returns the words of a text that may be the path of a file.
func pathsIn(text string) []string {
	return slices.DeleteFunc(pathWord.FindAllString(text, -1), func(word string) bool { return !strings.ContainsAny(word, "./") })
}

// assignedIn returns the variables that a text may set.
func assignedIn(text string) (names []string) {
	for _, match := range assignment.FindAllStringSubmatch(text, -1) {
		names = append(names, match[1]+match[2])
	}
	return names
}

// wordsOf returns the variables and the last parts of the paths that a text may use.
func wordsOf(text string) map[string]bool {
	text = filekind.WithoutComments(text)
	words := map[string]bool{}
	for _, word := range pathWord.FindAllString(text, -1) {
		words[path.Base(word)] = true
		for name := range strings.FieldsFuncSeq(word, func(r rune) bool { return strings.ContainsRune("./@+-", r) }) {
			words[name] = true
		}
	}
	return words
}

// mentions reports whether the text has the name of a variable or a file, outside of comments.
func (in *input) mentions(name string) bool {
	if in.words == nil {
		if !bytes.Contains(in.text, []byte(name)) {
			return false
		}
		in.words = wordsOf(string(in.text))
	}
	return in.words[name]
}

func (in *input) hasCommands() bool { return in.kind == filekind.Script || in.kind == filekind.Runner }

// findBearing marks the files whose use bears on access: those that are about it, and the scripts that lead to them.
func (r *reader) findBearing() {
	r.byName = map[string][]*input{}
	var callers, pending []*input
	for _, in := range r.texts() {
		name := path.Base(in.location)
		r.byName[name] = append(r.byName[name], in)
		in.bears = in.isAboutAccess()
		if in.bears {
			pending = append(pending, in)
		} else if in.hasCommands() {
			callers = append(callers, in)
		}
	}
	for i := 0; i < len(pending); i++ {
		for _, caller := range callers {
			isClientKey := pending[i].kind == filekind.Credentials
			if !caller.bears && !isClientKey && caller.mentions(path.Base(pending[i].location)) {
				caller.bears = true
				pending = append(pending, caller)
			}
		}
	}
}

func (in *input) isAboutAccess() bool {
	switch {
	case len(in.roles) > 0, in.kind == filekind.ACLs, in.kind == filekind.Credentials:
		return true
	case in.kind == filekind.Source:
		return filekind.CodeMentionsAccess(string(in.text))
	case in.kind == filekind.Manifest && kafkaResource.Match(in.text):
		return true
	}
	return filekind.MentionsAccess(string(in.text))
}

// filesNamedIn returns the files that a command of another file may name.
func (r *reader) filesNamedIn(in *input, command string) (files []*input) {
	for _, word := range pathsIn(command) {
		files = append(files, r.byName[path.Base(word)]...)
	}
	return slices.DeleteFunc(files, func(file *input) bool { return file == in })
}

// usesBearingFile reports whether a command names a file that bears on access.
func (r *reader) usesBearingFile(in *input, command string) bool {
	return slices.ContainsFunc(r.filesNamedIn(in, command), func(file *input) bool { return file.bears })
}

// judgeUnparsed adds the gaps and passages of the texts that no reader has evaluated.
func (r *reader) judgeUnparsed() {
	var variables []*input
	for _, in := range r.texts() {
		isRead := in.isParsed() && (in.owner == nil || in.kind == filekind.Script)
		switch {
		case isRead, in.err != nil:
		case in.kind == filekind.Variables && !in.special:
			variables = append(variables, in)
		case in.partOf == "":
			in.skipped = cmp.Or(in.skipped, r.judge(in))
		}
	}
	r.judgeProcesses()
	r.judgeVariables(variables)
}

// judge returns why a text is skipped.
func (r *reader) judge(in *input) string {
	if in.kind == filekind.Document {
		return "documentation, log or backup"
	}
	if in.special {
		return r.judgeSpecial(in)
	}
	if line := in.aclLine(); line > 0 && !in.hidden {
		message := in.place(in.linesAbove+line) + ": the ACLs here are not read: if they are applied, use the output of kafka-acls.sh --list"
		r.addGap(in, gap{message: message, code: string(in.text)})
	}
	why := r.judgeByKind(in)
	if in.hidden {
		return "in a hidden directory"
	}
	return why
}

// aclLine returns a line with ACLs of a text that is not parsed, or 0.
func (in *input) aclLine() int {
	switch {
	case !in.bears:
		return 0
	case in.kind == filekind.Source:
		return filekind.ACLCallLine(string(in.text))
	case in.kind == filekind.ACLs:
		return 1
	}
	return filekind.ACLLine(string(in.text))
}

func (r *reader) judgeByKind(in *input) string {
	switch in.kind {
	case filekind.Credentials:
		if in.owner == nil || r.mayBeSecretOfKafka(path.Base(path.Dir(in.location))) {
			in.addWhole(Minor, "credentials or certificates")
		}
		return "credentials"
	case filekind.Overlay:
		in.addWhole(Uncompared, "a Kustomize or Helm file, which is not applied (render these first)")
		if filekind.IsKustomize(in.within, in.text) && !in.hidden {
			r.warn(in.path + " is not applied: give the output of kustomize build instead of the directory")
		}
		return "Kustomize or Helm"
	case filekind.Runner, filekind.Script:
		return r.judgeRunner(in)
	case filekind.Source, filekind.OtherConfig:
		if !in.bears {
			return noBearing
		}
	default:
	}
	if in.bears {
		in.addWhole(Uncompared, "a file that mentions access, and is not read")
	} else {
		in.addWhole(Uncompared, "a file of an unknown kind, from which a tool may derive access")
	}
	return notUnderstood
}

// mayBeSecretOfKafka reports whether a file about access names a Secret, or Strimzi would find it by its name.
func (r *reader) mayBeSecretOfKafka(name string) bool {
	isNamed := slices.ContainsFunc(r.inputs, func(in *input) bool { return in.bears && in.mentions(name) })
	return isNamed || strings.Contains(name, "-ca") || strings.Contains(name, "kafka")
}

// judgeSpecial judges a pipe, a device, or a link that is not followed.
func (r *reader) judgeSpecial(in *input) string {
	if len(in.text) == 0 {
		return "not a regular file"
	}
	in.addWhole(Uncompared, "a link that is not followed")
	message := in.path + " is a link to nothing, to a directory or out of this one, and is not read: if it has ACLs or settings, name it too"
	isReadAnyway := in.isInside(in.location) && isDirectory(in.location)
	if isReadAnyway || in.hidden {
		r.warn(message)
	} else {
		r.addGap(in, gap{message: message})
	}
	return "link"
}

// judgeRunner judges commands that cannot be followed. Unless they change access themselves, only those count that use a file which
// bears on it, and the assignments of their variables.
func (r *reader) judgeRunner(in *input) string {
	text := filekind.WithoutComments(string(in.text))
	if filekind.CodeMentionsAccess(text) || filekind.ACLLine(text) > 0 {
		in.addWhole(Uncompared, "commands that mention access, and are not read")
		return notUnderstood
	}
	lines := logicalLines(text)
	var pending []int
	assignments := map[string][]int{}
	for i, line := range lines {
		if filekind.Deploys(line) || r.usesBearingFile(in, line) {
			pending = append(pending, i)
		}
		for _, name := range assignedIn(line) {
			assignments[name] = append(assignments[name], i)
		}
	}
	for k := 0; k < len(pending); k++ {
		line := lines[pending[k]]
		in.addPassage(in.linesAbove+pending[k]+1, Minor, "a command that may decide which files are applied", strings.Join(strings.Fields(line), " "))
		for _, match := range variableUse.FindAllStringSubmatch(line, -1) {
			pending = append(pending, assignments[match[1]]...)
			delete(assignments, match[1])
		}
	}
	return noBearing
}

// logicalLines moves each continuation to the line that it continues.
func logicalLines(text string) []string {
	lines := strings.Split(text, "\n")
	first := 0
	for i, line := range lines {
		if strings.HasSuffix(line, `\`) {
			continue
		}
		lines[first] = strings.Join(lines[first:i+1], " ")
		clear(lines[first+1 : i+1])
		first = i + 1
	}
	return lines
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
				in.addPassage(in.linesAbove+i+1, Uncompared, "a variable", line)
				maps.Copy(used, variablesOf(line))
			}
		}
	}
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
