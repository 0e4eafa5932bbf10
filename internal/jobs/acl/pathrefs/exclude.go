package pathrefs

import (
	"path"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// Excludes reports whether a pattern of --exclude matches a relative path, or a directory above it. It may match the last
// part of the path, all of it, or the path after one of the directories. The patterns must be valid.
func Excludes(patterns, directories []string, within string) bool {
	names := []string{path.Base(within), within}
	for _, directory := range directories {
		names = append(names, path.Join(directory, within))
	}
	for _, pattern := range patterns {
		matches := func(name string) bool { return doublestar.MatchUnvalidated(path.Clean(pattern), name) }
		candidates := names
		if strings.HasPrefix(pattern, "./") {
			candidates = names[1:]
		}
		if slices.ContainsFunc(candidates, matches) {
			return true
		}
	}
	parent := path.Dir(within)
	return parent != "." && Excludes(patterns, directories, parent)
}

// ExcludeFlag returns the flag that leaves out exactly one relative path.
func ExcludeFlag(within string) string {
	literal := strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`, "{", `\{`, "}", `\}`).Replace(within)
	if !strings.Contains(literal, "/") {
		literal = "./" + literal
	}
	return "--exclude " + textfmt.ShellQuote(literal)
}
