package pathrefs

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/acltools/filekind"
)

var (
	// computedDirectory matches the end of an expression that a slash follows, as in "$ROOT"/lib or $(dirname "$0")/lib.
	computedDirectory = regexp.MustCompile(`(^|[\s"'=(])\$\w+"?/|[)}]"?/`)
	// variableInPath matches variables in braces that do not begin their path, as in ../${STAGE}/acls.sh.
	variableInPath = regexp.MustCompile(`(/[\w.-]*)\$\{[^}\n]+\}([\w.-]*\$\{[^}\n]+\})*`)
	defaultPath    = regexp.MustCompile(`\$\{\w+:?[-=+]([^}\n]*[./][^}\n]*)\}`)
	plainVariable  = regexp.MustCompile(`\$\w+|\$\{\w+\}`)
	pathWord       = regexp.MustCompile(`[\pL\pN_./*][\pL\pN_./*@+-]*`)
	hasLetter      = regexp.MustCompile(`[\pL\pN]|\.\.`)
	quotedPath     = regexp.MustCompile(`["']([^"'\n/]*/[^"'\n]* [^"'\n]*)["']`)
)

// maxPathBytes is Linux's PATH_MAX. A longer word, such as data in Base64, is no path, and would take long to look up.
const maxPathBytes = 4096

// wordsOf returns the words of a text that may be paths, outside of comments. A computed directory is left out of its
// path, and any other variable becomes *.
func wordsOf(text string) []string {
	text = filekind.WithoutComments(text)
	text = strings.Join(append(defaultPathsIn(text), text), "\n")
	text = variableInPath.ReplaceAllString(text, "${1}*")
	text = computedDirectory.ReplaceAllString(text, " ./")
	text = plainVariable.ReplaceAllString(text, "*")
	words := pathWord.FindAllString(text, -1)
	for _, match := range quotedPath.FindAllStringSubmatch(text, -1) { // a path with a space
		words = append(words, match[1])
	}
	slices.Sort(words)
	return slices.DeleteFunc(slices.Compact(words), func(word string) bool {
		return len(word) > maxPathBytes || !hasLetter.MatchString(word)
	})
}

// defaultPathsIn returns the defaults of variables that may be paths, such as ../acls.sh of ${FILE:-../acls.sh}.
func defaultPathsIn(text string) []string {
	matches := defaultPath.FindAllStringSubmatch(text, -1)
	paths := make([]string, len(matches))
	for i, match := range matches {
		paths[i] = match[1]
	}
	return paths
}

// usesParents reports whether a file of a kind takes all of a parent directory if it names one, as a Kustomization does
// with its base. Commands only work in such a directory or mount it, and then name the files that they use.
func usesParents(kind filekind.Kind) bool {
	return kind == filekind.Overlay || kind == filekind.ACLs
}

// contains reports whether a path is a directory, or is below it. Both are absolute and clean.
func contains(directory, path string) bool {
	return path == directory || strings.HasPrefix(path, strings.TrimSuffix(directory, "/")+"/")
}

// sharedEnd returns how many names two paths have in common at their ends.
func sharedEnd(a, b string) (names int) {
	for filepath.Base(a) == filepath.Base(b) && a != filepath.Dir(a) {
		names++
		a = filepath.Dir(a)
		b = filepath.Dir(b)
	}
	return names
}
