package textfmt

import (
	"strings"
	"unicode/utf8"

	"github.com/agnivade/levenshtein"
)

// Nearest returns the known word that the fewest edits turn word into, or "" if each needs more than maxEdits. The first of equals wins.
func Nearest(word string, known []string, maxEdits int) string {
	return nearest(word, known, maxEdits, func(s string) string { return s })
}

// NearestFold is [Nearest] without regard to case.
func NearestFold(word string, known []string, maxEdits int) string {
	return nearest(strings.ToLower(word), known, maxEdits, strings.ToLower)
}

func nearest(word string, known []string, maxEdits int, fold func(string) string) (best string) {
	length := utf8.RuneCountInString(word)
	for _, k := range known {
		if length > len(k)+maxEdits { // spares the comparison with a huge word
			continue
		}
		if edits := levenshtein.ComputeDistance(word, fold(k)); edits <= maxEdits {
			best, maxEdits = k, edits-1
		}
	}
	return best
}
