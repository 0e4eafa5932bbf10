// Package textfmt lays out text for a terminal. It measures display width, so wide and combining characters align.
package textfmt

import (
	"strings"

	"github.com/mattn/go-runewidth"
	"github.com/mitchellh/go-wordwrap"
)

// widths ignores the locale, so that output is the same on every machine.
func widths() *runewidth.Condition { return &runewidth.Condition{StrictEmojiNeutral: true} }

// Width returns the number of terminal columns that s takes.
func Width(s string) int { return widths().StringWidth(s) }

// Pad appends spaces to s until it takes width columns.
func Pad(s string, width int) string { return widths().FillRight(s, width) }

// Truncate shortens s to at most width columns. A shortened text ends with an ellipsis.
func Truncate(s string, width int) string { return widths().Truncate(s, width, "…") }

// Wrap breaks text into lines of at most width columns. The first line starts with first, and the others with indent.
// Line breaks in text are kept, and a word that is longer than a line is not split. The result has no final line break.
func Wrap(text, first, indent string, width int) string {
	room := max(width-max(Width(first), Width(indent)), 1)
	lines := strings.Split(wordwrap.WrapString(text, uint(room)), "\n")
	prefix := first
	for i, line := range lines {
		lines[i] = strings.TrimRight(prefix+line, " ")
		prefix = indent
	}
	return strings.Join(lines, "\n")
}
