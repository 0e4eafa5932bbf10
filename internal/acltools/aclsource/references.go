package aclsource

import (
	"bytes"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/acltools/filekind"
)

// This file finds how files refer to each other, and which of them bear on access.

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
		} else if in.hasCommands() || in.kind == filekind.Source {
			callers = append(callers, in)
		}
	}
	for i := 0; i < len(pending); i++ {
		for _, caller := range callers {
			mayApply := pending[i].kind == filekind.Script || (caller.hasCommands() && pending[i].kind != filekind.Credentials)
			if !caller.bears && mayApply && caller.mentions(path.Base(pending[i].location)) {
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
