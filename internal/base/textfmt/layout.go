package textfmt

import (
	"cmp"
	"io"
	"slices"
	"strings"
)

// Layout says how a table of clients is fitted into [textfmt.TableWidth]. It names columns by their headers. Other columns, such as
// addresses, are always whole.
type Layout struct {
	CutEnd    []string
	CutMiddle []string // for client IDs, which often differ only near the end
	Least     int      // the width to which those may be cut; 0: 8
	// Movable are sets of columns that go to a line below each row, one set after another, while cutting is not enough.
	Movable [][]string
	Below   func(i int) string // further lines below row i; the header does not count as a row
}

// Print writes rows, of which the first is the header.
func (l *Layout) Print(w io.Writer, rows [][]string) error {
	const movedWidth = 40
	header, out := rows[0], []string(nil)
	widths, fits := l.widths(rows, out)
	for i := 0; !fits && i < len(l.Movable); i++ {
		out = append(out, l.Movable[i]...)
		widths, fits = l.widths(rows, out)
	}
	cells, moved := make([][]string, len(rows)), make([][]string, len(rows))
	for i, row := range rows {
		for k, cell := range row {
			switch {
			case slices.Contains(out, header[k]):
				moved[i] = append(moved[i], strings.ToLower(header[k])+" "+Truncate(cell, movedWidth))
			case slices.Contains(l.CutMiddle, header[k]):
				cells[i] = append(cells[i], cutMiddle(cell, widths[k]))
			default:
				cells[i] = append(cells[i], Truncate(cell, widths[k]))
			}
		}
	}
	var plain, text strings.Builder
	Columns(&plain, cells, 0)
	for i, line := range slices.Collect(strings.Lines(plain.String())) {
		text.WriteString(line)
		if i > 0 {
			text.WriteString(Hanging("  ", strings.Join(moved[i], "  ")))
		}
		if i > 0 && l.Below != nil {
			text.WriteString(l.Below(i - 1))
		}
	}
	_, err := io.WriteString(w, text.String())
	return err
}

// widths returns the width of each column when the moved ones are left out, and whether the table then fits.
func (l *Layout) widths(rows [][]string, moved []string) (widths []int, fits bool) {
	widths = columnWidths(rows)
	var flexible []int
	for k, name := range rows[0] {
		if slices.Contains(moved, name) {
			widths[k] = -1
		} else if slices.Contains(l.CutEnd, name) || slices.Contains(l.CutMiddle, name) {
			flexible = append(flexible, k)
		}
	}
	return widths, shrinkToFit(widths, flexible, cmp.Or(l.Least, leastWidth))
}

// cutMiddle shortens s to at most width columns, of which two thirds are its end.
func cutMiddle(s string, width int) string {
	if Width(s) <= width {
		return s
	}
	runes := []rune(s)
	start, room := len(runes), width*2/3
	for ; start > 0; start-- {
		if room -= Width(string(runes[start-1])); room < 0 {
			break
		}
	}
	end := string(runes[start:])
	return Truncate(s, width-Width(end)) + end
}
