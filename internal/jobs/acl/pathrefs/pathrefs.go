// Package pathrefs finds the changed files outside of a reviewed directory that matter, and whether the directory may
// refer to them. It parses no format: any word of a file may be a path.
package pathrefs

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/filekind"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/gitbase"
)

// MaxFollowed is the most files outside of the reviewed directory whose words a search follows.
const MaxFollowed = 500

// Search follows references through the files of a work tree that matter, to the changes. Its paths are absolute.
type Search struct {
	// GaveUp is set once the references lead to more than [MaxFollowed] files. They may then lead to any change.
	GaveUp bool

	top, reviewed string
	changed       Changes
	isCovered     func(path string) bool

	known       []string            // the files and links that git tracks or that have changed, sorted
	directories map[string]bool     // the directories of known
	byName      map[string][]string // known, by base name

	visited  map[string]bool
	followed int
	current  string            // the file whose words are being followed
	found    map[string]string // see [Search.From]
}

// NewSearch prepares a search from the files of reviewed, a path without links. It follows no file that isCovered reports.
func NewSearch(base *gitbase.Base, changes Changes, reviewed string, isCovered func(path string) bool) *Search {
	s := &Search{
		top: base.Top, reviewed: reviewed, changed: changes, isCovered: isCovered,
		directories: map[string]bool{}, byName: map[string][]string{}, visited: map[string]bool{},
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

// From returns the changed paths that a file refers to, each with the file that names it. A file that is not reviewed
// counts itself, with the links on its way. A link out of the repository gives its target, which may have changed.
func (s *Search) From(file string) map[string]string {
	s.found = map[string]string{}
	if contains(s.reviewed, filepath.Clean(file)) {
		s.followFile(file)
	} else {
		s.followPath(s.resolve(file))
	}
	return s.found
}

// followFile follows a link, or the words of a text that is reviewed or matters.
func (s *Search) followFile(file string) {
	if s.visited[file] || s.GaveUp && !contains(s.reviewed, file) {
		return
	}
	s.visited[file] = true
	defer func(caller string) { s.current = caller }(s.current)
	s.current = file
	if _, err := os.Readlink(file); err == nil {
		target := s.resolve(file)
		if !contains(s.top, target) {
			s.found[target] = file
		}
		s.followPath(target)
		return
	}
	if len(s.changed) == 0 {
		return
	}
	name, _ := filepath.Rel(s.top, file) // both are absolute
	text, matters := inspect(s.top, name)
	if !contains(s.reviewed, file) {
		if !matters {
			return
		}
		s.followed++
		s.GaveUp = s.followed > MaxFollowed
	}
	kind := filekind.Of(name, text)
	for _, word := range wordsOf(text) {
		s.followWord(file, word, kind)
	}
}

// followWord looks for a word from the file's directory and then from each above it, because a script may run in any of
// those. A path that names nothing may have been cut, so it stands for all that begin with it. If no directory has the
// word, it may still end in the name of a file, as a path in a container does.
func (s *Search) followWord(file, word string, from filekind.Kind) {
	isPath := strings.ContainsAny(word, "./")
	isFound := false
	for child := file; child != s.top && contains(s.top, child) && !filepath.IsAbs(word); child = filepath.Dir(child) {
		dir := filepath.Dir(child)
		switch path := filepath.Join(dir, word); {
		case isPath && strings.Contains(word, "*"):
			s.followPattern(dir, word)
		case s.exists(path) && (isPath || !s.directories[path]):
			if path = s.resolve(path); usesParents(from) || !contains(path, s.reviewed) {
				s.followPath(path)
			}
			if from != filekind.Script || !isPath { // only a script's path may also mean a file further up
				return
			}
			isFound = true
		case strings.Contains(word, "/") && !isFound:
			s.followPattern(dir, word+"*")
		}
	}
	if parent, name := filepath.Split(word); filepath.IsAbs(word) && strings.Contains(name, "*") {
		s.followPattern(s.top, "**/"+strings.TrimPrefix(filepath.Base(parent), "/")+"/"+name)
	} else if !isFound {
		s.followName(filepath.Clean(word))
	}
}

// followPattern follows the paths that a pattern matches from a directory.
func (s *Search) followPattern(directory, pattern string) {
	fixed, rest := doublestar.SplitPattern(pattern)
	directory = filepath.Join(directory, fixed)
	key := "pattern " + directory + "/" + rest
	if s.visited[key] || !s.exists(directory) {
		return
	}
	s.visited[key] = true
	directory = s.resolve(directory)
	for _, path := range below(s.known, directory) {
		if doublestar.MatchUnvalidated(strings.TrimSuffix(rest, "/")+"/**", path[len(directory)+1:]) {
			s.followMember(path)
		}
	}
}

// followName follows the files whose paths end most like a word, unless one of those is reviewed.
func (s *Search) followName(word string) {
	paths := s.byName[filepath.Base(word)]
	most := 0
	for _, path := range paths {
		most = max(most, sharedEnd(word, path))
	}
	best := slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return sharedEnd(word, path) < most })
	if !slices.ContainsFunc(best, func(path string) bool { return contains(s.reviewed, path) }) {
		for _, path := range best {
			s.followPath(path)
		}
	}
}

// followPath follows a file, or all files below a directory.
func (s *Search) followPath(path string) {
	if s.changed[path] != nil {
		s.found[path] = s.current
	}
	if s.isKnown(path) && !s.isCovered(path) {
		s.followFile(path)
	}
	if s.directories[path] && !s.visited[path] {
		s.visited[path] = true
		for _, member := range below(s.known, path) {
			s.followMember(member)
		}
	}
}

// followMember follows a file that is referred to as one of many. Documentation is not used in that way.
func (s *Search) followMember(path string) {
	if !filekind.IsDocument(strings.TrimPrefix(path, s.top+"/")) {
		s.followPath(path)
	}
}

// exists reports whether git knows a path, or a link or submodule on the way to it.
func (s *Search) exists(path string) bool {
	for step := path; contains(s.top, step) && !s.directories[step]; step = filepath.Dir(step) {
		if s.isKnown(step) {
			return true
		}
	}
	return s.directories[path]
}

// resolve returns a path without links. It reports each link and submodule on the way that has changed.
func (s *Search) resolve(path string) string {
	resolved, _ := gitbase.Resolve(path, func(step string) (string, error) {
		if s.changed[step] != nil {
			s.found[step] = s.current
		}
		target, _ := os.Readlink(step) // what is no link has no target
		return target, nil
	})
	return cmp.Or(resolved, path) // a loop of links stays as it is
}

func (s *Search) isKnown(path string) bool {
	return slices.Contains(s.byName[filepath.Base(path)], path)
}

// below returns the paths of a sorted list that are below a directory.
func below(sorted []string, directory string) []string {
	first, _ := slices.BinarySearch(sorted, directory+"/")
	end, _ := slices.BinarySearch(sorted, directory+"0") // the character after the slash
	return sorted[first:end]
}

// Leaving returns the paths outside of a directory that one of its files refers to, without reading them. It is for a
// directory that is not compared with a git revision. All paths are absolute, and the results have no links.
func Leaving(directory, file string) (paths []string) {
	targets := []string{file}
	text := readHead(file)
	for _, word := range wordsOf(text) {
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
