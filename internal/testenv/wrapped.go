package testenv

import (
	"regexp"
	"strings"
)

// ContainsWrapped reports whether output contains text, wherever its lines break. A long path breaks within the word.
func ContainsWrapped(output, text string) bool {
	var pattern strings.Builder
	for _, r := range text {
		if r == ' ' {
			pattern.WriteString(`\s+`)
		} else {
			pattern.WriteString(regexp.QuoteMeta(string(r)) + `(?:\n *)?`)
		}
	}
	return regexp.MustCompile(pattern.String()).MatchString(output)
}
