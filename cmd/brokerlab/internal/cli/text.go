package cli

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// PrintHanging prints lead and then text, broken between words to helpWidth columns, its lines below each other.
func PrintHanging(w io.Writer, lead, text string) error {
	indent := utf8.RuneCountInString(lead)
	room := max(HelpWidth-indent, 20)
	var b strings.Builder
	b.WriteString(lead)
	column := 0
	newLine := func() {
		b.WriteString("\n" + strings.Repeat(" ", indent))
		column = 0
	}
	for word := range strings.FieldsSeq(text) {
		runes := []rune(word)
		if column > 0 && column+1+len(runes) > room {
			newLine()
		} else if column > 0 {
			b.WriteByte(' ')
			column++
		}
		for len(runes) > room-column {
			n := room - column
			b.WriteString(string(runes[:n]))
			runes = runes[n:]
			newLine()
		}
		b.WriteString(string(runes))
		column += len(runes)
	}
	_, err := fmt.Fprintln(w, strings.TrimRight(b.String(), " "))
	return err
}

// Unknown is printed for what a broker does not know.
const Unknown = "-"

// Pad appends spaces to s up to width, and at least one.
func Pad(s string, width int) string {
	return s + strings.Repeat(" ", max(width-utf8.RuneCountInString(s), 1))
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
func Shorten(text string, width int) string {
	if runes := []rune(text); len(runes) > width {
		return string(runes[:width-1]) + "…"
	}
	return text
}
