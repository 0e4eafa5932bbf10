package configpush

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Printable escapes the parts of s that are unsafe to display: invalid UTF-8, and characters that Unicode does not
// class as graphic, such as control characters and those that change the direction of text. Other text is unchanged,
// including backslashes, so the escaping is not always reversible.
func Printable(s string) string {
	if isPrintableASCII(s) {
		return s // fast path for nearly all configs
	}
	if !strings.ContainsFunc(s, needsEscape) && utf8.ValidString(s) {
		return s
	}
	var b strings.Builder
	for i, r := range s {
		switch {
		case r == utf8.RuneError && !strings.HasPrefix(s[i:], string(utf8.RuneError)):
			// An invalid byte. It is at least 0x80, so it always has two hexadecimal digits.
			b.WriteString(`\x` + strconv.FormatUint(uint64(s[i]), 16))
		case needsEscape(r):
			quoted := strconv.QuoteToASCII(string(r))
			b.WriteString(quoted[1 : len(quoted)-1]) // without the quotes
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}

// isPrintableASCII reports whether s contains only printable ASCII characters.
func isPrintableASCII(s string) bool {
	for i := range len(s) {
		if s[i] < ' ' || s[i] > '~' {
			return false
		}
	}
	return true
}

// needsEscape reports whether r is a non-graphic character, or a line or paragraph separator.
func needsEscape(r rune) bool {
	isNonGraphic := r != utf8.RuneError && !unicode.IsGraphic(r)
	return isNonGraphic || unicode.In(r, unicode.Zl, unicode.Zp)
}
