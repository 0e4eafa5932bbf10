package inspect

import (
	"cmp"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// layout says how a table of clients is fitted into [textfmt.TableWidth]. It names columns by their headers. Other columns, such as
// addresses, are always whole.
type layout struct {
	cutEnd    []string
	cutMiddle []string // for client IDs, which often differ only near the end
	least     int      // the width to which those may be cut; 0: 8
	// movable are sets of columns that go to a line below each row, one set after another, while cutting is not enough.
	movable [][]string
	below   func(i int) string // further lines below row i; the header does not count as a row
}

// print writes rows, of which the first is the header.
func (l *layout) print(w io.Writer, rows [][]string) error {
	const movedWidth = 40
	header, out := rows[0], []string(nil)
	widths, fits := l.widths(rows, out)
	for i := 0; !fits && i < len(l.movable); i++ {
		out = append(out, l.movable[i]...)
		widths, fits = l.widths(rows, out)
	}
	cells, moved := make([][]string, len(rows)), make([][]string, len(rows))
	for i, row := range rows {
		for k, cell := range row {
			switch {
			case slices.Contains(out, header[k]):
				moved[i] = append(moved[i], strings.ToLower(header[k])+" "+textfmt.Truncate(cell, movedWidth))
			case slices.Contains(l.cutMiddle, header[k]):
				cells[i] = append(cells[i], cutMiddle(cell, widths[k]))
			default:
				cells[i] = append(cells[i], textfmt.Truncate(cell, widths[k]))
			}
		}
	}
	var plain, text strings.Builder
	textfmt.Columns(&plain, cells, 0)
	for i, line := range slices.Collect(strings.Lines(plain.String())) {
		text.WriteString(line)
		if i > 0 {
			text.WriteString(hanging("  ", strings.Join(moved[i], "  ")))
		}
		if i > 0 && l.below != nil {
			text.WriteString(l.below(i - 1))
		}
	}
	_, err := io.WriteString(w, text.String())
	return err
}

// widths returns the width of each column when the moved ones are left out, and whether the table then fits.
func (l *layout) widths(rows [][]string, moved []string) (widths []int, fits bool) {
	const gap, least = 2, 8
	widths = make([]int, len(rows[0]))
	over := -gap - textfmt.TableWidth
	var flexible []int
	for k, name := range rows[0] {
		if slices.Contains(moved, name) {
			continue
		}
		for _, row := range rows {
			widths[k] = max(widths[k], textfmt.Width(row[k]))
		}
		over += gap + widths[k]
		if slices.Contains(l.cutEnd, name) || slices.Contains(l.cutMiddle, name) {
			flexible = append(flexible, k)
		}
	}
	for ; over > 0 && len(flexible) > 0; over-- {
		widest := slices.MaxFunc(flexible, func(a, b int) int { return cmp.Compare(widths[a], widths[b]) })
		if widths[widest] <= cmp.Or(l.least, least) {
			break
		}
		widths[widest]--
	}
	return widths, over <= 0
}

// cutMiddle shortens s to at most width columns, of which two thirds are its end.
func cutMiddle(s string, width int) string {
	if textfmt.Width(s) <= width {
		return s
	}
	runes := []rune(s)
	start, room := len(runes), width*2/3
	for ; start > 0; start-- {
		if room -= textfmt.Width(string(runes[start-1])); room < 0 {
			break
		}
	}
	end := string(runes[start:])
	return textfmt.Truncate(s, width-textfmt.Width(end)) + end
}

// shownName is [textfmt.Shown] for a name that a client chose. It quotes one that would look like no name, or like another name.
func shownName(name string) string {
	if name == textfmt.Unknown || name != strings.Trim(name, ` "`) {
		return strconv.Quote(name)
	}
	return textfmt.Shown(name)
}

// printGroupTable writes a table whose first column is the groups of --group-by.
func (o *connectionsOptions) printGroupTable(w io.Writer, rows [][]string) error {
	var l layout
	switch header := rows[0]; o.groupBy {
	case groupAddress:
		l.movable = [][]string{header[len(header)-1:]}
	case groupClientID:
		l.cutMiddle = header[:1]
	default:
		l.cutEnd = header[:1]
	}
	return l.print(w, rows)
}
