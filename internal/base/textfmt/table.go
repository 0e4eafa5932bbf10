package textfmt

import (
	"cmp"
	"io"
	"slices"
	"strings"
)

// TableWidth is the number of terminal columns that [PrintTable] fits a table into.
const TableWidth = 100

// AlignRight is the flag of [Columns] for tables of numbers.
const AlignRight = 1

// columnGap is the number of spaces between two columns.
const columnGap = 2

// PrintTable prints rows as a table. If it is wider than [TableWidth], the flexible columns are truncated, the widest first.
func PrintTable(w io.Writer, rows [][]string, flexible ...int) error {
	widths := columnWidths(rows)
	shrinkToFit(widths, flexible, leastWidth)
	var text strings.Builder
	writeRows(&text, rows, widths, false)
	_, err := io.WriteString(w, text.String())
	return err
}

// leastWidth is the width to which a column may be cut.
const leastWidth = 8

// shrinkToFit reduces the widths of the columns whose indexes are in flexible, the widest first. It stops when the
// table fits into [TableWidth] or all these columns are down to minWidth, and reports whether the table fits. A
// negative width marks a hidden column.
func shrinkToFit(widths, flexible []int, minWidth int) bool {
	// excess is the table's width minus TableWidth. There is one gap fewer than there are columns.
	excess := -columnGap - TableWidth
	for _, n := range widths {
		if n >= 0 {
			excess += columnGap + n
		}
	}
	for ; excess > 0 && len(flexible) > 0; excess-- {
		widest := slices.MaxFunc(flexible, func(a, b int) int { return cmp.Compare(widths[a], widths[b]) })
		if widths[widest] <= minWidth {
			break
		}
		widths[widest]--
	}
	return excess <= 0
}

// Columns appends rows to text as a table, and truncates nothing. flags is 0 or [AlignRight].
func Columns(text *strings.Builder, rows [][]string, flags uint) {
	writeRows(text, rows, columnWidths(rows), flags == AlignRight)
}

// columnWidths returns the display width of the widest cell of each column.
func columnWidths(rows [][]string) []int {
	var widths []int
	for _, row := range rows {
		for i, cell := range row {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], Width(cell))
		}
	}
	return widths
}

// writeRows writes one line for each row. It truncates each cell to its column's width, and pads the cell on the left
// if alignRight is set, or else on the right.
func writeRows(text *strings.Builder, rows [][]string, widths []int, alignRight bool) {
	for _, row := range rows {
		var line strings.Builder
		for i, cell := range row {
			width := Width(cell)
			if width > widths[i] {
				cell = Truncate(cell, widths[i])
				width = Width(cell)
			}
			padding := strings.Repeat(" ", widths[i]+columnGap-width)
			if alignRight {
				line.WriteString(padding + cell)
			} else {
				line.WriteString(cell + padding)
			}
		}
		text.WriteString(strings.TrimRight(line.String(), " ") + "\n")
	}
}

// AtMost marks a cell whose count is an upper bound. A count of 0 is exact, and any other text is left alone.
func AtMost(cell string) string {
	if cell == "" || cell[0] < '1' || cell[0] > '9' {
		return cell
	}
	return "≤" + cell
}
