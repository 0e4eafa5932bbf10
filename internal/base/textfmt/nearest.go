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
		if knownLength := utf8.RuneCountInString(k); max(length-knownLength, knownLength-length) > maxEdits {
			continue
		}
		folded := fold(k)
		if leastEdits(word, folded) > maxEdits {
			continue
		}
		if edits := levenshtein.ComputeDistance(word, folded); edits <= maxEdits {
			best, maxEdits = k, edits-1
		}
	}
	return best
}

// leastEdits is a quick lower bound of the edit distance: each ASCII character that only one text has needs an edit.
func leastEdits(a, b string) int {
	var surplus [256]int32 // of a, by byte
	onlyInA, onlyInB := 0, 0
	for _, c := range []byte(a) {
		if c < utf8.RuneSelf {
			surplus[c]++
			onlyInA++
		}
	}
	for _, c := range []byte(b) {
		switch {
		case c >= utf8.RuneSelf:
		case surplus[c] > 0:
			surplus[c]--
			onlyInA--
		default:
			onlyInB++
		}
	}
	return max(onlyInA, onlyInB)
}
