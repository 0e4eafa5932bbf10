package pathrefs

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/filekind"
)

var (
	// computedDirectory matches the end of an expression that a slash follows, as in "$ROOT"/lib or $(dirname "$0")/lib.
	computedDirectory = regexp.MustCompile(`(^|[\s"'=(])\$\w+"?/|[)}]"?/`)
	// variableInPath matches variables in braces that do not begin their path, as in ../${STAGE}/acls.sh.
	variableInPath = regexp.MustCompile(`(/[\w.-]*)\$\{[^}\n]+\}([\w.-]*\$\{[^}\n]+\})*`)
	// cutPath matches the end of a path at a character that neither belongs to it nor ends it, as in ../team-?.sh.
	cutPath = regexp.MustCompile(`(/[\pL\pN_.*@+-]*)[^\pL\pN_./*@+\s"'\x60:;,)\]}|&<>=#\\-]`)
	// variableWithDefault captures a default or alternate value: the .. of ${DIR:-..} or ${DIR+".."}.
	variableWithDefault = regexp.MustCompile(`\$\{\w+:?[-=+]["']?((?:[^{}\n]|\$\{[^{}\n]*\})*?)["']?\}`)
	plainVariable       = regexp.MustCompile(`\$\w+|\$\{\w+\}`)
	pathWord            = regexp.MustCompile(`[\pL\pN_./*][\pL\pN_./*@+-]*`)
	hasLetter           = regexp.MustCompile(`[\pL\pN]|\.\.`)
	quotedPath          = regexp.MustCompile(`["']([^"'\n/]*/[^"'\n]* [^"'\n]*)["']`)
)

// maxPathBytes is Linux's PATH_MAX. A longer word, such as data in Base64, is no path, and would take long to look up.
const maxPathBytes = 4096

// maxNestedDefaults limits how often defaults within defaults are filled in, because each time reads the whole text.
const maxNestedDefaults = 4

// wordsOf returns the words of a text that may be paths, outside of comments. A variable in a path may stand for any name or
// for its default, so it is read in each way. A binary file has none.
func wordsOf(content []byte) []string {
	if filekind.IsBinary(content) {
		return nil
	}
	text := filekind.WithoutComments(string(content))
	readings := []string{variableInPath.ReplaceAllString(text, "${1}*")}
	for depth := 0; depth < maxNestedDefaults && variableWithDefault.MatchString(text); depth++ {
		text = variableWithDefault.ReplaceAllString(text, "${1}")
		readings = append(readings, variableInPath.ReplaceAllString(text, "${1}*"))
	}
	words := splitWords(strings.Join(slices.Compact(readings), "\n"))
	slices.Sort(words)
	return slices.DeleteFunc(slices.Compact(words), func(word string) bool {
		return len(word) > maxPathBytes || !hasLetter.MatchString(word)
	})
}

// splitWords returns the words of a text. A computed directory is left out of its path, and any other variable becomes *.
// So does the rest of a path that is cut.
func splitWords(text string) []string {
	text = computedDirectory.ReplaceAllString(text, " ./")
	text = plainVariable.ReplaceAllString(text, "*")
	words := pathWord.FindAllString(cutPath.ReplaceAllString(text, "${1}* "), -1)
	for _, match := range quotedPath.FindAllStringSubmatch(text, -1) { // a path with a space
		words = append(words, match[1])
	}
	return words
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
