package cli

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// PrintHanging prints lead and then text, wrapped to [HelpWidth] columns and indented by the width of lead. A word that is longer
// than a line is split.
func PrintHanging(w io.Writer, lead, text string) error {
	indent := textfmt.Width(lead)
	room := max(HelpWidth-indent, 20)
	var words []string
	for word := range strings.FieldsSeq(text) {
		for part := range slices.Chunk([]rune(word), room) {
			words = append(words, string(part))
		}
	}
	_, err := fmt.Fprintln(w, textfmt.Wrap(strings.Join(words, " "), lead, strings.Repeat(" ", indent), indent+room))
	return err
}

// Unknown is printed for what a broker does not know.
const Unknown = "-"

// Pad appends spaces to s up to width, and at least one.
func Pad(s string, width int) string {
	return s + strings.Repeat(" ", max(width-textfmt.Width(s), 1))
}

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

// Timestamp is since for programs: to the millisecond, and nil when not known.
func Timestamp(millis int64) *string {
	if millis == 0 {
		return nil
	}
	return new(time.UnixMilli(millis).UTC().Format("2006-01-02T15:04:05.000Z"))
}

// SummaryWidth is how many columns the summary of a command has at most.
const SummaryWidth = 100

// Shorten cuts text to width columns.
func Shorten(text string, width int) string { return textfmt.Truncate(text, width) }
