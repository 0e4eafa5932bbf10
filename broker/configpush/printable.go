package configpush

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Printable escapes the parts of s that are unsafe to display: control characters, characters that change the direction
// or appearance of the following text, and invalid UTF-8. Other text is unchanged, including backslashes, so the
// escaping is not always reversible.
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
			b.WriteString(`\x` + strconv.FormatUint(uint64(s[i])|0x100, 16)[1:])
		case needsEscape(r):
			quoted := strconv.QuoteToASCII(string(r))
			b.WriteString(quoted[1 : len(quoted)-1])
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

func needsEscape(r rune) bool {
	return r != utf8.RuneError && !unicode.IsGraphic(r) || unicode.In(r, unicode.Zl, unicode.Zp)
}
