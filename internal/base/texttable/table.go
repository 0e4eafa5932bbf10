// Package texttable parses tables as spreadsheets save them and as terminals show them: CSV with any separator, columns
// aligned with spaces, and columns between vertical bars (boxed tables and Markdown).
//
// [Find] locates the header by the column names that the caller expects. Below the header, only borders and blank rows
// are skipped. A CSV row counts as blank if the expected columns are empty. It is an error if a row cannot be split
// into the header's columns, or was truncated by a terminal.
package texttable

import (
	"errors"
	"iter"
	"slices"
	"strings"
	"unicode"
)

const (
	headerColumns  = 3    // known columns that make a line a header
	maxLinesAbove  = 1000 // searched for a header
	maxHeaderBytes = 4096
)

// Row is the cells of a row and the line on which it begins.
type Row struct {
	Line  int
	Cells []string
}

// Table is a header and the text around it.
type Table struct {
	Above  []string // the lines above the header, such as a title
	Header Row

	below  string
	known  func(key string) bool
	layout layout
}

// layout is a way to split lines into cells.
type layout interface {
	// cells splits a line on its own, without regard to the header.
	cells(line string) []string
	rows(t *Table) iter.Seq2[Row, error]
}

// Key is a column's name in lowercase and without word separators: "Resource Type" and RESOURCE_TYPE are "resourcetype".
func Key(name string) string {
	return strings.Map(func(r rune) rune {
		if r == '_' || r == '-' || r == '.' || unicode.IsSpace(r) {
			return -1
		}
		return unicode.ToLower(r)
	}, name)
}

// Find returns the table in a text from [ReadText], or nil if no line is a header. known reports whether the caller reads the
// column with that [Key].
func Find(text string, known func(key string) bool) *Table {
	t := &Table{below: text, known: known}
	for line := range strings.Lines(text) {
		t.below, line = t.below[len(line):], strings.TrimSuffix(line, "\n")
		best := headerColumns - 1
		for _, l := range layouts(line) {
			if a, ok := l.(aligned); ok && a.gap == 1 && t.layout != nil {
				break // it would split "Resource Type" into two known columns
			}
			cells := l.cells(line)
			if n := t.countKnown(cells); n > best {
				best, t.layout, t.Header = n, l, Row{len(t.Above) + 1, cells}
			}
		}
		if t.layout != nil {
			return t
		}
		if t.Above = append(t.Above, line); len(t.Above) > maxLinesAbove {
			break
		}
	}
	return nil
}

// layouts returns the layouts that a header may have, the preferred one first.
func layouts(header string) []layout {
	if len(header) > maxHeaderBytes {
		return nil
	}
	var all []layout
	if b, ok := newBoxed(header); ok {
		all = append(all, b)
	}
	var seen []rune
	for _, r := range header {
		separates := unicode.IsControl(r) || unicode.IsPunct(r) || unicode.IsSymbol(r)
		if separates && !strings.ContainsRune("\"_-.\r\x00\ufffd", r) && !slices.Contains(seen, r) && len(seen) < 8 {
			seen = append(seen, r)
			all = append(all, newSeparated(header, r))
		}
	}
	return append(all, newAligned(header, 2), newAligned(header, 1))
}

func (t *Table) countKnown(cells []string) (n int) {
	for _, cell := range cells {
		if t.known(Key(cell)) {
			n++
		}
	}
	return n
}

// Rows yields each row with as many cells as the header has, or with an error. Cells are trimmed, except in a CSV file whose
// header has no spaces around its names.
func (t *Table) Rows() iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		for i, line := range t.Above {
			if t.isRow(line) && !yield(Row{Line: i + 1}, errors.New("a row is above the header: move the header to the top")) {
				return
			}
		}
		for row, err := range t.layout.rows(t) {
			if len(row.Cells) > 0 && t.known(Key(row.Cells[len(row.Cells)/2])) && t.countKnown(row.Cells) == t.countKnown(t.Header.Cells) {
				err = errors.New("a second header: if both tables belong together, delete this line")
			}
			if !yield(row, err) {
				return
			}
		}
	}
}

// isRow reports whether a line above the header has too many cells for a title.
func (t *Table) isRow(line string) bool {
	l := t.layout
	if _, ok := l.(aligned); ok {
		l = aligned{gap: 2}
	}
	return !isBorder(line) && len(slices.DeleteFunc(l.cells(line), isBlank)) >= max(t.countKnown(t.Header.Cells)-1, headerColumns)
}

func isBlank(cell string) bool { return strings.TrimSpace(cell) == "" }

func allBlank(cells []string) bool {
	return !slices.ContainsFunc(cells, func(cell string) bool { return !isBlank(cell) })
}

func trimmed(cells []string) []string {
	for i, cell := range cells {
		cells[i] = strings.TrimSpace(cell)
	}
	return cells
}
