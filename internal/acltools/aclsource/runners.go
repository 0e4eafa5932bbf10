package aclsource

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/acltools/filekind"
)

var (
	makeTarget = regexp.MustCompile(`^(\w[\w./-]*) *:($|[^=])`)
	makeCall   = regexp.MustCompile(`\b(make|MAKE)\b`)
)

// judgeRunner judges commands that cannot be followed. Unless they change access themselves, only some of their lines count.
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
	for _, i := range r.bearingLines(in, lines, r.bearingTargets()) {
		in.addPassage(in.linesAbove+i+1, Minor, "a line that may decide which files are applied", strings.Join(strings.Fields(lines[i]), " "))
	}
	return noBearing
}

// bearingTargets returns the targets of all Makefiles that may apply a file which bears on access.
func (r *reader) bearingTargets() map[string]bool {
	if r.targets == nil {
		r.targets = map[string]bool{}
		for _, in := range r.inputs {
			if in.kind == filekind.Runner {
				r.bearingLines(in, logicalLines(filekind.WithoutComments(string(in.text))), r.targets)
			}
		}
	}
	return r.targets
}

// bearingLines returns the indexes of the lines that may apply a file which bears on access, and of those that lead to them: the
// assignments of their variables, their targets in a Makefile, and the uses of these targets. It adds to targets.
func (r *reader) bearingLines(in *input, lines []string, targets map[string]bool) []int {
	var pending []int
	assignments := map[string][]int{}
	uses := map[string][]int{}
	targetOf := map[int]int{} // of the lines of a recipe
	latest := 0
	for i, line := range lines {
		isTarget := makeTarget.MatchString(line)
		if isTarget {
			latest = i
		} else if strings.HasPrefix(line, "\t") {
			targetOf[i] = latest
		}
		if filekind.Deploys(line) || r.usesBearingFile(in, line) {
			pending = append(pending, i)
		}
		index(assignments, assignedIn(line), i)
		if isTarget || makeCall.MatchString(line) {
			index(uses, pathWord.FindAllString(line, -1), i)
		}
	}
	for name := range targets {
		pending = append(pending, uses[name]...)
	}
	found := map[int]bool{}
	for k := 0; k < len(pending); k++ {
		i := pending[k]
		if found[i] {
			continue
		}
		found[i] = true
		if target, inRecipe := targetOf[i]; inRecipe {
			pending = append(pending, target)
		}
		if match := makeTarget.FindStringSubmatch(lines[i]); match != nil {
			targets[match[1]] = true
			pending = append(pending, uses[match[1]]...)
		}
		for name := range variablesOf(lines[i]) {
			pending = append(pending, assignments[name]...)
		}
	}
	return slices.Sorted(maps.Keys(found))
}

func index(lines map[string][]int, names []string, line int) {
	for _, name := range names {
		lines[name] = append(lines[name], line)
	}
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
