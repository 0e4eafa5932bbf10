package topology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Problem is one error in a lab file.
type Problem struct {
	File   string `json:"file"`
	Line   int    `json:"line"`   // from 1; 0 for a File that was not parsed from text
	Column int    `json:"column"` // from 1
	Text   string `json:"text"`
}

// String returns "file:line:column: text", or "file: text" if there is no line.
func (p Problem) String() string {
	if p.Line == 0 {
		return p.File + ": " + p.Text
	}
	return fmt.Sprintf("%s:%d:%d: %s", p.File, p.Line, p.Column, p.Text)
}

// InvalidError lists the problems of a lab file in file order, followed by those of the files that it refers to.
type InvalidError []Problem

// Error returns one line per problem.
func (p InvalidError) Error() string {
	lines := make([]string, len(p))
	for i := range p {
		lines[i] = p[i].String()
	}
	return strings.Join(lines, "\n")
}

// textPosition is the position of a key or value in the file's text.
type textPosition struct{ line, column int }

// reporter collects the problems of a file. Its methods identify a key or value by a path, such as
// nodes.broker1.expose[0], from which it looks up the line and column.
type reporter struct {
	checkFile       func(path string) error // the check function of [ParseChecked]; may be nil
	usedFiles       []string                // becomes [Lab.Files]
	file            string
	positions       map[string]textPosition // by path
	problems        InvalidError
	vars            variables
	unreadablePaths []string // values that could not be decoded; further problems with them are suppressed
}

// maxProblems is the number of problems after which further ones are replaced by a note that they are not shown.
const maxProblems = 100

// errorAt records a problem at the position of path or, if the text does not have that key, of the nearest enclosing
// key. It records nothing once there are more than maxProblems, or if path contains or lies inside a value that could
// not be decoded.
func (r *reporter) errorAt(path, format string, args ...any) {
	if len(r.problems) > maxProblems {
		return
	}
	for _, unreadable := range r.unreadablePaths {
		if isWithin(unreadable, path) || isWithin(path, unreadable) {
			return // the problem would only be a consequence of the unreadable value
		}
	}
	pos, ok := r.positions[path]
	for !ok && path != "" {
		path = path[:max(strings.LastIndexAny(path, ".["), 0)] // the enclosing key
		pos, ok = r.positions[path]
	}
	r.problems = append(r.problems, Problem{r.file, pos.line, pos.column, fmt.Sprintf(format, args...)})
}

// isWithin reports whether path equals the outer path or lies below it.
func isWithin(outer, path string) bool {
	suffix, ok := strings.CutPrefix(path, outer)
	return ok && (suffix == "" || outer == "" || suffix[0] == '.' || suffix[0] == '[')
}

// err returns the problems as an [InvalidError], sorted by position and without duplicates, or nil if there are none.
func (r *reporter) err() error {
	if len(r.problems) == 0 {
		return nil
	}
	sideFile := func(p Problem) string { // This returns "" for the lab file, so that its problems sort first.
		if p.File == r.file {
			return ""
		}
		return p.File
	}
	slices.SortStableFunc(r.problems, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(sideFile(a), sideFile(b)), cmp.Compare(a.Line, b.Line),
			cmp.Compare(a.Column, b.Column))
	})
	// Drop duplicates: a bad value under "defaults" was reported once for each node that uses it.
	r.problems = slices.Compact(r.problems)
	if len(r.problems) > maxProblems {
		last := &r.problems[maxProblems]
		last.Text = "further problems are not shown"
	}
	return r.problems
}
