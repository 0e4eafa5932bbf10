package aclsource

import (
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/acltools/filekind"
	"github.com/brokerlab/brokerlab/internal/acltools/pathrefs"
)

var (
	makeTarget   = regexp.MustCompile(`^(\w[\w./-]*) *:($|[^=])`)
	makefileName = regexp.MustCompile(`(?i)makefile$|justfile$|\.mk$`)
	makeCall     = regexp.MustCompile(`\b(make|MAKE)\b`)
)

// judgeRunner judges commands that cannot be followed. If they only apply other files, those lines count, with the variables and
// the targets of make.
func (r *reader) judgeRunner(in *input) string {
	text := filekind.WithoutComments(string(in.text))
	lines := logicalLines(text)
	mayChangeACLs := func(line string) bool {
		return strings.Contains(line, "kafka-acls") && !strings.Contains(line, "--list")
	}
	if filekind.CodeMentionsAccess(text) || slices.ContainsFunc(lines, mayChangeACLs) {
		in.addWhole(Uncompared, "commands that mention access, and are not read")
		return notUnderstood
	}
	applies := func(line string) bool { return filekind.Deploys(line) || r.usesBearingFile(in, line) }
	callsMake := makeCall.MatchString(text) && slices.ContainsFunc(r.inputs, func(other *input) bool {
		return other.kind == filekind.Runner && other.bears && makefileName.MatchString(other.path)
	})
	if !callsMake && !slices.ContainsFunc(lines, applies) {
		return noBearing
	}
	used := pathrefs.Variables(text)
	for i, line := range lines {
		setsVariable := slices.ContainsFunc(pathrefs.Assigned(line), func(name string) bool { return used[name] })
		isTarget := makefileName.MatchString(in.path) && makeTarget.MatchString(line)
		if applies(line) || setsVariable || isTarget || makeCall.MatchString(line) {
			in.addPassage(in.linesAbove+i+1, Minor, "a line that may decide which files are applied", strings.Join(strings.Fields(line), " "))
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
