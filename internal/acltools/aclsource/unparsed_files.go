package aclsource

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/acltools/filekind"
)

// This file judges the files that no reader evaluates.

// Why a file is skipped.
const (
	noBearing     = "no ACLs or broker settings"
	notUnderstood = "not understood"
)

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
	r.judgeComposeVariables()
}

// judge returns why a text is skipped.
func (r *reader) judge(in *input) string {
	if in.kind == filekind.Document {
		return "documentation, log or backup"
	}
	if in.special {
		return r.judgeSpecial(in)
	}
	mayBeApplied := !in.hidden || filekind.IsRunner(in.within) // a CI workflow
	if line := in.aclLine(); line > 0 && mayBeApplied {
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
	case in.kind == filekind.Source, in.kind == filekind.Runner:
		return filekind.ACLCallLine(string(in.text))
	case in.kind == filekind.ACLs:
		return max(filekind.ACLLine(string(in.text)), 1)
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
		r.judgeOverlay(in)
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

// judgeOverlay covers all of a Helm or Kustomize file, except for the lines that list a manifest without bearing or an image.
func (r *reader) judgeOverlay(in *input) {
	const what = "a Kustomize or Helm file, which is not applied (render these first)"
	if in.owner != nil || in.hidden || !filekind.IsKustomize(in.within, in.text) {
		in.addWhole(Uncompared, what)
		return
	}
	r.warn(in.path + " is not applied: give the output of kustomize build instead of the directory")
	var rest []string
	section := ""
	for i, line := range strings.Split(string(in.text), "\n") {
		if key, _, isField := strings.Cut(line, ":"); isField && strings.IndexAny(line, " -#") != 0 {
			section = key
		}
		location := path.Join(path.Dir(in.location), strings.TrimPrefix(strings.TrimSpace(line), "- "))
		files := r.byName[path.Base(location)]
		k := slices.IndexFunc(files, func(file *input) bool { return file.location == location && file.kind == filekind.Manifest })
		switch {
		case section == "images" && !filekind.MentionsAccess(line):
		case section != "resources", k < 0:
			rest = append(rest, line)
		case files[k].bears || len(files[k].passages)+len(files[k].gaps) > 0:
			in.addPassage(i+1, Minor, "whether Kustomize applies "+files[k].name(), files[k].within)
		}
	}
	in.addPassage(1, Uncompared, what, strings.Join(rest, "\n"))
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
