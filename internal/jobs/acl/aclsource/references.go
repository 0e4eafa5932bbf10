package aclsource

import (
	"bytes"
	"path"
	"regexp"
	"slices"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/filekind"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/pathrefs"
)

// This file finds how files refer to each other, and which of them affect access.

var (
	accessOption   = regexp.MustCompile(`(?i)\S*(listeners|protocol.map|login\.config|krb5\.conf|` + filekind.AccessKeys + `)\S*`)
	credentialPath = regexp.MustCompile(`(?i)secret|jaas|trust|cert|ssl|tls|(server|kafka)\.properties`)
)

// mentions reports whether the text has the name of a variable or a file, outside of comments.
func (in *input) mentions(name string) bool {
	mayMention := in.words != nil || bytes.Contains(in.text, []byte(name))
	return mayMention && in.mentionedWords()[name]
}

func (in *input) mentionedWords() map[string]bool {
	if in.words == nil {
		in.words = pathrefs.Names(string(in.text))
	}
	return in.words
}

// indexCallers adds the texts with commands that [reader.callers] lacks.
func (r *reader) indexCallers() {
	for _, in := range r.texts() {
		if !in.hasCommands() || in.isInCallers {
			continue
		}
		in.isInCallers = true
		for word := range in.mentionedWords() {
			r.callers[word] = append(r.callers[word], in)
		}
	}
}

func (in *input) hasCommands() bool { return in.kind == filekind.Script || in.kind == filekind.Runner }

// markAccessFiles marks the files whose use affects access: those that are about it, and the scripts that lead to them.
func (r *reader) markAccessFiles() {
	pending, sources := r.markFilesAboutAccess()
	mark := func(caller *input) {
		if !caller.affectsAccess {
			caller.affectsAccess = true
			pending = append(pending, caller)
		}
	}
	r.indexCallers()
	areCallersMarked := map[string]bool{}
	isSearched := map[string]bool{} // in the sources
	for len(pending) > 0 {          // mark adds to it
		in := pending[0]
		pending = pending[1:]
		name := path.Base(in.location)
		if in.kind != filekind.Credentials && !areCallersMarked[name] {
			areCallersMarked[name] = true
			for _, caller := range r.callers[name] {
				mark(caller)
			}
		}
		if in.kind != filekind.Script || isSearched[name] {
			continue
		}
		isSearched[name] = true
		for _, source := range sources {
			if source.mentions(name) {
				mark(source)
			}
		}
	}
}

// markFilesAboutAccess indexes the texts by name, and marks those that are about access. It returns them, and the other
// source code.
func (r *reader) markFilesAboutAccess() (marked, sources []*input) {
	r.byName = map[string][]*input{}
	for _, in := range r.texts() {
		name := path.Base(in.location)
		r.byName[name] = append(r.byName[name], in)
		in.affectsAccess = in.isAboutAccess()
		if in.affectsAccess {
			marked = append(marked, in)
		} else if in.kind == filekind.Source { // not indexed, because a repository can have far more source code than scripts
			sources = append(sources, in)
		}
	}
	return marked, sources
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
	return filekind.MentionsAccess(string(in.text)) || (in.kind == filekind.Runner && filekind.Deploys(string(in.text)))
}

// filesNamedIn returns the files that a command of another file may name.
func (r *reader) filesNamedIn(in *input, command string) (files []*input) {
	for _, word := range pathrefs.Paths(command) {
		files = append(files, r.byName[path.Base(word)]...)
	}
	return slices.DeleteFunc(files, func(file *input) bool { return file == in })
}

// usesAccessFile reports whether a command names a file that affects access.
func (r *reader) usesAccessFile(in *input, command string) bool {
	return slices.ContainsFunc(r.filesNamedIn(in, command), func(file *input) bool { return file.affectsAccess })
}
