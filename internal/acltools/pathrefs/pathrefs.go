// Package pathrefs finds the paths and variables that a file refers to, and follows them out of a reviewed directory. It
// parses no format: any word of a file may be a path.
package pathrefs

import (
	"context"
	"io"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/brokerlab/brokerlab/internal/acltools/filekind"
	"github.com/brokerlab/brokerlab/internal/acltools/gitbase"
	"github.com/brokerlab/brokerlab/internal/texttable"
)

// Search follows references through a work tree, to the paths that have changed. Its paths are absolute.
type Search struct {
	// AnyKind is for files that were not read in full. A file of any kind then counts if only its name is known.
	AnyKind bool

	base          *gitbase.Base
	top, reviewed string
	isCovered     func(path string) bool
	interrupted   func() error

	known       []string            // the files and links that git tracks or that have changed, sorted
	directories map[string]bool     // the directories of known
	byName      map[string][]string // known, by base name
	changed     []string            // sorted, and without the covered paths

	visited map[string]bool
	found   []string
}

// NewSearch prepares a search from the files of reviewed, a path without links. isCovered reports whether the change of a
// path is compared anyway, or is to be left out. The search stops when ctx ends, and its results are then incomplete.
func NewSearch(ctx context.Context, base *gitbase.Base, reviewed string, isCovered func(path string) bool) *Search {
	s := &Search{
		base: base, top: base.Top, reviewed: reviewed, isCovered: isCovered, interrupted: ctx.Err,
		directories: map[string]bool{}, byName: map[string][]string{}, visited: map[string]bool{},
	}
	for _, name := range base.Changed {
		if path := filepath.Join(s.top, name); !isCovered(path) {
			s.changed = append(s.changed, path)
		}
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(base.Tracked, base.Changed)))) {
		path := filepath.Join(s.top, name)
		s.known = append(s.known, path)
		s.byName[filepath.Base(path)] = append(s.byName[filepath.Base(path)], path)
		for dir := filepath.Dir(path); contains(s.top, dir) && !s.directories[dir]; dir = filepath.Dir(dir) {
			s.directories[dir] = true
		}
	}
	return s
}

// From returns the changed paths that a file refers to, directly or through other files of the repository. A link out of
// the repository gives its target, because git cannot tell whether that has changed. Each path is returned by only one call.
func (s *Search) From(file string) []string {
	s.found = nil
	s.followFile(file)
	return s.found
}

// At is like [Search.From] for a path that is not reviewed. It returns that too, and the links on its way, if they have
// changed.
func (s *Search) At(workingDirectory, path string) []string {
	if !filepath.IsAbs(path) {
		path = workingDirectory + "/" + path // not cleaned, because ".." after a link is the parent of its target
	}
	s.found = nil
	s.followPath(s.resolve(path))
	return s.found
}

// Setters returns each changed path that may set one of the variables or did so in the base, with the variable.
func (s *Search) Setters(ctx context.Context, variables []string) iter.Seq2[string, string] {
	return func(yield func(path, variable string) bool) {
		for _, path := range s.changed {
			if len(variables) == 0 || filekind.IsDocument(path) {
				continue
			}
			fromTop, _ := filepath.Rel(s.top, path) // both are absolute
			old := textOf(s.base.Committed(ctx, fromTop, filekind.HeadBytes))
			names := Assigned(filekind.WithoutComments(string(readHead(path)) + "\n" + string(old)))
			i := slices.IndexFunc(names, func(name string) bool { return slices.Contains(variables, name) })
			if i >= 0 && !yield(path, names[i]) {
				return
			}
		}
	}
}

func (s *Search) report(path string) {
	if key := "found " + path; !s.visited[key] {
		s.visited[key] = true
		s.found = append(s.found, path)
	}
}

// followFile follows a link, or the words of a text.
func (s *Search) followFile(file string) {
	if s.visited[file] || filekind.IsDocument(file) {
		return
	}
	s.visited[file] = true
	if _, err := os.Readlink(file); err == nil {
		target := s.resolve(file)
		if !contains(s.top, target) {
			s.report(target)
		}
		s.followPath(target)
		return
	}
	if len(s.changed) == 0 || s.interrupted() != nil {
		return
	}
	text := readHead(file)
	name, _ := filepath.Rel(s.top, file) // both are absolute
	kind := filekind.Of(name, text)
	for _, word := range wordsOf(string(text)) {
		s.followWord(filepath.Dir(file), word, kind)
	}
}

// followWord looks for a word from the file's directory and then from each above it, because a script may run in any of
// those. If none has it, the word may still end in the name of a file, as a path in a container does.
func (s *Search) followWord(directory, word string, from filekind.Kind) {
	isPath := strings.ContainsAny(word, "./")
	isFound := false
	for dir := directory; contains(s.top, dir) && !filepath.IsAbs(word); dir = filepath.Dir(dir) {
		if isPath && strings.Contains(word, "*") {
			s.followPattern(dir, word)
		} else if path := filepath.Join(dir, word); s.exists(path) && (isPath || !s.directories[path]) {
			if path = s.resolve(path); usesParents(from) || !contains(path, s.reviewed) {
				s.followPath(path)
			}
			if from != filekind.Script || !isPath { // only a script's path may also mean a file further up
				return
			}
			isFound = true
		}
		if dir == filepath.Dir(dir) {
			break
		}
	}
	if !isFound {
		s.followName(filepath.Clean(word), from)
	}
}

// followPattern follows the paths that a pattern matches from a directory.
func (s *Search) followPattern(directory, pattern string) {
	fixed, rest := doublestar.SplitPattern(pattern)
	directory = s.resolve(filepath.Join(directory, fixed))
	key := "pattern " + directory + "/" + rest
	if s.visited[key] || !s.directories[directory] {
		return
	}
	s.visited[key] = true
	for _, path := range below(s.known, directory) {
		if doublestar.MatchUnvalidated(strings.TrimSuffix(rest, "/")+"/**", path[len(directory)+1:]) {
			s.followMember(path)
		}
	}
}

// followName follows the files whose paths end most like a word, unless one of those is reviewed.
func (s *Search) followName(word string, from filekind.Kind) {
	var best []string
	most := 1
	for _, path := range s.byName[filepath.Base(word)] {
		shared := sharedEnd(word, path)
		if shared > most {
			most = shared
			best = nil
		}
		if shared == most {
			best = append(best, path)
		}
	}
	if !slices.ContainsFunc(best, func(path string) bool { return contains(s.reviewed, path) }) {
		for _, path := range best {
			if s.AnyKind || !isHarmless(path, from) {
				s.followMember(path)
			}
		}
	}
}

// isHarmless reports whether a file does not mention access, and either configures a program other than a broker or is
// the source code of a container's image. from is the kind of the file that names it.
func isHarmless(path string, from filekind.Kind) bool {
	text := readHead(path)
	kind := filekind.Of(path, text)
	isInImage := kind == filekind.Source && (from == filekind.Compose || from == filekind.Manifest)
	hasNoRules := kind == filekind.OtherConfig || isInImage
	return len(text) > 0 && hasNoRules && !filekind.MentionsAccess(string(text))
}

// followPath follows a file, or all files below a directory.
func (s *Search) followPath(path string) {
	if has(s.changed, path) {
		s.report(path)
	}
	if has(s.known, path) && !s.isCovered(path) {
		s.followFile(path)
	}
	if s.directories[path] && !s.visited[path] {
		s.visited[path] = true
		for _, member := range below(s.known, path) {
			s.followMember(member)
		}
	}
}

// followMember follows a file that is referred to as one of many. Documentation among those does not count.
func (s *Search) followMember(path string) {
	if !filekind.IsDocument(path) {
		s.followPath(path)
	}
}

// exists reports whether git knows a path, or a link or submodule on the way to it.
func (s *Search) exists(path string) bool {
	if s.directories[path] {
		return true
	}
	for ; contains(s.top, path) && !s.directories[path]; path = filepath.Dir(path) {
		if has(s.known, path) {
			return true
		}
	}
	return false
}

// resolve returns a path without links. It reports each link and submodule on the way that has changed.
func (s *Search) resolve(path string) string {
	resolved, err := gitbase.Resolve(path, func(step string) (string, error) {
		if has(s.changed, step) {
			s.report(step)
		}
		target, _ := os.Readlink(step) // what is no link has no target
		return target, nil
	})
	if err != nil { // a loop of links
		return path
	}
	return resolved
}

func has(sorted []string, path string) bool {
	_, found := slices.BinarySearch(sorted, path)
	return found
}

// below returns the paths of a sorted list that are below a directory.
func below(sorted []string, directory string) []string {
	first, _ := slices.BinarySearch(sorted, directory+"/")
	end, _ := slices.BinarySearch(sorted, directory+"0") // the character after the slash
	return sorted[first:end]
}

// readHead returns the beginning of a regular text file, or nil. It follows no link, which could leave the repository.
func readHead(name string) []byte {
	if resolved, err := filepath.EvalSymlinks(name); err != nil || resolved != name {
		return nil
	}
	if info, err := os.Lstat(name); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	file, err := os.Open(name)
	if err != nil {
		return nil
	}
	defer file.Close()                                                 //nolint:errcheck // the file is only read
	content, _ := io.ReadAll(io.LimitReader(file, filekind.HeadBytes)) // a part is better than nothing
	return textOf(content)
}

// textOf decodes the content of a text file. It returns nil for a binary file.
func textOf(content []byte) []byte {
	if text := []byte(texttable.Text(content)); !filekind.IsBinary(text) {
		return text
	}
	return nil
}

// Leaving returns the paths outside of a directory that one of its files refers to, without reading them. It is for a
// directory that is not compared with a git revision. All paths are absolute, and the results have no links.
func Leaving(directory, file string) (paths []string) {
	targets := []string{file}
	text := readHead(file)
	for _, word := range wordsOf(string(text)) {
		if fixed, _, _ := strings.Cut(word, "*"); strings.Contains(fixed, "..") {
			targets = append(targets, filepath.Join(filepath.Dir(file), fixed))
		}
	}
	withParents := len(text) == 0 || usesParents(filekind.Of(file, text))
	for _, target := range targets {
		path, err := filepath.EvalSymlinks(target)
		isOutside := err == nil && !contains(directory, path)
		if isOutside && (withParents || !contains(path, directory)) {
			paths = append(paths, path)
		}
	}
	return paths
}
