package textfmt

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Unknown is printed for what a broker does not know.
const Unknown = "-"

// Shown is a value as it may be printed: what could steer a terminal or hide text is escaped, for clients choose their
// names; nothing at all becomes "-".
func Shown(s string) string {
	if s == "" {
		return Unknown
	}
	if strings.IndexFunc(s, func(r rune) bool { return !unicode.IsPrint(r) || r == utf8.RuneError }) < 0 {
		return s
	}
	var b strings.Builder
	for i := 0; i < len(s); {
		r, n := utf8.DecodeRuneInString(s[i:])
		switch {
		case r == utf8.RuneError && n == 1:
			fmt.Fprintf(&b, `\x%02x`, s[i])
		case unicode.IsPrint(r):
			b.WriteRune(r)
		default:
			quoted := strconv.QuoteRuneToASCII(r)
			b.WriteString(quoted[1 : len(quoted)-1])
		}
		i += n
	}
	return b.String()
}

// ShownLines is [Shown] for a text that keeps its line breaks and tabs.
func ShownLines(text string) string { return betweenBreaks.ReplaceAllStringFunc(text, Shown) }

var betweenBreaks = regexp.MustCompile(`[^\n\t]+`)

// Timestamp is since for programs: to the millisecond, and nil when not known.
func Timestamp(millis int64) *string {
	if millis == 0 {
		return nil
	}
	return new(time.UnixMilli(millis).UTC().Format("2006-01-02T15:04:05.000Z"))
}

// Plural is a number of things.
func Plural(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	if strings.HasSuffix(what, "x") {
		return fmt.Sprintf("%d %ses", n, what)
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// PadGap appends spaces to s up to width, and at least one.
func PadGap(s string, width int) string {
	return s + strings.Repeat(" ", max(width-Width(s), 1))
}
